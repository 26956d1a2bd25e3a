package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// printPlay prints the environment variables for the cloud, and commands to copy into another terminal.
func printPlay(ctx context.Context, out io.Writer, r *rig.Rig) {
	section := func(title string, lines ...string) {
		fmt.Fprintf(out, "\n# %s\n%s\n", title, strings.Join(lines, "\n"))
	}
	section("The aws command line for this cloud", awsCommands(r)...)
	if commands, err := etcdCommands(ctx, r); err != nil {
		fmt.Fprintln(out, "\nCannot create a certificate for etcdctl:", err)
	} else if len(commands) > 0 {
		section("etcd", commands...)
	}
	if running := r.Latest().InService(); len(running) > 0 && r.Options().Authority && slices.Contains(r.Options().Args, "--certificate-port="+certificatePort) {
		section("A certificate for an application with the IAM role app: app.pem in this directory", roleCommands(r, &running[0])...)
	}
	if running := r.Latest().InService(); len(running) > 0 {
		section("The cluster on one screen, and as a page", r.Options().Daemon+" status --status-address "+rig.StatusAddress(&running[0]),
			"# http://"+rig.StatusAddress(&running[0])+"/")
	}
	section("DNS", digCommands(r)...)
	if command, ok := discoverySRV(r); ok {
		section("etcd, found by its SRV records: etcdctl uses the resolver of the system, so this command replaces it for one process (as root)", command)
	}
	if running := r.Latest().InService(); len(running) > 0 { // last, because the commands above need the instances
		id := running[len(running)-1].ID
		section("Freeze the daemon and etcd of an instance; kill -CONT lets them continue", freezeCommands(id)...)
		section("Mark it unhealthy, as a failed status check of EC2 does",
			"aws autoscaling set-instance-health --health-status Unhealthy --instance-id "+id)
		section("Terminate an instance, or add two",
			"aws autoscaling terminate-instance-in-auto-scaling-group --no-should-decrement-desired-capacity"+
				" --instance-id "+running[0].ID,
			fmt.Sprintf("aws autoscaling set-desired-capacity --auto-scaling-group-name %s --desired-capacity %d",
				r.Options().Group, r.Latest().Desired+2))
	}
	section("The logs of the daemons", "tail -f "+filepath.Join(r.Dir(), "i-*.log"))
	fmt.Fprintln(out)
}

// etcdCommands returns commands for the API of the servers. etcdctl 3.6 and later does not support the v2 API of etcd 2.3.
func etcdCommands(ctx context.Context, r *rig.Rig) (lines []string, err error) {
	running := r.Latest().InService()
	switch {
	case len(running) == 0:
		return nil, nil
	case strings.HasPrefix(running[0].Etcd.Version, "2."):
		return []string{"curl " + running[0].Etcd.URL + "/v2/members", "curl -X PUT -d value=world " + running[0].Etcd.URL + "/v2/keys/hello"}, nil
	case r.Options().Authority:
		ca, cert, key, err := r.WriteClientFiles(ctx)
		if err != nil {
			return nil, err
		}
		lines = append(lines, "export ETCDCTL_CACERT="+ca+" ETCDCTL_CERT="+cert+" ETCDCTL_KEY="+key)
	}
	return append(lines, "export ETCDCTL_ENDPOINTS="+clientURLs(r.Latest()), etcdctl(r)+" endpoint status -w table", etcdctl(r)+" put hello world"), nil
}

// roleCommands returns what docs/clients.md says. The cloud takes the key ROLE@SESSION for credentials of that role.
func roleCommands(r *rig.Rig, on *clusterview.Instance) []string {
	daemon, key := r.Options().Daemon, " --authority-key "+rig.AuthorityKey
	return []string{
		daemon + " admit app --prefix /app/ --role arn:aws:iam::" + awsfake.AccountID + ":role/app" +
			" --cluster-name " + r.Options().Group + " --endpoints " + on.Etcd.URL + key,
		"AWS_ACCESS_KEY_ID=app@laptop " + daemon + " cert --user app --from " + on.Address + key,
	}
}

func awsCommands(r *rig.Rig) []string {
	var lines []string
	for _, entry := range r.Cloud.Env("you", "") {
		if strings.HasPrefix(entry, "AWS_") { // the others mark processes that end with the cloud
			lines = append(lines, "export "+entry)
		}
	}
	return append(lines,
		"aws ec2 describe-instances --output table --query 'Reservations[].Instances[].[InstanceId,PrivateIpAddress,State.Name]'",
		"aws route53 list-resource-record-sets --output text --hosted-zone-id $(aws route53 list-hosted-zones --output text --query 'HostedZones[0].Id')",
		"aws autoscaling describe-auto-scaling-instances --output table"+
			" --query 'AutoScalingInstances[].[InstanceId,LifecycleState,HealthStatus]'")
}

// freezeCommands finds the processes of an instance by the mark in their environment, because
// process IDs change.
func freezeCommands(instance string) []string {
	const find = `processes() { grep -lszx "LOCALCLOUD_INSTANCE=$1@%d" /proc/[0-9]*/environ | cut -d/ -f3; }`
	return []string{fmt.Sprintf(find, os.Getpid()), "kill -STOP $(processes " + instance + ")"}
}

func digCommands(r *rig.Rig) []string {
	host, port, err := net.SplitHostPort(r.Cloud.DNS())
	if err != nil {
		return nil
	}
	at := "dig @" + host + " +noall +answer "
	if port != "53" {
		at = "dig @" + host + " -p " + port + " +noall +answer "
	}
	service := "_etcd-client"
	if r.Options().Authority {
		service = "_etcd-client-ssl"
	}
	return []string{at + r.Name() + " A", at + service + "._tcp." + r.Name() + " SRV"}
}

// clientURLs returns the client URLs of the members in the format of etcdctl.
func clientURLs(v *clusterview.View) string {
	var urls []string
	for _, i := range v.InService() {
		urls = append(urls, i.Etcd.URL)
	}
	return strings.Join(urls, ",")
}

// etcdctl returns the etcdctl beside the servers, or else the one in PATH.
func etcdctl(r *rig.Rig) string {
	beside := filepath.Join(r.Options().EtcdDir, "bin", "etcdctl")
	if _, err := os.Stat(beside); err == nil {
		return beside
	}
	return "etcdctl"
}

// discoverySRV returns a command with which etcdctl finds the cluster through the name server of the cloud: it runs in its own mount namespace, in
// which resolv.conf names that server. The server must use port 53, because resolv.conf cannot name a port.
func discoverySRV(r *rig.Rig) (string, bool) {
	host, port, err := net.SplitHostPort(r.Cloud.DNS())
	if err != nil || port != "53" || len(r.Latest().InService()) == 0 {
		return "", false
	}
	file := filepath.Join(r.Dir(), "resolv.conf")
	if err := os.WriteFile(file, []byte("nameserver "+host+"\n"), 0o644); err != nil {
		return "", false
	}
	return fmt.Sprintf("unshare -m sh -c 'mount --bind %s /etc/resolv.conf && exec %s --discovery-srv %s member list -w table'", file, etcdctl(r), r.Name()), true
}
