package machine_test

import (
	"encoding/base64"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/stack"
)

// reachesContainer uses each path through Systems Manager, and restarts no member.
func reachesContainer(t *testing.T, c *cluster) {
	l, name := laptopOf(t, c), "--stack="+c.name
	l.run(t, "", 0, "through Systems Manager.*The user app may read and write", "admit", "app", "--prefix", "/app/", name)
	l.run(t, "", 78, "no keys selected", "revert", "--at", "1s", name)
	l.run(t, "y\n", 0, "running on.*Every instance.*runs etcd 3.7", "roll", "--to", "3.7", name)
	l.run(t, "y\n", 0, "observing the cluster.*Every instance.*runs etcd 3.7", "roll", "--to", "3.7", "--replace", name)
	l.run(t, "n\n", 1, "CA key.*Restarts +each of the 3 members twice.*canceled", "rekey", "--new-key", createKey(t), name)
	l.run(t, "", 0, "The cluster is encrypted", "secure", "--close-http", name)
	l.run(t, "", 1, "template drill-host", "drill", name)
	l.run(t, "", 0, `ended: admit[^\n]*admin/lena, through Systems Manager.*canceled: rekey[^\n]*admin/lena`, "events", name)

	l.run(t, "SECRET-value", 0, "OK", "etcdctl", name, "--yes", "put", "/app/SECRET-key")
	l.run(t, "", 0, "SECRET-value", "etcdctl", name, "get", "/app/SECRET-key")
	for _, secret := range []string{"SECRET-key", "SECRET-value"} {
		if places := cloud.Stored().Find(secret); len(places) > 0 {
			t.Errorf("%s is in %q", secret, places)
		}
	}

	m := c.follower(t)
	l.signalAt(t, "measuring the 3 members", os.Interrupt, "slow", "--for", "1h", "--instance", m.ID, name)
	sh(t, m, "! pgrep --full 'etcd-appliance [s]low'")
}

// TestRelay runs the commands that need the caller's AWS permissions to their end, without a route.
func TestRelay(t *testing.T) {
	long(t)
	runCases(t, map[string]string{
		"Tls": "off", "EtcdVersion": "3.6", "Settings": "ETCD_APPLIANCE_DNS_PROPAGATION=0s;ETCD_APPLIANCE_DNS_TTL=2s;ETCD_APPLIANCE_UPGRADE_SOAK=2s",
	}, testCase{"secure", encrypts}, testCase{"roll by replacement", rollsByReplacement}, testCase{"drill on its host", drillsOnHost})
}

func createKey(t *testing.T) string {
	t.Helper()
	out, err := rig.CreateKey(t.Context(), cloud.AWS(region))
	if err != nil {
		t.Fatal(err)
	}
	return *out.KeyId
}

func encrypts(t *testing.T, c *cluster) {
	l, name, key := laptopOf(t, c), "--stack="+c.name, createKey(t)
	l.run(t, "y\n", 0, "The members use peer TLS", "secure", "--authority-key", key, name)
	l.run(t, "y\n", 0, "refuses plain HTTP", "secure", "--close-http", name)
	for _, m := range c.machines() {
		if slices.Contains(cloud.Actions(m.ID), "autoscaling:CreateOrUpdateTags") {
			t.Errorf("%s has set tags, which its role does not permit", m.ID)
		}
	}
	var err error
	if c.tls, err = rig.ClientTLS(t.Context(), cloud.AWS(region), key, c.name, "root"); err != nil {
		t.Fatal(err)
	}
	c.stopWatching()
	c.watch(c.groups)
}

// rollsByReplacement changes the launch template directly, because an update of the stack would
// replace the instances itself.
func rollsByReplacement(t *testing.T, c *cluster) {
	buildImage(t, c)
	userData := strings.ReplaceAll(sh(t, c.leader(t), "cat /var/lib/cloud/instance/user-data.txt"), "ETCD_VERSION=3.6", "ETCD_VERSION=3.7")
	groups, before := autoscaling.NewFromConfig(cloud.AWS(region)), c.machines()
	found, err := groups.DescribeAutoScalingGroups(t.Context(), &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{c.group()}})
	if err != nil {
		t.Fatal(err)
	}
	id := found.AutoScalingGroups[0].LaunchTemplate.LaunchTemplateId
	_, versionErr := ec2.NewFromConfig(cloud.AWS(region)).CreateLaunchTemplateVersion(t.Context(), &ec2.CreateLaunchTemplateVersionInput{
		LaunchTemplateId: id,
		LaunchTemplateData: &ec2types.RequestLaunchTemplateData{
			SecurityGroupIds: []string{c.stack.Outputs["SecurityGroupId"]}, UserData: aws.String(base64.StdEncoding.EncodeToString([]byte(userData))),
		},
	})
	_, groupErr := groups.UpdateAutoScalingGroup(t.Context(), &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String(c.group()), LaunchTemplate: &astypes.LaunchTemplateSpecification{LaunchTemplateId: id, Version: aws.String("2")},
	})
	if err := errors.Join(versionErr, groupErr); err != nil {
		t.Fatal(err)
	}
	laptopOf(t, c).run(t, "y\n", 0, "Every instance.*runs etcd 3.7", "roll", "--to", "3.7", "--replace", "--stack", c.name)
	v := c.until(t, patience, func(v *clusterview.View) error { return errors.Join(v.Settled(3), v.Run("3.7")) })
	for _, m := range before {
		if i, _ := v.Instance(m.ID); i.Lifecycle == "InService" {
			t.Errorf("%s is not replaced", m.ID)
		}
	}
}

func drillsOnHost(t *testing.T, c *cluster) {
	text, err := exec.Command(product, "template", "drill-host").Output()
	if err != nil {
		t.Fatal(err)
	}
	host, err := stack.Create(t.Context(), cloud.AWS(region), "etcd-drill", string(text), map[string]string{
		"ClusterName": c.name, "Archive": c.stack.Outputs["Archive"], "Source": machine.ArchiveURL, "SourceSha256": checksum, "SubnetId": "subnet-1", "VpcId": "vpc-1",
	})
	if err != nil {
		t.Fatal(err)
	}
	_, id, _ := strings.Cut(host.Outputs["Login"], "--target ")
	c.until(t, patience, func(*clusterview.View) error {
		return cloud.RunScript(t.Context(), id, "test -e /opt/etcd/release.sha256", nil, nil)
	})
	defer cloud.Machine(id).PowerOff()
	l := laptopOf(t, c)
	l.signalAt(t, "step 3 of", os.Kill, "drill", "--yes", "--stack", c.name)
	l.run(t, "", 0, "resuming the same command, which was started on "+id+".*PASSED", "drill", "--yes", "--stack", c.name)
}
