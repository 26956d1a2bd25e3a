package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/history"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// applications are clients of the cluster: one that writes continuously, and some whose histories are checked for linearizability.
type applications struct {
	*rig.Writer
	history *history.Clients
}

// upgradeRig starts a cluster of three instances with a minor of etcd, and clients that write to it.
func upgradeRig(t *testing.T, servers, minor string) (context.Context, *rig.Rig, *applications) {
	t.Helper()
	return upgradeRigOf(t, 3, servers, minor)
}

// upgradeRigWith is upgradeRig with additional arguments for the daemons.
func upgradeRigWith(t *testing.T, servers, minor string, args ...string) (context.Context, *rig.Rig, *applications) {
	t.Helper()
	return upgradeRigOf(t, 3, servers, minor, args...)
}

// upgradeRigOf is upgradeRigWith with n instances.
func upgradeRigOf(t *testing.T, n int, servers, minor string, args ...string) (context.Context, *rig.Rig, *applications) {
	t.Helper()
	return upgradeRigFrom(t, n, rig.Options{EtcdDir: servers, EtcdVersion: minor, Args: args, Without: partsFor(minor)})
}

// upgradeRigFrom is upgradeRigOf with any options.
func upgradeRigFrom(t *testing.T, n int, o rig.Options) (context.Context, *rig.Rig, *applications) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	t.Cleanup(cancel)
	minor := o.EtcdVersion
	o.V2 = minor == "2.3"
	if minor == "3.6" { // as in an old cluster, a new member gets a snapshot and not the whole log
		o.EtcdArgs = append(o.EtcdArgs, "--snapshot-catchup-entries=500")
	}
	r, _ := rigtest.Start(ctx, t, o, n)
	if err := r.Latest().Run(minor); err != nil {
		t.Fatal(err)
	}
	w := &applications{Writer: r.Write("upgrade/")}
	if minor != "2.3" {
		w.history = history.Record(r, "history/")
	}
	t.Cleanup(w.Stop)
	for w.Progress().Acked < 100 && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	return ctx, r, w
}

// oldServers returns a directory with these minors only. It skips the test if one is not installed.
func oldServers(t *testing.T, minors ...string) string {
	t.Helper()
	installed, dir := rigtest.Etcd(t), t.TempDir()
	for _, name := range append(minors, "bin") {
		if _, err := os.Stat(filepath.Join(installed, name)); err != nil {
			t.Skipf("SKIPPED, and an old cluster was not tested: %v; make etcd etcd-old installs it", err)
		}
		if err := os.Symlink(filepath.Join(installed, name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Stop stops all clients.
func (a *applications) Stop() {
	a.Writer.Stop()
	if a.history != nil {
		a.history.Stop()
	}
}

// historyHolds fails the test if the history of the clients is not linearizable. It does nothing if the cluster started with the v2 API.
func (a *applications) historyHolds(t *testing.T) {
	t.Helper()
	if a.history == nil {
		return
	}
	if err := a.history.Linearizable(); err != nil {
		t.Error(err)
	}
	t.Log(a.history.Summary())
}

// holds checks the result of an upgrade to a minor: a healthy cluster, no lost writes, never two servers stopped at a time, and no lock.
func holds(ctx context.Context, t *testing.T, r *rig.Rig, w *applications, minor string, began time.Time) {
	t.Helper()
	n := r.Latest().Desired
	v, err := r.Wait(ctx, func(v *clusterview.View) error { return errors.Join(v.Settled(n), v.Run(minor)) })
	if err != nil {
		t.Fatal(err)
	}
	took, progress := time.Since(began), w.Progress()
	w.Stop()
	for _, i := range v.InService() {
		if err := w.Verify(ctx, i.Address); err != nil {
			t.Error(err)
		}
	}
	for _, err := range []error{r.OneCluster(), oneDownAtATime(r.Decisions())} {
		if err != nil {
			t.Error(err)
		}
	}
	w.historyHolds(t)
	for out := ""; !strings.Contains(out, "No member holds the upgrade lock"); time.Sleep(50 * time.Millisecond) {
		var err error
		switch out, err = unlock(t, r, v, "n"); {
		case ctx.Err() != nil:
			t.Fatal(out, err)
		case err != nil && !strings.Contains(out, "canceled") && minor >= "3.5": // an older server can lose a quorum read when the leader changes, and repeats it only after 7 s
			t.Errorf("unlock: %v\n%s", err, out)
		}
	}
	t.Logf("took %s; %d keys acknowledged, %d attempts failed, longest time without an acknowledgement %s", took.Round(time.Millisecond), progress.Acked, progress.Failed, progress.Longest.Round(time.Millisecond))
}

// unlock runs the command unlock with an answer to its prompts, and returns the output.
func unlock(t *testing.T, r *rig.Rig, v *clusterview.View, answer string) (string, error) {
	cmd := exec.Command(rigtest.Daemon(t), "unlock", "--endpoints", v.InService()[0].Etcd.URL)
	cmd.Env = operatorEnv(r)
	cmd.Stdin = strings.NewReader(answer + "\n")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// replaceAll terminates one instance after the other. Each time it waits until the new instance has joined and runs the minor.
func replaceAll(ctx context.Context, t *testing.T, r *rig.Rig, minor string) {
	t.Helper()
	if err := r.Configure(minor); err != nil {
		t.Fatal(err)
	}
	for n, i := range r.Latest().InService() {
		if err := r.Terminate(ctx, i.ID); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Wait(ctx, func(v *clusterview.View) error {
			upgraded := 0
			for _, in := range v.InService() {
				if strings.HasPrefix(in.Etcd.Version, minor+".") {
					upgraded++
				}
			}
			if upgraded != n+1 {
				return fmt.Errorf("%d members run %s", upgraded, minor)
			}
			return v.Settled(v.Desired)
		}); err != nil {
			t.Fatal(err)
		}
	}
}

// Until every member runs 3.0, the daemons use the v2 API for the lock and the members, and so does the client of this test. An empty 3.0
// server would crash when it gets a snapshot from a 2.3 leader, and in this test a leader compacts its log early. So a new instance joins
// with 2.3, and is then upgraded in place.
func TestUpgrade_FinishesFrom23(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"by replacement", "in place", "by roll"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			servers := oldServers(t, "2.3", "3.0")
			ctx, r, w := upgradeRigFrom(t, 3, rig.Options{
				EtcdDir: servers, EtcdVersion: "2.3", Without: partsFor("2.3"),
				Args: []string{"--snapshot-count=200", "--tag-interval=1s"},
			})
			if how == "in place" {
				preflightAt23(t, r)
			}
			began := time.Now()
			switch how {
			case "by replacement":
				replaceAll(ctx, t, r, "3.0")
			case "in place":
				if err := r.Want("3.0"); err != nil {
					t.Fatal(err)
				}
			case "by roll":
				out, err := rollCommand(ctx, t, r, "--to", "3.0").CombinedOutput()
				t.Log("\n" + string(out))
				if err != nil {
					t.Fatal(err)
				}
			}
			holds(ctx, t, r, w, "3.0", began)
			if how == "in place" {
				preflightAt30(t, r)
			}
		})
	}
}

// One member is upgraded, and then the old minor is configured again: the member rolls back. When all members are upgraded, they cannot roll
// back, and the daemons log the commands for a downgrade.
func TestUpgrade_RollsBackWhileOneMemberIsUpgraded(t *testing.T) {
	t.Parallel()
	ctx, r, w := upgradeRig(t, rigtest.Etcd(t), "3.6")
	one := r.Latest().InService()[0].ID
	runs := func(minor string) {
		t.Helper()
		if _, err := r.Wait(ctx, func(v *clusterview.View) error {
			for _, i := range v.InService() {
				want := "3.6."
				if i.ID == one {
					want = minor
				}
				if !strings.HasPrefix(i.Etcd.Version, want) {
					return fmt.Errorf("%s runs %s", i.ID, i.Etcd.Version)
				}
			}
			return v.Settled(3)
		}); err != nil {
			t.Fatal(err)
		}
	}
	for _, minor := range []string{"3.7", "3.6"} {
		if err := r.EditOne(one, minor); err != nil {
			t.Fatal(err)
		}
		runs(minor + ".")
	}
	began := time.Now()
	if err := r.Want("3.7"); err != nil {
		t.Fatal(err)
	}
	holds(ctx, t, r, w, "3.7", began)
	// etcd raises the cluster version up to 4 s after the upgrade of the last member. Until then all members can roll back.
	for checks, _ := preflightOn(t, r, one, "3.7"); checks["version"].Status != pass; checks, _ = preflightOn(t, r, one, "3.7") {
		if ctx.Err() != nil {
			t.Fatal(checks["version"])
		}
	}
	if err := r.Want("3.6"); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Wait(ctx, func(v *clusterview.View) error {
		logged := map[string]bool{}
		for _, d := range r.Decisions() {
			if strings.Contains(d.Why, "cannot be downgraded") && strings.Contains(d.Why, "downgrade enable 3.6") {
				logged[d.Instance] = true
			}
		}
		if len(logged) < 3 {
			return fmt.Errorf("%d daemons log the commands for a downgrade, want 3", len(logged))
		}
		return errors.Join(v.Settled(3), v.Run("3.7"))
	}); err != nil {
		t.Fatal(err)
	}
}

// The new server crashes. The first member rolls back, and the upgrade is halted for all members. After an operator has fixed the server and
// deleted the halt, the upgrade continues.
func TestUpgrade_RollsBackAndHaltsIfNewServerCrashes(t *testing.T) {
	t.Parallel()
	servers, ours := rigtest.Etcd(t), t.TempDir()
	broken := filepath.Join(ours, "3.7", "etcd")
	for _, err := range []error{
		os.MkdirAll(filepath.Dir(broken), 0o755), os.WriteFile(broken, []byte("#!/bin/sh\necho 'panic: of course' >&2; exit 2\n"), 0o755),
		os.Symlink(filepath.Join(servers, "3.6"), filepath.Join(ours, "3.6")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, r, w := upgradeRig(t, ours, "3.6")
	if err := r.Want("3.7"); err != nil {
		t.Fatal(err)
	}
	halted := func() (n int) {
		logged := map[string]bool{}
		for _, d := range r.Decisions() {
			if strings.Contains(d.Why, "is halted") && d.To != "Upgrading" {
				logged[d.Instance] = true
			}
		}
		return len(logged)
	}
	v, err := r.Wait(ctx, func(v *clusterview.View) error {
		if n := halted(); n < 3 {
			return fmt.Errorf("%d daemons report the halt, want 3", n)
		}
		return errors.Join(v.Settled(3), v.Run("3.6"))
	})
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	if err := errors.Join(os.Remove(broken), os.Symlink(filepath.Join(servers, "3.7", "etcd"), broken)); err != nil {
		t.Fatal(err)
	}
	if out, err := unlock(t, r, v, "y"); err != nil || !strings.Contains(out, "The upgrade failed on i-") || !strings.Contains(out, "panic: of course") {
		t.Error(out)
	}
	holds(ctx, t, r, w, "3.7", began)
}

// neverHalted fails the test if a daemon has reported a halted upgrade.
func neverHalted(t *testing.T, r *rig.Rig) {
	t.Helper()
	for _, d := range r.Decisions() {
		if strings.Contains(d.Why, "is halted") {
			t.Errorf("%s: %s", d.Instance, d.Why)
		}
	}
}

// Old clusters are upgraded through several minors without a pause: one with clients of the v2 API, which the servers have up to 3.3, and one
// like the clusters of our templates. 3.2 is the first version that can be encrypted.
func TestUpgrade_FinishesThroughEveryMinor(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ from, to string }{{"2.3", "3.3"}, {"3.2", "3.7"}} {
		t.Run(c.from, func(t *testing.T) {
			t.Parallel()
			servers := oldServers(t, "2.3", "3.0", "3.1", "3.2", "3.3", "3.4", "3.5", "3.6", "3.7")
			ctx, r, w := upgradeRig(t, servers, c.from)
			began := time.Now()
			if err := r.Want(c.to); err != nil {
				t.Fatal(err)
			}
			holds(ctx, t, r, w, c.to, began)
			neverHalted(t, r)
			if r.Options().Archive {
				if err := r.Archived(ctx); err != nil {
					t.Error(err)
				}
			}
		})
	}
}
