package fault_test

import (
	"reflect"
	"runtime"
	"slices"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim"
	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// replay runs the list of faults that happened, and checks that it is the same run, event for event.
func replay(t *testing.T, a *result.Result) {
	t.Helper()
	p := a.Plan
	p.Only = append([]plan.Fault{}, a.Faults...)
	b := sim.Run(world.Options{Plan: &p})
	if a.Hash != b.Hash || len(a.Faults) > 0 && !reflect.DeepEqual(a.Faults, b.Faults) {
		t.Errorf("seed %d: hash %x with %d faults, replayed %x with %d", p.Seed, a.Hash, len(a.Faults), b.Hash, len(b.Faults))
	}
}

func TestReplay_IsTheSameRun(t *testing.T) {
	t.Parallel()
	seeds := uint64(5)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		r := sim.Run(world.Options{Seed: seed})
		replay(t, &r)
	}
}

func TestReplay_WithoutFaultsHasNone(t *testing.T) {
	p := fault.Draw(1)
	p.Only = []plan.Fault{}
	if r := sim.Run(world.Options{Plan: &p}); len(r.Faults) > 0 || r.Violation != nil {
		t.Errorf("faults %v, %v", r.Faults, r.Violation)
	}
}

func TestEveryClass_HappensAloneAndReplays(t *testing.T) {
	t.Parallel()
	for n, k := range fault.Names() {
		if testing.Short() && n%16 != 0 {
			continue
		}
		t.Run(k.String(), func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(60) {
				p := fault.Alone(seed, k)
				p.Quiet = 0 // no fault happens then
				r := sim.Run(world.Options{Plan: &p})
				if slices.ContainsFunc(r.Faults, func(f plan.Fault) bool { return f.Kind == k }) {
					replay(t, &r)
					return
				}
			}
			t.Error("never happens")
		})
	}
}

func TestPause_LeavesNoGoroutineBehind(t *testing.T) {
	before := runtime.NumGoroutine()
	for seed := range uint64(8) {
		p := fault.Alone(seed, fault.PauseAtCall)
		p.Quiet = 0
		faults := 0
		sim.Run(world.Options{Plan: &p, Planted: func(w *world.World, _ plan.Fault) {
			if faults++; faults == 20 {
				w.Fail("T3", "planted, while daemons are paused")
			}
		}})
	}
	if after := runtime.NumGoroutine(); after > before {
		t.Errorf("%d goroutines before, %d after", before, after)
	}
}
