package machine_test

import (
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

// daemonCases end the daemon or etcd. systemd restarts the daemon, and the daemon adopts a running etcd.
var daemonCases = []testCase{
	// A Go program exits with status 2 after a panic, a fatal error or SIGABRT (runtime/panic.go).
	{"daemon aborts", func(t *testing.T, c *cluster) { restarts(t, c, "ABRT") }},
	{"daemon is killed", func(t *testing.T, c *cluster) { restarts(t, c, "KILL") }},
	{"daemon is stopped", stops},
	{"configuration is wrong", staysFailed},
	{"memory is exhausted", runsOutOfMemory},
}

// archives rebuilds the cluster from the bucket that its stack has created, and compares the two.
func archives(t *testing.T, c *cluster) {
	m := c.follower(t)
	eventually(t, patience, m, "etcd-appliance archive list | grep -q 'any revision'")
	out := sh(t, m, "etcd-appliance archive verify") // once: a second attempt could hide different data
	if !strings.Contains(out, "the running cluster has the same data") {
		t.Errorf("archive verify: %s", out)
	}
}

const mainPID = "systemctl show --property MainPID --value etcd-appliance"

func restarts(t *testing.T, c *cluster, signal string) {
	m := c.follower(t)
	daemon, etcd := sh(t, m, mainPID), sh(t, m, "pgrep -o -x etcd")
	if user := sh(t, m, "ps -o user= -p "+etcd); user != "etcd" {
		t.Errorf("etcd runs as %s", user)
	}
	sh(t, m, "systemctl kill --kill-whom=main --signal="+signal+" etcd-appliance")
	eventually(t, patience, m, `now=$(`+mainPID+`); [ "$now" != 0 ] && [ "$now" != `+daemon+` ] &&
		journalctl --no-pager _PID=$now | grep -qi adopt`)
	sh(t, m, "kill -0 "+etcd) // not by its name, because a starting daemon runs other servers for their version
}

// stops checks that systemctl stop also stops etcd, and that the next start repairs the owner of files that an operator has written as root.
func stops(t *testing.T, c *cluster) {
	m := c.follower(t)
	sh(t, m, "systemctl stop etcd-appliance && ! pgrep -x etcd")
	if result := sh(t, m, "systemctl show --property Result,ExecMainStatus --value etcd-appliance | paste -sd' '"); result != "success 0" {
		t.Errorf("result of the stop: %q", result)
	}
	sh(t, m, "chown --recursive root:root /var/lib/etcd-appliance && systemctl start etcd-appliance")
}

// staysFailed checks that systemd does not restart a daemon with an invalid configuration.
func staysFailed(t *testing.T, c *cluster) {
	m := c.follower(t)
	const file = "/etc/etcd-appliance/environment"
	sh(t, m, "cp "+file+" /root/ && echo ETCD_APPLIANCE_CLIENT_PORT=http >>"+file+" && systemctl restart etcd-appliance || true")
	eventually(t, patience, m, "systemctl is-failed etcd-appliance")
	if result := sh(t, m, "systemctl show --property NRestarts,ExecMainStatus --value etcd-appliance | paste -sd' '"); result != "0 78" {
		t.Errorf("restarts and status: %q", result)
	}
	sh(t, m, "cp /root/environment "+file+" && systemctl start etcd-appliance")
}

// TestPackage needs the deb and the previous release, so make dist-test runs it.
func TestPackage(t *testing.T) {
	long(t)
	runCases(t, nil, testCase{"the deb upgrades the previous release", upgradesRelease})
}

// upgradesRelease moves a cluster back to the daemon of the release before, in which an instance of this release replaces another one. Then the package
// upgrades the others. No etcd restarts.
func upgradesRelease(t *testing.T, c *cluster) {
	const version, get = "etcd-appliance version", "curl --fail --silent --show-error --retry 5 --retry-all-errors --output /root/file "
	released := sh(t, c.follower(t), version)
	for _, m := range c.machines() {
		replacesDaemon(t, m, get+machine.PreviousURL+" && install -m 0755 /root/file /usr/bin/etcd-appliance")
		c.settles(t, patience)
		if now := sh(t, m, version); now == released {
			t.Fatalf("the release before is the same as this one: %s", now)
		}
	}
	replacesLeader(t, c)
	for _, m := range c.machines() {
		replacesDaemon(t, m, get+machine.PackageURL+" && dpkg --force-confold --force-unsafe-io --install /root/file")
		c.settles(t, patience)
		if now := sh(t, m, version); now != released {
			t.Errorf("%s has %s, not %s", m.ID, now, released)
		}
	}
}

// replacesDaemon runs a command that replaces the program, and restarts the daemon but not etcd, as docs/operations.md#log-in-to-an-instance says.
func replacesDaemon(t *testing.T, m *machine.Machine, command string) {
	t.Helper()
	etcd := sh(t, m, "pgrep -o -x etcd")
	sh(t, m, command+" && systemctl kill --kill-whom=main --signal=KILL etcd-appliance")
	eventually(t, patience, m, "cmp /proc/$("+mainPID+")/exe /usr/bin/etcd-appliance")
	sh(t, m, "kill -0 "+etcd)
}

// runsOutOfMemory makes the OOM killer of the kernel end etcd and the daemon, by raising their scores.
func runsOutOfMemory(t *testing.T, c *cluster) {
	m := c.follower(t)
	before := sh(t, m, "pgrep -o -x etcd; "+mainPID)
	sh(t, m, "for p in $(pgrep -x etcd) $("+mainPID+"); do echo 1000 >/proc/$p/oom_score_adj; done")
	// tail buffers an endless line. It is killed after the other two.
	sh(t, m, "systemd-run --quiet --wait tail /dev/zero || true")
	// In one command, because a starting daemon also runs servers that only print their version.
	after := eventually(t, patience, m, "pgrep -o -x etcd && "+mainPID)
	for i, old := range strings.Fields(before) {
		if strings.Fields(after)[i] == old {
			t.Errorf("process %s was not killed: check that this host supports memory limits", old)
		}
	}
}
