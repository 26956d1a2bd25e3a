package sim

import (
	"github.com/etcd-appliance/etcd-appliance/sim/check"
	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/scenario"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// Run makes one run: of the plan in the options, or of the one that their seed draws.
func Run(o world.Options) result.Result {
	p := fault.Draw(o.Seed)
	if o.Plan != nil {
		p = *o.Plan
	}
	w, faults, checks := newWorld(p, o)
	r := &w.Result
	w.Launch()
	if o.Launched != nil {
		o.Launched(w)
	}
	if len(p.Script) > 0 {
		r.Converged, r.Excused = scenario.Play(w)
	} else {
		faults.Run()
		if r.Violation == nil {
			faults.Stop()
			r.Converged, r.Excused = checks.Converge()
		}
	}
	r.Faults = faults.Happened
	r.Simulated = w.Now
	w.Trace.End(r)
	w.Release()
	return *r
}

// FindHarm returns a run of the same plan that ends with a harm, if a harmless violation has ended a
// run before that.
func FindHarm(r *result.Result) (_ result.Result, isFound bool) {
	if r.Violation == nil || check.HarmOf(r.Violation.Invariant) != "" {
		return result.Result{}, false
	}
	p := r.Plan
	p.OnlyHarm = true
	longer := Run(world.Options{Plan: &p})
	return longer, longer.Violation != nil && check.HarmOf(longer.Violation.Invariant) != ""
}

// PlayScenario runs a scenario without other faults. It returns the text of the scenario with what happened below each step, and an error if
// a step was impossible.
func PlayScenario(s *scenario.Scenario) (string, error) {
	t := scenario.NewTranscript()
	w, _, _ := newWorld(s.Plan, world.Options{Watch: t.Entry})
	return t.Play(w, s)
}

// newWorld returns a world with its faults and checks.
func newWorld(p plan.Plan, o world.Options) (*world.World, *fault.Injector, *check.Checker) {
	w := world.New(p, o, fault.MaxStale(&p))
	faults := fault.New(w, o.Planted)
	checks := check.New(w)
	w.Faults = faults
	w.Checks = checks
	w.Trace.Begin()
	return w, faults, checks
}
