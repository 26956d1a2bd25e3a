package status

import (
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestReady_GivesTheReasonIfNot(t *testing.T) {
	for what, c := range map[string]struct {
		change func(*states.Observation)
		why    string // empty: it is ready
	}{
		"healthy":                {func(*states.Observation) {}, ""},
		"etcd not checked yet":   {func(o *states.Observation) { o.Process.Running = states.Unknown }, "not known yet"},
		"etcd has ended":         {func(o *states.Observation) { o.Process.Running, o.Process.Detail = states.No, "killed" }, "is not running: killed"},
		"etcd does not answer":   {func(o *states.Observation) { o.Cluster.Local = states.Local{Answers: states.No} }, "does not respond"},
		"a learner":              {func(o *states.Observation) { o.Cluster.Local.Learner = true }, "learner"},
		"no leader":              {func(o *states.Observation) { o.Cluster.Local.Leader = 0 }, "no leader"},
		"an alarm":               {func(o *states.Observation) { o.Cluster.Local.Alarm = "NOSPACE" }, "NOSPACE"},
		"no quorum":              {func(o *states.Observation) { o.Cluster.Known = states.No }, "cannot reach a quorum"},
		"the last answer is old": {func(o *states.Observation) { o.Cluster.At = noon.Add(-time.Minute) }, "for 1m0s"},
		"one read was slow, and another member answered it": {func(o *states.Observation) { o.Cluster.By = 0xa3 }, ""},
		"the v2 API does not say which member answered": {func(o *states.Observation) {
			o.Cluster.By, o.Cluster.Local.Version = 0, states.Version{Major: 2, Minor: 3, Patch: 8}
		}, ""},
	} {
		o := leading()
		c.change(o)
		ready, why := (&Snapshot{Facts: *o, Ended: noon}).Ready(noon)
		if ready != (c.why == "") || !strings.Contains(why, c.why) {
			t.Errorf("%s: ready %t, %q; want %q", what, ready, why, c.why)
		}
	}
}

func TestAlive_FailsWhenTheLoopStalls(t *testing.T) {
	var none *Snapshot
	if alive, _ := none.Alive(noon); alive {
		t.Error("alive before its first turn")
	}
	s := &Snapshot{Ended: noon}
	if alive, why := s.Alive(noon.Add(10 * time.Second)); !alive {
		t.Error(why)
	}
	if alive, why := s.Alive(noon.Add(20 * time.Second)); alive || why != "the daemon is stalled: it has made no progress for 20s" {
		t.Errorf("alive %t, %q", alive, why)
	}
}

// Readers keep a published snapshot while the loop continues.
func TestSnapshot_StaysUnchangedInLaterTurns(t *testing.T) {
	b := newBoard()
	o := leading()
	b.turn(o, wonLeadership)
	before := b.Latest()
	for range 2 * kept {
		b.turn(o, follows)
	}
	if len(before.Decisions) != 1 || before.Decisions[0].Why != wonLeadership.Why {
		t.Errorf("the decisions of the snapshot have changed: %v", before.Decisions)
	}
	if now := b.Latest().Decisions; len(now) != kept || now[0].Why != follows.Why {
		t.Errorf("%d decisions are kept, the newest %v", len(now), now[0])
	}
}

func TestBoard_KeepsTimesOfStateAndHealthBetweenTurns(t *testing.T) {
	b := newBoard()
	at := noon
	b.Now = func() time.Time { return at }
	step := func(d *states.Decision, change func(*states.Observation)) *Snapshot {
		at = at.Add(time.Minute)
		o := leading()
		o.Now, o.Cluster.At = at, at
		change(o)
		b.Turned(o, d)
		return b.Latest()
	}
	well := func(*states.Observation) {}
	ill := func(o *states.Observation) { o.Process.Running = states.No }
	if s := step(follows, ill); !s.Healthy.IsZero() || s.Unhealthy(false, at.Add(time.Second)) != time.Second {
		t.Error("a member that was never healthy has a time of health")
	}
	first := step(wonLeadership, well)
	if first.Entered != at || first.Healthy != at || first.Unhealthy(true, at) != 0 {
		t.Errorf("%+v", first)
	}
	s := step(follows, ill)
	if s.Entered != first.Entered || s.Healthy != first.Healthy || s.Unhealthy(false, at) != time.Minute || s.Started != noon.Add(time.Minute) {
		t.Errorf("entered %s, healthy %s, started %s", s.Entered, s.Healthy, s.Started)
	}
}

func TestEdgesOf_ReturnsEachEdgeOfADecision(t *testing.T) {
	got := wonLeadership.Edges()
	want := []states.Edge{{From: states.Discovering, On: states.FoundData, To: states.Running}, {From: states.Running, On: states.WonLeadership, To: states.LeadingHousekeeping}}
	if len(got) != 2 || got[0] != want[0] || got[1] != want[1] {
		t.Errorf("%v, want %v", got, want)
	}
}

// The loop pays only for the copy of its facts. Requests compute the rest.
func TestTurned_AllocatesLittle(t *testing.T) {
	b, o := newBoard(), leading()
	if n := testing.AllocsPerRun(100, func() { b.Turned(o, follows) }); n > 3 {
		t.Errorf("a turn allocates %v times", n)
	}
}
