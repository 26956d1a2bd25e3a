package sim

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/check"
	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// happened reports whether such a fault has happened.
func happened(w *world.World, is func(plan.Fault) bool) bool {
	return slices.ContainsFunc(w.Faults.(*fault.Injector).Happened, is)
}

// twoFaults is a planted bug: it needs an etcd that crashes, and a daemon that restarts later.
func twoFaults(w *world.World, e plan.Fault) {
	crashed := happened(w, func(e plan.Fault) bool { return e.Kind == fault.EtcdCrash })
	if crashed && e.Kind == fault.DaemonRestart {
		w.Fail("T1", "planted")
	}
}

// failing returns a short run with many faults, in which the planted bug shows.
func failing(t *testing.T, planted func(*world.World, plan.Fault)) result.Result {
	t.Helper()
	p := plan.Plan{
		Seed: 1, Nodes: 3, Claim: "route53", Loss: states.HaltOnTotalLoss, Chaos: plan.Span(5 * time.Minute),
		Rates: []plan.Rate{
			{Kind: fault.SlowAnswer, Chance: 0.02},
			{Kind: fault.EtcdLost, Chance: 0.02},
			{Kind: fault.AWSError, Chance: 0.1},
			{Kind: fault.EtcdCrash, Every: plan.Span(time.Minute)},
			{Kind: fault.DaemonRestart, Every: plan.Span(time.Minute)},
		},
	}
	r := Run(world.Options{Plan: &p, Planted: planted})
	if r.Violation == nil || len(r.Faults) < 10 {
		t.Fatalf("the run ends with %v after %d faults", r.Violation, len(r.Faults))
	}
	return r
}

func TestShrink_KeepsTheFaultsThatMatter(t *testing.T) {
	t.Parallel()
	r := failing(t, twoFaults)
	small := shrink(world.Options{Planted: twoFaults}, r)
	only := small.Plan.Only
	if len(only) != 2 || only[0].Kind != fault.EtcdCrash || only[1].Kind != fault.DaemonRestart {
		t.Errorf("%d faults shrink to %v", len(r.Faults), only)
	}
	if small.Violation == nil || small.Violation.Invariant != "T1" {
		t.Errorf("the small plan breaks %v", small.Violation)
	}
	again := Run(world.Options{Plan: &small.Plan, Planted: twoFaults})
	if again.Hash != small.Hash {
		t.Errorf("the small plan's runs differ: %x and %x", small.Hash, again.Hash)
	}
}

// A bug can depend on the state of the cluster, and on a fault of one call at one moment.
func TestShrink_KeepsWhatTheClusterNeeds(t *testing.T) {
	t.Parallel()
	bug := func(w *world.World, e plan.Fault) {
		if e.Kind == fault.AWSError && e.Site == "DescribeAutoScalingGroups" && w.Checks.(*check.Checker).Clusters() == 1 {
			w.Fail("T2", "planted")
		}
	}
	r := failing(t, bug)
	small := shrink(world.Options{Planted: bug}, r)
	if n := len(small.Plan.Only); n > len(r.Faults)/2 || small.Plan.Only[n-1].Site != "DescribeAutoScalingGroups" {
		t.Errorf("%d faults shrink to %v", len(r.Faults), small.Plan.Only)
	}
}

// TestRegressionPlans replays the smallest plans of fixed bugs. A plan that is excused checks nothing any more, unless it is about the time
// after that (L7): delete it.
func TestRegressionPlans(t *testing.T) {
	if testing.Short() {
		t.Skip("the plans take minutes")
	}
	t.Parallel()
	files, err := filepath.Glob("testdata/regress/*.json")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range files {
		t.Run(filepath.Base(path), func(t *testing.T) {
			t.Parallel()
			p, err := ReadPlan(path)
			if err != nil {
				t.Fatal(err)
			}
			r := Run(world.Options{Plan: &p})
			if r.Violation != nil {
				t.Fatalf("\n%v", r.Violation) // an invariant has a line of its own, as for seeds
			}
			if r.Excused != "" && !strings.HasPrefix(filepath.Base(path), "L7-") {
				t.Errorf("excused: %s", r.Excused)
			}
			for _, f := range missedFaults(&r) {
				t.Errorf("%v does not happen: aim it again, drop it, or replace the plan with a scenario", f)
			}
		})
	}
}

// missedFaults returns the faults that the plan of a run lists, and that have not happened.
func missedFaults(r *result.Result) (missed []plan.Fault) {
	left := slices.Clone(r.Faults)
	for _, listed := range r.Plan.Only {
		i := slices.IndexFunc(left, func(f plan.Fault) bool {
			if fault.StrikesCalls(f.Kind) { // such a fault gets the time of the struck call
				f.At, f.Nth = listed.At, listed.Nth
			}
			return f == listed
		})
		if i < 0 {
			missed = append(missed, listed)
		} else {
			left = slices.Delete(left, i, i+1)
		}
	}
	return missed
}

func TestMissedFaults_AreThoseWithoutATarget(t *testing.T) {
	t.Parallel()
	p := plan.Plan{Nodes: 1, Claim: "route53", Loss: states.HaltOnTotalLoss, Chaos: plan.Span(2 * time.Minute)}
	p.Only = []plan.Fault{
		{Kind: fault.EtcdCrash, At: plan.Span(time.Minute), Node: 1},
		{Kind: fault.DaemonCrash, Node: 1, Site: "start etcd", Command: 1},
		{Kind: fault.EtcdCrash, At: plan.Span(time.Minute), Node: 2},
		{Kind: fault.DaemonCrash, Node: 1, Site: "add member", Command: 1},
	}
	r := Run(world.Options{Plan: &p})
	if missed := missedFaults(&r); !slices.Equal(missed, p.Only[2:]) {
		t.Errorf("missed: %v", missed)
	}
}

// A large plan is slow, and a change of the daemon soon moves its faults away from the bug.
func TestRegressionPlans_AreMinimized(t *testing.T) {
	const most = 200
	files, err := filepath.Glob("testdata/regress/*.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("no plans in testdata/regress, error %v", err)
	}
	for _, path := range files {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(string(text), "\n"); n > most {
			t.Errorf("%s has %d lines, and the limit is %d: minimize it with the fix undone, "+
				"or write a golden case or a scenario instead", path, n, most)
		}
	}
}

func TestDropArchive_LeavesNoRestore(t *testing.T) {
	p := plan.Plan{}
	p.UseDefaultStack()
	if dropArchive(&p); p.Archive != 0 || p.Loss != states.HaltOnTotalLoss {
		t.Errorf("archive %v, after a total loss %v", p.Archive, p.Loss)
	}
}

func shrink(o world.Options, r result.Result) result.Result {
	return (&shrinker{options: o}).shrink(r)
}
