package status

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim"
	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/scenario"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

var (
	firstSeed = flag.Uint64("from", 1, "the first seed whose verdicts are checked")
	seeds     = flag.Uint64("seeds", 0, "the number of seeds whose verdicts are checked; 0 for a few")
)

// A verdict may be wrong for as long as a daemon needs to notice a change, while its requests fail.
const (
	lookEvery = 5 * time.Second
	lasting   = 45 * time.Second
)

// oneAtATime lets a survey use the fake etcd, which has no locks.
type oneAtATime struct {
	sync.Mutex
	etcd effects.HealthAPI
}

func (o *oneAtATime) Status(ctx context.Context, endpoint string) (effects.EtcdStatus, error) {
	o.Lock()
	defer o.Unlock()
	return o.etcd.Status(ctx, endpoint)
}

func (o *oneAtATime) Keys(ctx context.Context, endpoints []string, prefix string) ([]effects.EtcdKey, error) {
	o.Lock()
	defer o.Unlock()
	return o.etcd.Keys(ctx, endpoints, prefix)
}

// screen is the status of one run of a daemon.
type screen struct {
	facts    *states.Observation
	decision *states.Decision
	board    *Board        // for its heartbeat
	looked   time.Duration // for how long
	wrong    time.Duration // for how long
}

// survey is the command status on an instance, whose daemon listens on loopback.
func (s *screen) survey(ctx context.Context, n *world.Node) *Survey {
	faults := n.World.Etcd.Fault // the run must stay the one of its seed
	n.World.Etcd.Fault = nil
	defer func() { n.World.Etcd.Fault = faults }()
	b := &Board{Now: func() time.Time { return s.facts.Now }, Rules: states.Config{ClientPort: 2379, PeerPort: 2380}}
	v := &Survey{Here: b.Status(&Snapshot{Facts: *s.facts, Decision: *s.decision, Started: s.facts.Now.Add(-s.looked), Ended: s.facts.Now})}
	v.Here.DNS.Drift = Fact{} // it needs the daemon's settings, and would hide a calm verdict
	v.merge()
	(&Surveyor{Etcd: &oneAtATime{etcd: n.Etcd.Etcd()}, Limit: time.Minute}).askServers(ctx, v.Members, v.At)
	v.judge()
	return v
}

// contradicts reports whether a survey is wrong for the clients of the simulated cluster.
func contradicts(v *Survey, w *world.World) bool {
	if slices.ContainsFunc(w.Nodes, func(n *world.Node) bool { return n.Serves() && !n.Etcd.IsOnLoopback() }) {
		return v.Verdict.Title == "Quorum lost" || strings.Contains(v.Verdict.Cause+strings.Join(v.Problems, "\n"), "etcd-appliance recover")
	}
	return w.Served() != nil && (v.Verdict.Grade == Good || v.Verdict.Grade == Busy)
}

// advised is among the titles if a verdict has told the operator to act.
const advised = "advised"

// watchVerdicts runs a plan, and returns the titles that status has shown, and the alarms that have fired.
func watchVerdicts(t *testing.T, p plan.Plan) (titles, fired map[string]bool) {
	titles, screens := map[string]bool{}, map[*world.Node]*screen{}
	alarms := &pager{minutes: map[int][]Vitals{}, fired: map[string]bool{}}
	look := func(n *world.Node) {
		agent, s := n.Daemon.Agent, screens[n]
		switch {
		case agent == nil || n.Daemon.Paused: // status gets no response
		case agent.Turned == nil:
			s := &screen{board: NewBoard("", n.Daemon.Rules)}
			s.board.Now = func() time.Time { return s.facts.Now }
			screens[n], agent.Turned = s, func(o *states.Observation, d *states.Decision) { s.facts, s.decision = o, d }
		case s.facts != nil:
			if s.board.Turned(s.facts, s.decision); s.looked%HeartbeatEvery == 0 {
				alarms.send(n.World.Now, s.board.Vitals(s.board.Latest()))
			}
			s.looked += lookEvery
			v := s.survey(t.Context(), n)
			titles[v.Verdict.Title] = true
			if v.Verdict.Remedy != nil || strings.Contains(v.Verdict.Cause, "terminate it") {
				titles[advised] = true
			}
			if s.wrong += lookEvery; !contradicts(v, n.World) {
				s.wrong = 0
			}
			if s.wrong > lasting {
				n.World.Fail("verdict", "%s has shown for %s: %s. %s %q", n, lasting, v.Verdict.Title, v.Verdict.Cause, v.Problems)
			}
		}
	}
	var watch func(w *world.World)
	watch = func(w *world.World) {
		for _, n := range w.Nodes {
			look(n)
		}
		alarms.look(w)
		w.At(lookEvery, func() { watch(w) })
	}
	if r := sim.Run(world.Options{Plan: &p, Launched: watch}); r.Violation != nil {
		t.Error(r.Violation)
	}
	return titles, alarms.fired
}

func TestSimulated_VerdictsOfScenarios(t *testing.T) {
	shows := map[string]string{"partition": "Cluster unreachable", "recover": "Quorum lost", "refresh": "Adding a member"}
	fires := map[string]string{"archive_stalls": "archive-stale", "launches_fail": "standing-report", "recover": "no-quorum"}
	all, err := scenario.All()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range all {
		if testing.Short() && shows[s.Name] == "" {
			continue
		}
		t.Run(s.Name, func(t *testing.T) {
			t.Parallel()
			titles, fired := watchVerdicts(t, s.Plan)
			if want := shows[s.Name]; want != "" && !titles[want] {
				t.Errorf("no %q among %v", want, titles)
			}
			if want := fires[s.Name]; want != "" && !fired[want] {
				t.Errorf("%s has not fired, only %v", want, fired)
			}
			if slices.Contains(plannedChanges, s.Name) && (len(fired) > 0 || titles[advised]) {
				t.Errorf("a planned change has fired the alarms %v, or shown advice: %v", fired, titles)
			}
		})
	}
}

func TestSimulated_VerdictsOfSeeds(t *testing.T) {
	few := uint64(10)
	if testing.Short() {
		few = 1
	}
	for seed := *firstSeed; seed < *firstSeed+cmp.Or(*seeds, few); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			watchVerdicts(t, fault.Draw(seed))
		})
	}
}
