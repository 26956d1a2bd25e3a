package sim

import (
	"bytes"
	"cmp"
	"os"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/scenario"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// repetitions returns how often a test repeats its check: with -short, or without.
func repetitions(short, long uint64) uint64 {
	if testing.Short() {
		return short
	}
	return long
}

// TestSeedsHoldEveryInvariant runs the seeds from 1 to 20, or to SEEDS, on all cores. It starts no
// seed after a failure.
func TestSeedsHoldEveryInvariant(t *testing.T) {
	t.Parallel()
	last, err := strconv.ParseUint(cmp.Or(os.Getenv("SEEDS"), "20"), 10, 64)
	if err != nil {
		t.Fatalf("SEEDS: %v", err)
	}
	var taken atomic.Uint64
	var judgedAccess atomic.Bool
	var cores sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		cores.Go(func() {
			for seed := taken.Add(1); seed <= last && !t.Failed(); seed = taken.Add(1) {
				r := Run(world.Options{Seed: seed})
				if r.Violation != nil {
					t.Errorf("%s\n%v\nreplay: go run ./cmd/dev sim --seed %d", r.Plan, r.Violation, seed)
				}
				if r.Coverage.Goals[result.RemovalInGuarantees] > 0 {
					judgedAccess.Store(true)
				}
			}
		})
	}
	cores.Wait()
	if last >= 20 && !t.Failed() && !judgedAccess.Load() {
		t.Errorf("it never happened that %s", result.RemovalInGuarantees)
	}
}

func TestRun_JudgesAccessAfterARestore(t *testing.T) {
	t.Parallel()
	r := Run(world.Options{Plan: &scenarioNamed(t, "access_restored").Plan})
	if r.Violation != nil {
		t.Fatalf("\n%v", r.Violation)
	}
	for _, goal := range []result.Goal{result.DismissalRestored, result.GrantRestored} {
		if r.Coverage.Goals[goal] == 0 {
			t.Errorf("it never happened that %s", goal)
		}
	}
}

// A failure that cannot be replayed is worth nothing. A trace must not change the run.
func TestRun_IsTheSameEachTimeAndWithATrace(t *testing.T) {
	t.Parallel()
	for seed := range repetitions(1, 5) {
		entries := 0
		a := Run(world.Options{Seed: seed})
		b := Run(world.Options{Seed: seed, Trace: &bytes.Buffer{}, Watch: func(*result.Entry) { entries++ }})
		if a.Hash != b.Hash || a.Events != b.Events || entries == 0 {
			t.Fatalf("seed %d: two runs differ: %d events with hash %x, %d with %x", seed, a.Events, a.Hash, b.Events, b.Hash)
		}
	}
}

// Few seeds upgrade from 2.3 to 3.0 by themselves.
func TestRun_UpgradesFrom23(t *testing.T) {
	t.Parallel()
	seeds, upgraded := repetitions(3, 30), uint64(0)
	for seed := uint64(30); seed < 30+seeds; seed++ {
		p := fault.DrawIn(plan.Accidents, seed)
		p.Nodes = max(p.Nodes, 3)
		p.Old, p.Stack, p.Rekey = true, false, 0 // such clusters have no TLS
		p.External, p.Finish, p.Cancel = 0, 0, 0 // a migration needs etcd 3.5.10
		p.InPlace = seed%2 == 0
		p.Newer = p.Chaos / 2
		p.Quiet = plan.Span(5 * time.Minute)
		r := Run(world.Options{Plan: &p})
		if r.Violation != nil {
			t.Errorf("%s: %v", p, r.Violation)
		}
		if r.Coverage.Goals[result.UpgradedAll] > 0 {
			upgraded++
		}
	}
	if upgraded < seeds/3 {
		t.Errorf("%d clusters were upgraded to 3.0", upgraded)
	}
}

func TestRun_SpansTwoRegions(t *testing.T) {
	t.Parallel()
	revoked := uint64(0)
	for seed := range repetitions(2, 20) {
		p := fault.DrawIn(plan.Accidents, seed)
		p.Nodes = max(p.Nodes, 3)
		p.Regions, p.Rekey = 2, 0
		r := Run(world.Options{Plan: &p})
		if r.Violation != nil {
			t.Errorf("seed %d: %v", seed, r.Violation)
		}
		revoked += r.Coverage.Goals[result.PeerRevoked]
	}
	if revoked == 0 {
		t.Error("no rule of a security group was revoked")
	}
}

// The checks of the archive compare it with the history of the cluster. This shows that there is something to compare.
func TestRun_ArchivesTheCluster(t *testing.T) {
	t.Parallel()
	continued := uint64(0)
	for seed := range repetitions(2, 15) {
		p := fault.DrawIn(plan.Accidents, seed)
		p.Archive = plan.Span(15 * time.Second)
		r := Run(world.Options{Plan: &p})
		if r.Violation != nil {
			t.Errorf("seed %d: %v", seed, r.Violation)
		}
		continued += r.Coverage.Goals[result.ArchiveContinued]
	}
	if continued == 0 {
		t.Error("no daemon continued the archive of another one")
	}
}

// Few seeds compact the history while nothing archives it. The scenario does.
func TestRun_NoticesAGapInTheArchive(t *testing.T) {
	t.Parallel()
	all, err := scenario.All()
	i := slices.IndexFunc(all, func(s scenario.Scenario) bool { return s.Name == "archive_gap" })
	if err != nil || i < 0 {
		t.Fatalf("no scenario archive_gap: %v", err)
	}
	if r := Run(world.Options{Plan: &all[i].Plan}); r.Violation != nil || r.Coverage.Goals[result.ArchiveGap] == 0 {
		t.Errorf("%v; the archive had %d gaps", r.Violation, r.Coverage.Goals[result.ArchiveGap])
	}
}

// Few seeds lose a whole cluster that is archived.
func TestRun_RestoresTheCluster(t *testing.T) {
	t.Parallel()
	seeds := repetitions(10, 20) // the planted bugs M78 and M82 need them
	restored := uint64(0)
	for seed := range seeds {
		p := fault.Alone(seed, []plan.Kind{fault.AllEnd, fault.ToZero}[seed%2])
		p.Archive = plan.Span(15 * time.Second)
		p.Loss = states.RestoreOnTotalLoss
		p.Claim = []string{"route53", "s3"}[seed/2%2]
		r := Run(world.Options{Plan: &p})
		if r.Violation != nil {
			t.Fatalf("%s\n%v", p, r.Violation)
		}
		restored += r.Coverage.Goals[result.RestoredAfterLoss]
	}
	if restored < seeds/2 {
		t.Errorf("%d clusters were restored", restored)
	}
}

// Among all faults, few seeds cut most voters off from AWS and let an operator run recover outside.
func TestSeedsOfPartitionsHaveOneCluster(t *testing.T) {
	t.Parallel()
	for seed := uint64(1); seed <= 25; seed++ {
		p := fault.Alone(seed, fault.ZoneIsolated)
		p.Nodes, p.Hook, p.Chaos, p.Quiet = 3, true, plan.Span(20*time.Minute), plan.Span(time.Minute)
		p.Rates[0].Every = plan.Span(5 * time.Minute)
		if r := Run(world.Options{Plan: &p}); r.Violation != nil {
			t.Fatalf("%s\n%v", p, r.Violation)
		}
	}
}

// converge runs a group without other faults than those of its plan until it is whole, and returns the member list and the leader.
func converge(t *testing.T, p plan.Plan, chaos time.Duration) (members []string, leader string) {
	t.Helper()
	p.Loss = states.HaltOnTotalLoss
	p.Quiet = plan.Span(10 * time.Minute)
	w, faults, checks := newWorld(p, world.Options{})
	w.Launch()
	w.Run(chaos)
	faults.Stop()
	if _, excused := checks.Converge(); w.Result.Violation != nil || excused != "" {
		t.Fatalf("%v %s", w.Result.Violation, excused)
	}
	if n := checks.Clusters(); n != 1 {
		t.Errorf("%s: %d clusters served", p, n)
	}
	c := w.Served()
	for _, m := range c.Members() {
		members = append(members, m.Name)
		if m.ID == c.Leader() {
			leader = m.Name
		}
	}
	return members, leader
}

func TestGroups_OfEverySizeFormOneCluster(t *testing.T) {
	t.Parallel()
	for _, claim := range []string{"route53", "s3"} {
		for _, nodes := range []int{1, 2, 3, 4, 5, 7} {
			members, leader := converge(t, plan.Plan{Seed: 1, Nodes: nodes, Claim: claim}, 0)
			if len(members) != nodes || leader == "" {
				t.Errorf("claim in %s, %d nodes: members %v, leader %q", claim, nodes, members, leader)
			}
		}
	}
}

// Daemons that start up to ten minutes apart wait for each other, or join. They never form a second cluster.
func TestGroups_WithLateDaemonsFormOneCluster(t *testing.T) {
	t.Parallel()
	for seed := range repetitions(2, 20) {
		late := []plan.Rate{{Kind: fault.LateLaunch, Chance: 1, Most: plan.Span(10 * time.Minute)}}
		converge(t, plan.Plan{Seed: seed, Nodes: 5, Claim: "route53", Rates: late}, 15*time.Minute)
	}
}

func BenchmarkSeeds(b *testing.B) {
	var events uint64
	for seed := uint64(1); b.Loop(); seed++ {
		events += Run(world.Options{Seed: seed}).Events
	}
	b.ReportMetric(float64(events)/b.Elapsed().Seconds(), "events/s")
}
