// Package rigtest has what the tests of several packages need to run real clusters: the etcd servers, the built programs, and a rig
// that ends with the test.
package rigtest

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// Etcd returns the directory of the etcd servers and of etcdctl. It skips the test where they are missing.
func Etcd(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED with -short: real clusters take a minute")
	}
	return installed(t)
}

// Server returns the path of an etcd server, for a test that takes seconds. With -short, only 3.7 runs.
func Server(t *testing.T, minor string) string {
	t.Helper()
	if testing.Short() && minor != "3.7" {
		t.Skip("SKIPPED with -short: older servers")
	}
	return filepath.Join(installed(t), minor, "etcd")
}

func installed(t *testing.T) string {
	t.Helper()
	dir := os.Getenv("ETCD_DIR")
	if dir == "" {
		dir = filepath.Join(checkout(t), ".cache", "etcd")
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"3.7/etcd", "bin/etcdctl"} {
		if _, err := os.Stat(filepath.Join(dir, file)); err != nil {
			t.Skipf("SKIPPED, and nothing real was tested: %v; make etcd builds it", err)
		}
	}
	return dir
}

// checkout returns the root of this repository, which a test runs somewhere below.
func checkout(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		if dir == filepath.Dir(dir) {
			t.Fatal("the test does not run in a checkout: no go.mod")
		}
		dir = filepath.Dir(dir)
	}
}

// Start starts a rig like [Open], with n instances that run the built daemon, and waits until DNS
// lists all of them.
func Start(ctx context.Context, t *testing.T, o rig.Options, n int) (*rig.Rig, *clusterview.View) {
	t.Helper()
	r := Open(ctx, t, o)
	if err := r.Launch(ctx, n); err != nil {
		t.Fatal(err)
	}
	view, err := r.WaitDNS(ctx, n)
	if err != nil {
		t.Fatal(err)
	}
	return r, view
}

// Open starts a rig without a group. It ends with the test. It is the default stack, except for the
// parts that [rig.Options.Without] names.
func Open(ctx context.Context, t *testing.T, o rig.Options) *rig.Rig {
	t.Helper()
	if o.Daemon == "" {
		o.Daemon = Daemon(t)
	}
	if o.Dir == "" {
		o.Dir = inMemory(t)
	}
	if os.Getenv("BENCH") == "" { // else a cluster with its clients takes half a core
		o.Look, o.WritePause = cmp.Or(o.Look, 300*time.Millisecond), cmp.Or(o.WritePause, 30*time.Millisecond)
	}
	o.Warn = func(err error) { t.Error(err) }
	// Before most upgrades a member writes until etcd takes a snapshot. The default is 5000 entries, which takes longer than the upgrade.
	o.Args = append([]string{"--snapshot-count=500"}, o.Args...)
	r, err := rig.Start(ctx, o.DefaultStack())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			logDecisions(t, r)
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}

// inMemory returns a directory in memory, if there is room. etcd syncs every write, so on a shared disk
// the clusters and compilers of other tests would cause elections.
func inMemory(t *testing.T) string {
	t.Helper()
	var memory syscall.Statfs_t
	if err := syscall.Statfs("/dev/shm", &memory); err != nil || float64(memory.Bavail)*float64(memory.Bsize) < 8<<30 {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp("/dev/shm", "etcd-appliance-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// logDecisions prints the last decisions of the daemons, whose logs end with the test.
func logDecisions(t *testing.T, r *rig.Rig) {
	t.Helper()
	decisions := r.Decisions()
	for _, d := range decisions[max(0, len(decisions)-80):] {
		t.Logf("%s %s %s: %s %q", d.At.Format("15:04:05.000"), d.Instance, cmp.Or(d.Report, d.To), cmp.Or(d.Why, d.Message), d.Commands)
	}
}
