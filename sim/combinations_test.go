package sim

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/scenario"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

func scenarioNamed(t *testing.T, name string) *scenario.Scenario {
	t.Helper()
	all, err := scenario.All()
	if err != nil {
		t.Fatal(err)
	}
	for i := range all {
		if all[i].Name == name {
			return &all[i]
		}
	}
	t.Fatalf("no scenario is called %s", name)
	return nil
}

// TestSingleFaults checks that single faults happen, with one in a hundred of them. With -short it
// plays every fiftieth scenario.
func TestSingleFaults(t *testing.T) {
	t.Parallel()
	all, err := scenario.All()
	if err != nil {
		t.Fatal(err)
	}
	for n, s := range all {
		if uint64(n)%repetitions(50, 1) != 0 {
			continue
		}
		t.Run(s.Name, func(t *testing.T) {
			t.Parallel()
			for i, f := range SingleFaults(&s) {
				if i%100 != 0 {
					continue
				}
				r := Run(world.Options{Plan: with(&s, f)})
				if r.Violation != nil {
					var text strings.Builder
					Explain(&text, &r, filepath.Join("testdata", "regress"))
					t.Errorf("%s", &text)
					return
				}
				if !slices.ContainsFunc(r.Faults, func(o plan.Fault) bool { return o.Kind == f.Kind && o.Site == f.Site && o.Command == f.Command }) {
					t.Errorf("%v did not happen", f)
				}
			}
		})
	}
}

func TestSingleFaults_StrikeAccessVolumesAndLosses(t *testing.T) {
	t.Parallel()
	const put = "archive PutObject of "
	for name, sites := range map[string][]string{
		"access_removed": {"enable authentication", "end watches", "write receipt", put + "a removal",
			put + "the users", put + "the volumes", put + "a notice"},
		"access_limit": {"change users"},
		"shutdown_all": {put + "a final state"},
	} {
		faults := SingleFaults(scenarioNamed(t, name))
		for _, site := range sites {
			diesAfter := func(f plan.Fault) bool { return f.Site == site && f.Kind == fault.CrashAfter }
			if !slices.ContainsFunc(faults, diesAfter) {
				t.Errorf("%s: no daemon dies after %q", name, site)
			}
		}
	}
}

// A combination that violates an invariant shrinks to what matters, and its file is the same run.
func TestCombination_ShrinksAndReplays(t *testing.T) {
	t.Parallel()
	s := scenarioNamed(t, "replace_follower")
	bug := func(w *world.World, e plan.Fault) {
		paused := happened(w, func(e plan.Fault) bool { return e.Kind == fault.PauseAtCall && e.Site == "remove member" })
		if paused && e.Kind == fault.CrashAfter && e.Site == "add member" {
			w.Fail("T1", "planted")
		}
	}
	pick := func(kind plan.Kind, node int, site string) plan.Fault {
		all := SingleFaults(s)
		return all[slices.IndexFunc(all, func(e plan.Fault) bool { return e.Kind == kind && e.Node == node && e.Site == site })]
	}
	p := with(s, pick(fault.DaemonCrash, 4, "start etcd"), pick(fault.PauseAtCall, 1, "remove member"), pick(fault.CrashAfter, 4, "add member"))
	r := Run(world.Options{Plan: p, Planted: bug})
	if r.Violation == nil {
		t.Fatal("the planted bug is not found")
	}
	small := shrink(world.Options{Planted: bug}, r).Plan
	if len(small.Only) != 2 || len(small.Script) >= len(p.Script) || !slices.Contains(small.Script, "end follower") {
		t.Errorf("shrinks to %v and %q", small.Only, small.Script)
	}
	read, err := written(t, &small)
	if err != nil {
		t.Fatal(err)
	}
	a, b := Run(world.Options{Plan: &small, Planted: bug}), Run(world.Options{Plan: &read, Planted: bug})
	if a.Hash != b.Hash || b.Violation == nil {
		t.Errorf("the file is another run: %v", b.Violation)
	}
}

func TestCombinations_HaveOneNumberEach(t *testing.T) {
	t.Parallel()
	for _, pairs := range []bool{false, true} {
		c, err := NewCombinations([]string{"bootstrap", "reboot_all"}, pairs)
		if err != nil {
			t.Fatal(err)
		}
		seen := map[string]bool{}
		for i := range c.Len() {
			seen[string(c.Plan(i+1).JSON())] = true
		}
		if uint64(len(seen)) != c.Len() {
			t.Errorf("%d plans of %d combinations", len(seen), c.Len())
		}
	}
}
