package e2e

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// The whole cluster runs 3.7, and 3.5 is configured. For each step the daemons log the etcdctl commands that start the downgrade. The test
// runs them unchanged, and the daemons do the rest.
func TestDowngrade_ReachesOlderMinorWithLoggedCommands(t *testing.T) {
	t.Parallel()
	servers := rigtest.Etcd(t)
	ctx, r, w := upgradeRig(t, servers, "3.7")
	began := time.Now()
	if err := r.Want("3.5"); err != nil {
		t.Fatal(err)
	}
	for _, minor := range []string{"3.6", "3.5"} {
		order := orderOf(ctx, t, r, minor)
		shell(ctx, t, r, order)
		if _, err := r.Wait(ctx, func(v *clusterview.View) error { return errors.Join(v.Settled(3), v.Run(minor)) }); err != nil {
			t.Fatal(err)
		}
	}
	holds(ctx, t, r, w, "3.5", began)
	neverHalted(t, r)
}

// An instance is terminated during a downgrade, when one member already runs 3.6. etcd accepts no new member during the downgrade. After
// the test has canceled it, the new instance joins, and the cluster continues to 3.6.
func TestDowngrade_FinishesAfterInstanceIsReplaced(t *testing.T) {
	t.Parallel()
	servers := rigtest.Etcd(t)
	ctx, r, w := upgradeRig(t, servers, "3.7")
	began := time.Now()
	if err := r.Want("3.6"); err != nil {
		t.Fatal(err)
	}
	order := orderOf(ctx, t, r, "3.6")
	first, _ := r.Latest().Follower()
	var held []string
	for _, i := range r.Latest().InService() { // else a second member can follow before the termination, which ends the downgrade
		if i.ID == first.ID {
			continue
		}
		held = append(held, i.ID)
		if err := r.WantOne(i.ID, "3.7"); err != nil {
			t.Fatal(err)
		}
	}
	shell(ctx, t, r, order)
	victim := ""
	if _, err := r.Wait(ctx, func(v *clusterview.View) error {
		back := 0
		for _, i := range v.InService() {
			if strings.HasPrefix(i.Etcd.Version, "3.6.") {
				back++
			} else {
				victim = i.ID
			}
		}
		if back == 0 || victim == "" {
			return fmt.Errorf("%d members run 3.6", back)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if err := r.Destroy(ctx, victim); err != nil {
		t.Fatal(err)
	}
	for _, id := range held {
		if id != victim {
			if err := r.WantOne(id, "3.6"); err != nil {
				t.Fatal(err)
			}
		}
	}
	if _, err := r.Wait(ctx, func(*clusterview.View) error {
		starts := map[string]int{}
		for _, d := range r.Decisions() {
			if strings.Contains(strings.Join(d.Commands, " "), "start etcd") && strings.HasPrefix(d.Why, "added as member ") {
				starts[d.Instance]++
			}
			if starts[d.Instance] == 2 {
				return nil
			}
		}
		return errors.New("no new instance has started its etcd twice")
	}); err != nil {
		t.Fatal(err)
	}
	endpoint := ""
	for _, i := range r.Latest().InService() {
		if i.Etcd.Serves {
			endpoint = i.Etcd.URL
		}
	}
	shell(ctx, t, r, "etcdctl --endpoints="+endpoint+" downgrade cancel")
	holds(ctx, t, r, w, "3.6", began)
}

// shell runs a command line with etcdctl in the path, like an operator.
func shell(ctx context.Context, t *testing.T, r *rig.Rig, line string) {
	t.Helper()
	cmd := exec.CommandContext(ctx, "sh", "-c", line)
	cmd.Env = etcdctlEnv(ctx, t, r)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
}

// orderOf waits until every daemon logs the same commands for the downgrade to a minor, and returns them.
func orderOf(ctx context.Context, t *testing.T, r *rig.Rig, minor string) (order string) {
	t.Helper()
	if _, err := r.Wait(ctx, func(*clusterview.View) error {
		logged := map[string]string{}
		for _, d := range r.Decisions() {
			_, rest, found := strings.Cut(d.Why, "; to go back, run: ")
			if run, _, _ := strings.Cut(rest, "; "); found && strings.HasSuffix(run, " downgrade enable "+minor) {
				logged[d.Instance], order = run, run
			}
		}
		for _, run := range logged {
			if run != order {
				return fmt.Errorf("the daemons log different commands: %s, and %s", run, order)
			}
		}
		if len(logged) < 3 {
			return fmt.Errorf("%d daemons log the commands for the downgrade to %s, want 3", len(logged), minor)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return order
}
