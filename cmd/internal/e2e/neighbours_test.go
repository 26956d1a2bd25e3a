package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// neighbour is a machine beside an encrypted cluster. A program on it uses the cluster as docs/integrations.md says.
type neighbour struct {
	*archivedCluster
	dir string // stands for /etc

	// Of the last recipe that was followed:
	role     string   // of the application's machine
	admitted string   // the output of admit
	blocks   []string // the rest, which starts with the program's settings

	needsRefusal bool // the program survives a total loss only if connections are refused: see killServers

	examples map[string]string // commands of the programs in docs/examples
	clients  []*client
}

// certificatePort is how the stack lets applications get certificates.
const certificatePort = "--certificate-port=2382"

// noAuthentication is what the stack's parameter Authentication=off gives the daemons.
const noAuthentication = "--authentication=false"

// newNeighbour starts the cluster that a recipe asks for, and follows the recipe.
func newNeighbour(ctx context.Context, t *testing.T, section string, programs ...string) *neighbour {
	t.Helper()
	servers := rigtest.Etcd(t)
	needsRoot(t, programs...)
	args := []string{"--archive-interval=1s", "--renew-certificates=2s", certificatePort}
	isEnforced := !strings.Contains(recipeFor(t, section)[0], "--set Authentication=off")
	if !isEnforced {
		args = append(args, noAuthentication)
	}
	r, _ := rigtest.Start(ctx, t, rig.Options{EtcdDir: servers, EtcdVersion: "3.6", Args: args}, 3)
	n := besideCluster(ctx, t, r, nameServerOf(t, r))
	if out := n.run("etcdctl auth status"); !strings.Contains(out, fmt.Sprint("Status: ", isEnforced)) {
		t.Fatalf("authentication is not as the recipe says:\n%s", out)
	}
	n.follow(section)
	return n
}

// needsRoot skips the test unless it can run these programs with another resolv.conf.
func needsRoot(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range append(programs, "unshare") {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("SKIPPED: %v; make tools installs it", err)
		}
	}
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: only root can give a program another resolv.conf")
	}
}

func nameServerOf(t *testing.T, r *rig.Rig) string {
	t.Helper()
	server, found := strings.CutSuffix(r.Cloud.DNS(), ":53")
	if !found {
		t.Fatalf("the name server of the cloud is at %s, not at port 53", server)
	}
	return server
}

const renewRoot = "etcd-appliance cert --user root --dir root --authority-key " + rig.AuthorityKey +
	" --cluster-name releaseetcd --hosted-zone elephant.example.org >root/env"

// systemctl stands for systemd: it checks a timer and its service, and runs the commands of a service
// and its drop-ins.
const systemctl = `#!/bin/sh -e
for unit; do :; done
case $1 in
enable) sed 's,^ExecStart\(Post\)\?=,&/usr/bin/env ,' -- "systemd/system/${unit%.timer}.service" >"tools/${unit%.timer}.service"
	cp "systemd/system/$unit" tools && systemd-analyze verify "tools/$unit" ;;
restart) find systemd/system -path "*/$unit*" -type f | sort | xargs sed -n 's/^ExecStart\(Post\)\?=//p' | sh -e ;;
daemon-reload) ;;
try-restart) echo "restarted $unit" ;;
try-reload-or-restart) echo "reloaded $unit" ;;
*) exit 1 ;;
esac
`

// besideCluster returns a machine with a name server, on which etcdctl is connected as root.
func besideCluster(ctx context.Context, t *testing.T, r *rig.Rig, server string) *neighbour {
	t.Helper()
	n := &neighbour{archivedCluster: &archivedCluster{Rig: r, t: t, ctx: ctx}, dir: t.TempDir()}
	tools := filepath.Join(n.dir, "tools")
	if err := errors.Join(
		os.WriteFile(filepath.Join(n.dir, "resolv.conf"), []byte("nameserver "+server+"\n"), 0o644),
		os.Mkdir(tools, 0o755),
		os.MkdirAll(filepath.Join(n.dir, "systemd/system"), 0o755),
		os.Symlink(rigtest.Daemon(t), filepath.Join(tools, "etcd-appliance")),
		os.Symlink(filepath.Join(rigtest.Etcd(t), "bin", "etcdctl"), filepath.Join(tools, "etcdctl")),
		os.WriteFile(filepath.Join(tools, "systemctl"), []byte(systemctl), 0o755),
		os.Chmod(filepath.Dir(n.dir), 0o755), // PostgreSQL does not run as root
	); err != nil {
		t.Fatal(err)
	}
	n.run("mkdir root; " + renewRoot)
	return n
}

var admittedRole = regexp.MustCompile(`--role arn:\S+:role/(\S+)`)

// recipeFor returns the blocks of a program's page or section.
func recipeFor(t *testing.T, section string) []string {
	t.Helper()
	kubernetes := readPage(t, "kubernetes.md")
	if section == "Kubernetes" {
		return blocksOf(kubernetes)
	}
	_, text, found := strings.Cut(kubernetes+readPage(t, "integrations.md"), "\n## "+section+"\n")
	if !found {
		t.Fatalf("the manual has no section %s", section)
	}
	text, _, _ = strings.Cut(text, "\n## ")
	return blocksOf(text)
}

// follow runs the first two blocks of a recipe for a cluster that exists: one as the operator, and
// one as the application.
func (n *neighbour) follow(section string) {
	n.t.Helper()
	blocks := recipeFor(n.t, section)
	if strings.Contains(blocks[0], "etcd-appliance create ") {
		blocks = blocks[1:]
	}
	for i := range blocks {
		blocks[i] = strings.NewReplacer("/etc/", n.dir+"/", " --install", " --install --unit-dir "+n.dir+"/systemd/system").Replace(blocks[i])
	}
	role := admittedRole.FindStringSubmatch(blocks[0])
	if role == nil {
		n.t.Fatalf("the recipe for %s admits no IAM role:%s", section, blocks[0])
	}
	n.role, n.admitted, n.blocks = role[1], n.run(blocks[0]), blocks[2:]
	n.asApplication(blocks[1])
}

// asApplication runs a script with nothing but the application's IAM role, which may not sign.
func (n *neighbour) asApplication(script string) string {
	n.t.Helper()
	return n.run("unset ETCDCTL_ENDPOINTS ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_KEY\nexport AWS_ACCESS_KEY_ID=" + n.role + "@host\n" + script)
}

// renew does what the application's timer does.
func (n *neighbour) renew(name string) string {
	n.t.Helper()
	return n.asApplication("systemctl restart etcd-certificate-" + name + ".service")
}

// shell prepares a shell script that runs on the machine. All its processes end with the test.
func (n *neighbour) shell(script string) *exec.Cmd {
	cmd := exec.CommandContext(n.ctx, "unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
		"sh", "-ec", "mount --bind resolv.conf /etc/resolv.conf\n[ ! -e root/env ] || . ./root/env\n"+script)
	cmd.Dir = n.dir
	cmd.Env = append(os.Environ(), n.Cloud.Env("operator", "")...)
	cmd.Env = append(cmd.Env, "PATH="+filepath.Join(n.dir, "tools")+":"+os.Getenv("PATH"))
	return cmd
}

func (n *neighbour) run(script string) string {
	n.t.Helper()
	out, err := n.shell(script).CombinedOutput()
	if err != nil {
		n.t.Fatalf("%v\n%s\n%s", err, script, out)
	}
	return string(out)
}

// start starts a program that runs until the test ends, or until stop.
func (n *neighbour) start(name, script string) (stop func()) {
	n.t.Helper()
	var log bytes.Buffer // with a pipe, Wait returns only when all its processes have exited
	cmd := n.shell(script)
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		n.t.Fatal(err)
	}
	stop = sync.OnceFunc(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	n.t.Cleanup(func() {
		stop()
		if text := log.Bytes(); n.t.Failed() {
			n.t.Logf("%s:\n%s", name, text[max(0, len(text)-20000):])
		}
	})
	return stop
}

// write writes a file of the machine.
func (n *neighbour) write(name, text string) {
	n.t.Helper()
	if err := os.WriteFile(filepath.Join(n.dir, name), []byte(text), 0o644); err != nil {
		n.t.Fatal(err)
	}
}

// survives uses the program all the time, while everything happens to the cluster that this product does to it. It logs the longest interruptions.
func (n *neighbour) survives(use func(ctx context.Context) error) {
	n.t.Helper()
	eventually(n.ctx, n.t, func() error { return use(n.ctx) })
	for _, event := range []struct {
		name string
		do   func()
	}{
		{"admission and dismissal of another application", n.dismissOther},
		{"replacement of the leader", n.replaceLeader},
		{"upgrade", n.upgrade},
		{"loss of all instances and restore", n.loseAll},
	} {
		stop := interruptions(n.ctx, use)
		event.do()
		eventually(n.ctx, n.t, func() error { return use(n.ctx) })
		longest, err := stop()
		n.t.Logf("%s: interrupted for %s: %v", event.name, longest.Round(100*time.Millisecond), err)
	}
}

// interruptions calls use until stop. stop returns the longest time without a success, and the last
// error.
func interruptions(ctx context.Context, use func(context.Context) error) (stop func() (time.Duration, error)) {
	var log writelog.Log
	log.Mark(time.Now())
	end := writelog.Repeat(ctx, 50*time.Millisecond, func(ctx context.Context) {
		one, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		if err := use(one); err == nil {
			log.Add(writelog.Write{})
		} else if ctx.Err() == nil {
			log.Fail(err)
		}
	})
	return func() (time.Duration, error) { end(); return log.Progress().Longest, log.Progress().Err }
}

// pastMoment returns a time as an operator types it. The archive dates changes to the second.
func (n *archivedCluster) pastMoment() string {
	n.must(n.Archived(n.ctx))
	time.Sleep(2 * time.Second)
	defer time.Sleep(2 * time.Second)
	return time.Now().UTC().Format(time.DateTime)
}

// dismissOther resets the program's connections, if the cluster has authentication.
func (n *neighbour) dismissOther() {
	n.run("etcd-appliance admit other --prefix /other/ --dir other --stack releaseetcd")
	n.run("etcd-appliance dismiss other --yes --stack releaseetcd")
}

func (n *neighbour) replaceLeader() {
	leader, ok := n.Latest().Leader()
	if !ok {
		n.t.Fatal("no leader")
	}
	if err := n.Terminate(n.ctx, leader.ID); err != nil {
		n.t.Fatal(err)
	}
	n.settles(func(v *clusterview.View) error {
		if now, ok := v.Instance(leader.ID); ok && now.Lifecycle != "" {
			return errors.New("the leader is still in its group")
		}
		return nil
	})
}

func (n *neighbour) upgrade() {
	if err := n.Want("3.7"); err != nil {
		n.t.Fatal(err)
	}
	n.settles(func(v *clusterview.View) error { return v.Run("3.7") })
}

func (n *neighbour) loseAll() {
	if err := n.Archived(n.ctx); err != nil {
		n.t.Fatal(err)
	}
	lost := n.Latest()
	var ids []string
	for _, in := range lost.InService() {
		ids = append(ids, in.ID)
	}
	if n.needsRefusal {
		n.killServers(ids)
	}
	if err := n.Destroy(n.ctx, ids...); err != nil { // through the lifecycle hooks, the cluster would survive
		n.t.Fatal(err)
	}
	n.another(lost)
	n.settles(func(*clusterview.View) error { return nil })
}

// killServers makes all instances refuse connections at once. Destroy alone leaves them silent until
// the cloud has killed them. If that outlasts retry_timeout, Patroni 3.0.2 can step down in spite of its
// failsafe mode: TestClients covers that case.
func (n *neighbour) killServers(instances []string) {
	var daemons, servers []int
	for _, id := range instances {
		daemons, servers = append(daemons, n.DaemonPID(id)), append(servers, n.EtcdPID(id))
	}
	send := func(signal syscall.Signal, pids []int) {
		for _, pid := range pids {
			if pid == 0 {
				n.t.Fatalf("a process is missing: daemons %d, servers %d", daemons, servers)
			}
			if err := syscall.Kill(pid, signal); err != nil {
				n.t.Fatal(err)
			}
		}
	}
	send(syscall.SIGSTOP, daemons) // they would restart their servers
	send(syscall.SIGKILL, servers)
}

func (n *neighbour) settles(also func(*clusterview.View) error) {
	n.t.Helper()
	if _, err := n.Wait(n.ctx, func(v *clusterview.View) error { return errors.Join(also(v), v.Settled(3)) }); err != nil {
		n.t.Fatal(err)
	}
}

func TestNeighbours_CoreDNS(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	program, err := filepath.Abs(checkout + "/.cache/coredns/coredns")
	if err != nil {
		t.Fatal(err)
	}
	n := newNeighbour(ctx, t, "CoreDNS", program)
	host, port, err := net.SplitHostPort(freeAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	n.write("Corefile", n.blocks[0])
	if out := n.renew("coredns"); !strings.HasSuffix(out, "restarted coredns\n") {
		t.Errorf("the renewal has not restarted CoreDNS:\n%s", out)
	}
	n.run(`etcdctl put /skydns/net/example/www '{"host": "192.0.2.7"}'`)
	n.start("coredns", "exec "+program+" -conf Corefile -dns.port "+port)
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", net.JoinHostPort(host, port))
	}}
	n.survives(func(ctx context.Context) error {
		found, err := resolver.LookupHost(ctx, "www.example.net")
		if err == nil && strings.Join(found, " ") != "192.0.2.7" {
			err = fmt.Errorf("www.example.net is %s", found)
		}
		return err
	})
}

func TestNeighbours_Patroni(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	n := newNeighbour(ctx, t, "Patroni", "patroni", "setpriv")
	n.renew("client") // as root, and Patroni must still read the files
	nodes := n.startPatroni(strings.Replace(patroniConfig, ", failsafe_mode: true", "", 1))
	n.patronictl(n.blocks[1])
	n.needsRefusal = true
	n.survives(func(ctx context.Context) error { return patroniIs(ctx, nodes["pg1"], "primary") })
	for _, api := range nodes {
		n.must(patroniHasTimeline(api, 1))
	}
	n.restoreAcrossSwitchover(nodes)
}

func (n *neighbour) patronictl(script string) {
	n.t.Helper()
	n.run("export PATRONICTL_CONFIG_FILE=pg1.yml\n" + script)
}

// restoreAcrossSwitchover follows "Restore etcd under Patroni", for a time at which pg1 was the primary.
func (n *neighbour) restoreAcrossSwitchover(nodes map[string]string) {
	await := func(node, role string) {
		n.t.Helper()
		eventually(n.ctx, n.t, func() error {
			return errors.Join(patroniIs(n.ctx, nodes[node], role), patroniHasTimeline(nodes[node], 2))
		})
	}
	eventually(n.ctx, n.t, func() error {
		return n.shell("patronictl -c pg1.yml list | grep 'pg2.*Replica.*running\\|pg2.*streaming'").Run()
	})
	at := n.pastMoment()
	n.patronictl("patronictl switchover --candidate pg2 --force")
	await("pg2", "primary")
	await("pg1", "replica")

	n.patronictl(n.blocks[2])
	n.run("touch pg1.stop pg2.stop; while [ -e pg1.runs ] || [ -e pg2.runs ]; do sleep 0.1; done")
	old := n.Latest()
	n.must(n.Archived(n.ctx))
	openMachine(n.ctx, n.t, n.Rig, &old.InService()[0], n.Options().EtcdDir).run("etcd-appliance restore --stack releaseetcd --cluster --at '" + at + "'")
	n.another(old)
	_, err := n.WaitDNS(n.ctx, 3)
	n.must(err)
	if history := n.run("etcdctl get /service/main/history"); history != "" { // unlike the leader key, it has no lease
		n.t.Fatalf("the restored cluster knows of the switchover: %s", history)
	}
	n.run(n.blocks[3] + "rm pg2.stop")
	await("pg2", "primary")
	n.run("rm pg1.stop")
	await("pg1", "replica")
	await("pg2", "primary")
}

// patroniHasTimeline checks the timeline of PostgreSQL, which each promotion increments.
func patroniHasTimeline(api string, timeline int) error {
	response, err := http.Get("http://" + api + "/patroni")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	var status struct{ Timeline int }
	if err := json.NewDecoder(response.Body).Decode(&status); err != nil || status.Timeline == timeline {
		return err
	}
	return fmt.Errorf("%s has the timeline %d, want %d", api, status.Timeline, timeline)
}

// patroniUnit stands for Patroni's systemd unit. While NODE.stop exists, Patroni is stopped, but not
// the processes that it leaves behind.
const patroniUnit = `while :; do
	touch %[1]s.runs
	HOME=$PWD/%[1]s setpriv --reuid=postgres --regid=postgres --clear-groups patroni %[1]s.yml &
	until [ -e %[1]s.stop ]; do sleep 0.5; done
	kill $!; wait; rm %[1]s.runs
	while [ -e %[1]s.stop ]; do sleep 0.5; done
done 2>&1 | tee %[1]s.log`

// startPatroni returns the API addresses of the primary pg1 and the replica pg2.
func (n *neighbour) startPatroni(config string) map[string]string {
	ctx, t := n.ctx, n.t
	binaries, err := filepath.Glob("/usr/lib/postgresql/*/bin")
	if err != nil || len(binaries) == 0 {
		t.Skip("SKIPPED: no PostgreSQL in /usr/lib/postgresql")
	}
	nodes := map[string]string{}
	for _, name := range []string{"pg1", "pg2"} {
		api, postgres := freeAddress(t), freeAddress(t)
		nodes[name] = api
		n.write(name+".yml", fmt.Sprintf(config, name, api, postgres, n.dir, binaries[len(binaries)-1])+n.blocks[0])
		n.run("install -d -o postgres -m 0700 " + name)
		n.start(name, fmt.Sprintf(patroniUnit, name))
		t.Cleanup(func() { n.usedOnlyPublishedMembers(name) })
		eventually(ctx, t, func() error { return patroniIs(ctx, api, map[string]string{"pg1": "primary", "pg2": "replica"}[name]) })
	}
	return nodes
}

// selectedBy returns the etcd servers that a Patroni node has used so far, in order. There is at least one.
func (n *neighbour) selectedBy(node string) (hosts []string) {
	n.t.Helper()
	log, err := os.ReadFile(filepath.Join(n.dir, node+".log"))
	if err != nil {
		n.t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(`Selected new etcd server https://(\S+):\d+`).FindAllSubmatch(log, -1) {
		hosts = append(hosts, string(match[1]))
	}
	if len(hosts) == 0 {
		n.t.Fatalf("%s has logged no etcd server", node)
	}
	return hosts
}

// usedOnlyPublishedMembers checks the log of a Patroni node. SRV records have names, and etcd's member list has IP addresses. That list
// includes learners, which refuse to renew a lease: a primary that happens to select one steps down.
func (n *neighbour) usedOnlyPublishedMembers(node string) {
	n.t.Helper()
	for _, host := range n.selectedBy(node) {
		if net.ParseIP(host) != nil {
			n.t.Errorf("%s took %s from the member list, not from DNS", node, host)
		}
	}
}

// patroniConfig is the part of the configuration that has nothing to do with etcd. The waits are as short as Patroni permits.
const patroniConfig = `
scope: main
name: %[1]s
restapi: {listen: "%[2]s", connect_address: "%[2]s"}
bootstrap:
  dcs: {ttl: 20, loop_wait: 2, retry_timeout: 5, failsafe_mode: true}
  pg_hba: [host all all 127.0.0.1/32 trust, host replication all 127.0.0.1/32 trust]
postgresql:
  listen: "%[3]s"
  connect_address: "%[3]s"
  data_dir: %[4]s/%[1]s/data
  bin_dir: %[5]s
  parameters: {unix_socket_directories: "%[4]s/%[1]s", dynamic_shared_memory_type: mmap} # a killed server would leave files in /dev/shm
  authentication: {superuser: {username: postgres}, replication: {username: replicator}}
`

// patroniIs returns an error unless a node has this role and its PostgreSQL runs. For the primary this needs the leader key.
func patroniIs(ctx context.Context, api, role string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+api+"/"+role, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%s: %s: %s", api, response.Status, text)
	}
	return nil
}
