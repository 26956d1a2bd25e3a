package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// site is three fixed machines beside a local cloud, with an operator's shell and a writing client.
type site struct {
	*rig.Rig
	t         *testing.T
	dir       string
	scheme    string
	hosts     []string
	old       []*os.Process // the servers of startOld
	scripts   []string      // that start them
	env       []string
	flags     []string    // of every daemon
	joins     atomic.Bool // new instances get --join
	endpoints atomic.Pointer[[]string]
}

func newSite(t *testing.T, minor string, without rig.Without) *site {
	t.Helper()
	s := &site{t: t, dir: t.TempDir(), scheme: "https"}
	o := defaultStack(t)
	o.EtcdDir, o.EtcdVersion, o.Without, o.Args = rigtest.Etcd(t), minor, without, nil
	if without.TLS == "" {
		o.Args = []string{certificatePort}
	}
	o.Prepare = func(localcloud.Instance, string) (args []string, err error) {
		if s.joins.Load() {
			args = []string{"--join=" + strings.Join(s.hosts, ",")}
		}
		return append(args, s.flags...), nil
	}
	s.Rig = rigtest.Open(t.Context(), t, o)
	api, err := url.Parse(s.Cloud.URL())
	s.must(err)
	for host := 3; host <= 5; host++ { // instances have the addresses from 10 on
		s.hosts = append(s.hosts, fmt.Sprint(strings.TrimSuffix(api.Hostname(), "1"), host))
	}
	s.must(os.Symlink(rigtest.Daemon(t), filepath.Join(s.dir, "etcd-appliance")))
	path := strings.Join([]string{s.dir, filepath.Join(o.EtcdDir, "bin"), filepath.Join(o.EtcdDir, minor), os.Getenv("PATH")}, ":")
	s.env = append(s.Cloud.Env("admin", ""), "AWS_EC2_METADATA_DISABLED=true", "PATH="+path)
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) shell(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", strings.ReplaceAll(script, "/etc/kubernetes/pki/etcd", s.dir))
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.WaitDelay = s.dir, s.env, strings.NewReader("y\n"), time.Second
	return cmd
}

func (s *site) try(script string, code int, pattern string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), hang)
	defer cancel()
	cmd := s.shell(ctx, script)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !regexp.MustCompile(pattern).Match(out) {
		return "", errors.Join(fmt.Errorf("%s: want the exit code %d and %s:\n%s", script, code, pattern, out), err)
	}
	s.t.Logf("$ %s\n%s", strings.TrimSpace(script), out)
	return string(out), nil
}

func (s *site) run(script string, code int, pattern string) string {
	s.t.Helper()
	out, err := s.try(script, code, pattern)
	s.must(err)
	return out
}

func (s *site) await(script string, code int, pattern string) {
	s.t.Helper()
	eventually(s.t.Context(), s.t, func() error { _, err := s.try(script, code, pattern); return err })
}

// serve runs a script that ends with exec, until the test ends.
func (s *site) serve(script string) *os.Process {
	cmd := s.shell(s.t.Context(), script)
	s.must(cmd.Start())
	s.t.Cleanup(func() { _ = cmd.Wait() })
	return cmd.Process
}

func (s *site) urls(hosts []string) (urls []string) {
	for _, host := range hosts {
		urls = append(urls, s.scheme+"://"+host+":2379")
	}
	return urls
}

func (s *site) instances() (hosts []string) {
	for _, in := range s.Look(s.t.Context()).InService() {
		hosts = append(hosts, in.Address)
	}
	return hosts
}

// point gives the writer and etcdctl other endpoints.
func (s *site) point(hosts []string) {
	urls := s.urls(hosts)
	s.endpoints.Store(&urls)
	s.env = append(s.env, "ETCDCTL_ENDPOINTS="+strings.Join(urls, ","))
	time.Sleep(2 * time.Second) // the writer reads them every second
}

// write starts the client, and grants a lease. The result checks both through the given members.
func (s *site) write(settings *tls.Config) (verify func(hosts []string)) {
	lease := strings.Fields(s.run("etcdctl lease grant 3600", 0, "granted"))[1]
	s.run("etcdctl put leased yes --lease "+lease, 0, "OK")
	w := s.WriteTo(rig.FinderOf(settings, func() []string { return *s.endpoints.Load() }), "/app/")
	s.t.Cleanup(w.Stop)
	return func(hosts []string) {
		s.t.Helper()
		goesOn(s.t.Context(), s.t, w)
		w.Stop()
		s.must(w.Verify(s.t.Context(), hosts...))
		documented(s.t, "write gap in a migration", w.Progress().Longest, plannedGap)
		s.run("etcdctl lease timetolive --keys "+lease, 0, `attached keys\(\[leased\]\)`)
	}
}

// oldCertificates are like kubeadm's. Servers on loopback connect from 127.0.0.1.
const oldCertificates = `for ca in ca other; do
  openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj /CN=etcd-ca -keyout $ca.key -out $ca.crt 2>/dev/null
done
for name in member root app; do
  openssl req -x509 -newkey rsa:2048 -nodes -days 365 -CA ca.crt -CAkey ca.key -subj /CN=$name -keyout $name.key -out $name.crt \
    -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1,IP:%s 2>/dev/null
done`

// startOld forms a cluster on the fixed machines.
func (s *site) startOld(flags string) {
	var cluster []string
	for i, host := range s.hosts {
		cluster = append(cluster, fmt.Sprintf("old%d=%s://%s:2380", i, s.scheme, host))
	}
	for i, host := range s.hosts {
		script := fmt.Sprintf("exec etcd --name old%d --{listen,initial-advertise}-peer-urls=%s:2380 --{listen,advertise}-client-urls=%[2]s:2379 "+
			"--initial-cluster %s %s", i, s.scheme+"://"+host, strings.Join(cluster, ","), flags)
		s.old, s.scripts = append(s.old, s.serve(script)), append(s.scripts, script)
	}
	s.point(s.hosts)
	s.await("etcdctl endpoint health", 0, "")
}

// startSecuredOld is startOld with TLS and authentication. It returns the certificate of an application.
func (s *site) startSecuredOld() *tls.Config {
	addresses := slices.Clone(s.hosts)
	for host := 10; host <= 12; host++ { // the first instances
		addresses = append(addresses, fmt.Sprint(strings.TrimSuffix(s.hosts[0], "3"), host))
	}
	s.run(fmt.Sprintf(oldCertificates, strings.Join(addresses, ",IP:")), 0, "")
	s.env = append(s.env, "ETCDCTL_CACERT=ca.crt", "ETCDCTL_CERT=root.crt", "ETCDCTL_KEY=root.key")
	s.startOld("--{,peer-}{cert-file=member.crt,key-file=member.key,trusted-ca-file=ca.crt,client-cert-auth}")
	s.run(`for u in root app; do etcdctl user add $u --no-password; etcdctl role add $u; etcdctl user grant-role $u $u; done
etcdctl role grant-permission app readwrite /app/ --prefix; etcdctl auth enable`, 0, "Authentication Enabled")
	app, err := tlsfiles.Open(tlsfiles.Files{Cert: s.dir + "/app.crt", Key: s.dir + "/app.key", CA: s.dir + "/ca.crt"})
	s.must(err)
	return app.Client("")
}

// launchJoining creates the group. Its tag stands for the user data, which --stack reads.
func (s *site) launchJoining() {
	s.joins.Store(true)
	s.must(s.Launch(s.t.Context(), 3))
	_, err := autoscaling.NewFromConfig(s.AWS("operator")).CreateOrUpdateTags(s.t.Context(), &autoscaling.CreateOrUpdateTagsInput{Tags: []types.Tag{{
		ResourceId: aws.String("releaseetcd"), ResourceType: aws.String("auto-scaling-group"), PropagateAtLaunch: aws.Bool(false),
		Key: aws.String("ETCD_APPLIANCE_JOIN"), Value: aws.String(strings.Join(s.hosts, ",")),
	}}})
	s.must(err)
}

const stackStatus = "etcd-appliance status --stack releaseetcd"

// awaitJoined waits until two instances vote, and the third is in service without a member.
func (s *site) awaitJoined() {
	s.t.Helper()
	s.awaitInService()
	s.await(stackStatus, 0, `^Migrating\. 2 of 3 instances and 3 external .*alone still form a quorum.*migrate finish(?s:.*)old0 +external +follower +healthy`)
}

func (s *site) awaitInService() {
	s.t.Helper()
	eventually(s.t.Context(), s.t, func() error {
		if n := len(s.instances()); n < 3 {
			return fmt.Errorf("%d instances are in service", n)
		}
		return nil
	})
}

// voters returns the addresses that DNS has for clients.
func (s *site) voters() []string { return s.Look(s.t.Context()).DNS.A }

func TestMigrate_InWithoutTLS(t *testing.T) {
	t.Parallel()
	s := newSite(t, "3.6", rig.Without{TLS: "the existing cluster has none"})
	s.scheme = "http"
	s.startOld("")
	verify := s.write(nil)
	s.run("etcd-appliance preflight --join "+s.hosts[0], 0, `^warn group.*\n(pass .*\n){5}(warn .*\n){4}$`)
	s.launchJoining()
	s.awaitJoined()
	s.point(append(s.voters(), s.hosts...))
	s.run("etcd-appliance migrate finish --stack releaseetcd --force --observe 1s", 0, `(?s)(removed old.*){3}`)
	s.point(s.instances())
	verify(s.instances())
}

func TestMigrate_InWithCertificateFiles(t *testing.T) {
	t.Parallel()
	s := newSite(t, "3.7", rig.Without{TLS: "the instances get files from the existing CA"})
	verify := s.write(s.startSecuredOld())
	s.flags = strings.Fields(s.run("echo --client-cert-auth --agent-{cert-file=$PWD/root.crt,key-file=$PWD/root.key} "+
		"--{,peer-}{cert-file=$PWD/member.crt,key-file=$PWD/member.key,trusted-ca-file=$PWD/ca.crt}", 0, ""))
	const files = " --trusted-ca-file ca.crt --cert-file root.crt --key-file root.key"
	preflight := "etcd-appliance preflight --join " + s.hosts[0]
	s.run(preflight+strings.ReplaceAll(files, "root", "app"), 1, "FAIL certificates +no access as root")
	s.run(preflight+files, 0, `^warn group.*\n(pass .*\n){5}`)
	s.launchJoining()
	s.awaitJoined()
	s.serve("exec etcdctl watch idle")
	s.point(s.voters())
	const finish = "etcd-appliance migrate finish --stack releaseetcd --observe 2s" + files
	s.run(finish, 1, "(?s): 0 requests, 1 open watch.*nothing was changed")
	s.run(finish+" --force", 0, `(?s)(removed old.*){3}`)
	verify(s.instances())
}

// No cluster is replaced while an external member could go on serving it. Once they are stopped,
// recover keeps the data.
func TestMigrate_QuorumLoss(t *testing.T) {
	t.Parallel()
	s := newSite(t, "3.7", rig.Without{})
	verify := s.write(s.startSecuredOld())
	s.launchJoining()
	s.await("etcd-appliance migrate trust --stack releaseetcd --ca-cert ca.crt --ca-key ca.key", 0, "The instances now join")
	s.awaitJoined()
	s.run("etcd-appliance migrate commit --stack releaseetcd", 0, "(?s)The quorum is then 4 of 6.*All instances are voters")
	verify(s.instances())
	const data = "etcdctl get --prefix /app/ | sha256sum; etcdctl get leased"
	written := "^" + regexp.QuoteMeta(s.run(data, 0, "leased")) + "$"

	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	c, instances := &archivedCluster{Rig: s.Rig, t: t, ctx: ctx}, s.Look(ctx).InService()
	refuses := func(command string) error {
		out, err := c.on(&instances[0], strings.Fields(command)...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "has external members") {
			return fmt.Errorf("%s: %s", command, out)
		}
		return nil
	}
	s.must(refuses("restore --cluster --yes"))
	s.must(errors.Join(s.old[0].Kill(), s.old[1].Kill(), s.Destroy(ctx, instances[2].ID)))
	eventually(ctx, t, func() error { return refuses("recover") }) // until the leader has stepped down

	s.must(s.old[2].Kill())
	recovery := c.on(&instances[0], "recover")
	recovery.Stdin = strings.NewReader("y\n")
	if out, err := recovery.CombinedOutput(); err != nil || strings.Count(string(out), "it is an external member") != 3 {
		t.Fatalf("recover: %v\n%s", err, out)
	}
	_, err := s.WaitDNS(ctx, 3)
	s.must(err)
	s.point(s.instances())
	s.run(data, 0, written)
}

func TestMigrate_Out(t *testing.T) {
	t.Parallel()
	steps := stepsFor(t, "migrate.md", 3)
	s := newSite(t, "3.7", rig.Without{})
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	s.must(s.Launch(ctx, 3))
	_, err := s.WaitDNS(ctx, 3)
	s.must(err)
	ca, cert, key, err := s.WriteClientFiles(ctx)
	s.must(err)
	s.env = append(s.env, "ETCDCTL_CACERT="+ca, "ETCDCTL_CERT="+cert, "ETCDCTL_KEY="+key)
	s.point(s.instances())
	verify := s.write(s.Options().TLS)
	s.run("etcd-appliance migrate finish --stack releaseetcd --join "+s.hosts[0], 1, "(?s)has its own cluster.*keep the old machines running")
	for i, host := range s.hosts {
		machine := fmt.Sprintf("mkdir -p %d; cd %[1]d\n", i)
		own := strings.NewReplacer("etcd1", fmt.Sprint("new", i), "10.0.0.5", host, `"$address" >`, `"$address" 127.0.0.1 >`)
		s.await(machine+own.Replace(steps[0]), 0, "") // etcd adds no member within 5 s of the last
		s.serve(machine + "set -a; . ./etcd.env; exec etcd")
		s.await("address="+host+"\n"+steps[1], 0, "promoted")
	}
	s.await(stackStatus, 1, "to migrate away from the group, point the clients at it")
	s.run(strings.TrimSpace(steps[2])+" --observe 2s", 1, "clients may still use the instances")
	s.point(s.hosts)
	s.run(steps[2], 0, "The group has left")
	s.run("etcdctl member list; etcdctl get --prefix _etcd-appliance/", 0, `^(.*, new\d, .*\n){3}$`)
	verify(s.hosts)
}

// Beside a single old member no instance joins before the commit, and a full database does not keep
// the group from leaving.
func TestMigrate_InFromOneMember(t *testing.T) {
	t.Parallel()
	s := newSite(t, "3.5", rig.Without{TLS: "the existing cluster has none"})
	s.scheme, s.hosts = "http", s.hosts[:1]
	s.startOld("--quota-backend-bytes=8000000")
	s.launchJoining()
	s.awaitInService()
	s.await(stackStatus, 0, `^Migrating\. 0 of 3 instances .*migrate commit`)
	s.run("etcd-appliance migrate finish --stack releaseetcd", 1, "migrate commit releaseetcd before you move the clients")
	const commit = "etcd-appliance migrate commit --stack releaseetcd --yes --json"
	s.run(commit, 0, `(?s)The quorum is then 3 of 4.*All instances are voters.*"changes": true`)
	s.run(commit, 0, `"changes": false`)
	s.await("for key in $(seq 20); do head -c 700000 /dev/zero | etcdctl put $key; done", 1, "database space exceeded")
	// The leader disarms the alarm after a compaction, and the next write raises it again.
	s.await("etcdctl put more data || true; "+stackStatus, 1, "the external member old0 has reached its quota")
	s.run("etcd-appliance migrate leave --stack releaseetcd --observe 1s", 0, "The group has left")
	s.run("etcdctl member list; etcdctl get --prefix _etcd-appliance/", 0, `^.*, old0, .*\n$`)
}

// An old member that has long had a wrong value fails the preflight, and no instance raises an alarm for it.
func TestMigrate_InWithDifferentData(t *testing.T) {
	t.Parallel()
	s := newSite(t, "3.6", rig.Without{TLS: "the existing cluster has none"})
	s.scheme = "http"
	s.startOld("")
	s.run("etcdctl put key right; sleep 1; etcdctl put other key", 0, "OK")
	s.must(s.old[2].Signal(syscall.SIGTERM))
	changeValue(t, filepath.Join(s.dir, "old2.etcd"), "key", "wrong")
	s.serve(s.scripts[2])
	s.await("etcd-appliance preflight --join "+s.hosts[0], 1, "FAIL data .*different data")
	verify := s.write(nil)
	s.launchJoining()
	s.await(stackStatus+" || true", 0, `^Migrating\. 2 of 3|existing cluster have different data`) // by which member is the witness
	s.run("etcdctl compact $(etcdctl get key -w json | jq .header.revision); sleep 70; etcdctl alarm list", 0, `^compacted revision \d+\n$`)
	verify(s.hosts[:2])
}
