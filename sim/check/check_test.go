package check_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim"
	"github.com/etcd-appliance/etcd-appliance/sim/check"
	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// plant runs seeds until a bug has happened in one of them. It tries after every fault whether the bug is possible.
func plant(t *testing.T, bug func(*world.World) (happened bool)) *world.World {
	t.Helper()
	for seed := range uint64(100) {
		var in *world.World
		sim.Run(world.Options{Seed: seed, Planted: func(w *world.World, _ plan.Fault) {
			if in == nil && w.Result.Violation == nil && bug(w) {
				in = w
			}
		}})
		if in != nil {
			return in
		}
	}
	t.Fatal("no seed makes the bug possible")
	return nil
}

func expectViolation(t *testing.T, w *world.World, invariant string) {
	t.Helper()
	if w.Result.Violation == nil || w.Result.Violation.Invariant != invariant {
		t.Errorf("the run ends with %v instead of a violation of %s", w.Result.Violation, invariant)
	}
}

// voters are two instances that serve as members of the cluster; nil if there are fewer.
func voters(w *world.World) (a, b *world.Node) {
	c := w.Served()
	for _, n := range w.Nodes {
		if n.Etcd.Running() && !n.Terminated && check.VoterOf(n, c) != nil {
			a, b = n, a
		}
	}
	return a, b
}

// No rule of the daemon starts a server on a copy of another's data, and a daemon that finds such a server stops it.
func TestS4_OneMemberOnTwoInstances(t *testing.T) {
	t.Parallel()
	w := plant(t, func(w *world.World) bool {
		a, b := voters(w)
		if b == nil || a.Struck[fault.Corrupt] == w.Now { // that fault is about to end the first server
			return false
		}
		b.Daemon.End()
		w.Etcd.CopyDisk(a.ID, b.ID)
		_ = b.Etcd.Process().Start(states.StartEtcd{Minor: a.Etcd.Runs().MinorOf()})
		return true
	})
	expectViolation(t, w, "S4")
}

// The simulator's instances have neighbouring minors only. A third one is needed for servers that are no neighbours.
func TestS6_DistantMinorsInOneCluster(t *testing.T) {
	t.Parallel()
	w := plant(t, func(w *world.World) bool {
		_, b := voters(w)
		if b == nil {
			return false
		}
		w.Etcd.Crash(b.ID)
		_ = b.Etcd.Process().Start(states.StartEtcd{Minor: states.MinorVersion{Major: 3, Minor: 9}})
		return true
	})
	expectViolation(t, w, "S6")
}

// In a run, such removals are rare: an instance must end in the seconds in which another member is upgraded, or the one read right before a
// removal must fail.
func TestC4C8_RemovalUnderUpgradeLockOrAfterError(t *testing.T) {
	t.Parallel()
	for invariant, possible := range map[string]func(*check.Checker, *world.Daemon) bool{
		"C4": func(c *check.Checker, _ *world.Daemon) bool { return c.UpgradeLocked() },
		"C8": func(c *check.Checker, d *world.Daemon) bool { return c.FailedToReadLocks(d) },
	} {
		plant(t, func(w *world.World) bool {
			c := w.Checks.(*check.Checker)
			a, b := voters(w)
			if b == nil || !possible(c, a.Daemon) {
				return false
			}
			if broken := c.RemovalBreaks(a.Daemon, check.VoterOf(b, w.Served()).ID); !slices.Contains(broken, invariant) {
				t.Errorf("the removal violates %v, not %s", broken, invariant)
			}
			return true
		})
	}
}

func TestTable_NamesEveryInvariantOnce(t *testing.T) {
	seen := map[string]bool{}
	for line := range strings.Lines(check.Table()) {
		id, _, _ := strings.Cut(line, " ")
		if id != "" && seen[id] {
			t.Errorf("%s is there twice", id)
		}
		seen[id] = true
	}
	if len(seen) < 20 {
		t.Errorf("%d invariants", len(seen))
	}
}

// The daemon's rules replace no cluster that has a quorum.
func TestC13_ReplacesClusterWithQuorum(t *testing.T) {
	t.Parallel()
	w := plant(t, func(w *world.World) bool {
		a, b := voters(w)
		if b == nil || a.Daemon.Agent == nil {
			return false
		}
		from := states.Restore{Cluster: w.Served().ID(), Kept: true}
		w.Checks.Executor(a.Daemon).Execute([]states.Command{states.UpdateClaim{New: states.ClaimRecord{Restore: from}}})
		return true
	})
	expectViolation(t, w, "C13")
}

// A daemon releases such a halt, so the restarts that follow are no changes of a whole cluster.
func TestPending_TellsOutdatedHaltFromOneThatStands(t *testing.T) {
	t.Parallel()
	plant(t, func(w *world.World) bool {
		a, b := voters(w)
		if b == nil {
			return false
		}
		_, member := a.Etcd.MemberID()
		to := states.MinorVersion{Major: 3, Minor: 9}
		for what, c := range map[string]struct {
			halt       states.UpgradeLock
			isOutdated bool
		}{
			"the upgrade has failed":       {states.UpgradeLock{Member: member}, false},
			"its member was removed":       {states.UpgradeLock{Member: ^member}, true},
			"its CA key is wanted no more": {states.UpgradeLock{Member: member, Trust: "withdrawn"}, true},
		} {
			c.halt.Owner, c.halt.To = a.ID, to
			if got := check.HasLostCause(w.Checks.(*check.Checker), &c.halt); got != c.isOutdated {
				t.Errorf("%s: outdated %t", what, got)
			}
		}
		w.Fail("T0", "the rest of the run does not matter")
		return true
	})
}

func TestOnlyHarm_RunsPastOtherViolations(t *testing.T) {
	t.Parallel()
	p := plan.Plan{Nodes: 1, Claim: "route53", Loss: states.HaltOnTotalLoss, Chaos: plan.Span(2 * time.Minute)}
	p.Only = []plan.Fault{{Kind: fault.Canary, At: plan.Span(time.Minute), Node: 1}}
	o := world.Options{Plan: &p, Launched: func(w *world.World) {
		w.At(time.Second, func() { w.Checks.(*check.Checker).Fail("C9", errors.New("planted")) })
	}}
	first := sim.Run(o)
	if first.Violation == nil || first.Violation.Invariant != "C9" {
		t.Fatalf("the run ends with %v", first.Violation)
	}
	p.OnlyHarm = true
	if r := sim.Run(o); r.Violation == nil || r.Violation.Invariant != "S2" {
		t.Errorf("the run that continues ends with %v", r.Violation)
	}
	if r, isFound := sim.FindHarm(&first); !isFound || !r.Plan.OnlyHarm {
		t.Errorf("the lost write is not found: %v", r.Violation)
	}
}
