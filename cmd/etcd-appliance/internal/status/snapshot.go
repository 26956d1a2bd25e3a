// Package status shows what a daemon knows and does: to health checks, Prometheus, operators and other programs.
//
// The control loop must never wait for a reader. So it only stores an immutable [Snapshot] in an atomic pointer after each turn. Each request reads
// that snapshot, and computes its response from it on its own goroutine.
package status

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/trend"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// kept is the number of decisions that a snapshot has.
const kept = 20

// Snapshot is what the control loop knew at the end of one turn. It never changes afterwards.
type Snapshot struct {
	Facts     states.Observation
	Decision  states.Decision
	Busy      []states.Command // commands that are running
	Started   time.Time        // when the daemon started its first turn
	Entered   time.Time        // when it entered its state
	Ended     time.Time        // when the turn ended
	Healthy   time.Time        // when its member was last ready; zero: not since the daemon started
	alarmed   time.Time        // when its member last had an alarm
	grown     time.Time        // when it last saw the cluster gain a voter
	Decisions []LoggedDecision // the last ones that differed from the one before, the newest first
	Events    []events.Event   // the last ones, the oldest first
}

// LoggedDecision is a decision that differs from the one before.
type LoggedDecision struct {
	// When the daemon made the decision.
	At time.Time `json:"at"`
	// The daemon's state before it.
	From states.State `json:"from"`
	// The daemon's state after it.
	To states.State `json:"to"`
	// The state transitions in between.
	Events []string `json:"events,omitempty"`
	// The reason for each transition.
	Because []string `json:"because,omitempty"`
	// The reason for the new state.
	Why string `json:"why"`
	// The actions that the daemon decided to run.
	Commands []string `json:"commands,omitempty"`
	// The reports at that time, each as `code: text`.
	Reports []states.Report `json:"reports,omitempty"`
	Edges   []states.Edge   `json:"-"`
}

// Board holds the latest snapshot: the control loop writes it, and all others read it.
type Board struct {
	Behaviour Behaviour // of this instance's server

	// Version of the daemon.
	Version string
	// Rules are the settings for the daemon's decisions.
	Rules states.Config
	// Zone is the name or ID of the configured hosted zone. A follower does not read it, but knows the name of its cluster from this.
	Zone string
	// Regions lists the regions of a cluster that spans several.
	Regions []string
	// Now is the clock, by default time.Now.
	Now func() time.Time
	// Others checks the other members for the page. Port is the port of their daemons, the same as that of this one. If Others is nil, the page shows
	// only what this daemon knows.
	Others *Surveyor
	Port   string
	// Busy lists the commands that are running. The control loop calls it. It can be nil.
	Busy func() []states.Command
	// Recorder derives the events. StoredEvents returns the latest ones of the whole cluster, and can be nil.
	Recorder     events.Recorder
	StoredEvents func() []events.Event
	// StoredStatuses is for [Surveyor.Sent], and can be nil.
	StoredStatuses func(context.Context) []Status
	// RecordSample stores the data of the plots, and StoredMinutes returns it. Both are nil without CloudWatch.
	RecordSample  func(cluster string, s trend.Sample)
	StoredMinutes func() []trend.Minute

	latest       atomic.Pointer[Snapshot]
	certificates atomic.Pointer[[]Certificate]
	issued       atomic.Pointer[[]issued.Certificate]
	unreachable  atomic.Pointer[[]string]
	decisions    []LoggedDecision // only for the loop; replaced and never changed, because snapshots share it
	survey       surveyCache
}

// NewBoard returns a board without a snapshot.
func NewBoard(version string, rules states.Config) *Board {
	return &Board{Version: version, Rules: rules, Now: time.Now, Recorder: events.Recorder{Version: version}}
}

// Latest returns the snapshot of the last turn. It is nil before the first.
func (b *Board) Latest() *Snapshot { return b.latest.Load() }

// Decided records a decision that differs from the one before. The loop calls it before Turned.
func (b *Board) Decided(at time.Time, d *states.Decision) {
	logged := LoggedDecision{At: at, From: d.From, To: d.To, Because: d.Because, Why: d.Why, Reports: d.Reports, Edges: d.Edges()}
	for _, e := range d.Path {
		logged.Events = append(logged.Events, string(e))
	}
	for _, c := range d.Commands {
		logged.Commands = append(logged.Commands, c.String())
	}
	rest := b.decisions[:min(len(b.decisions), kept-1)]
	b.decisions = append([]LoggedDecision{logged}, rest...)
}

// Turned publishes the snapshot of a turn. The loop calls it after each turn.
func (b *Board) Turned(facts *states.Observation, d *states.Decision) {
	now := b.Now()
	s := &Snapshot{Facts: *facts, Decision: *d, Started: facts.Now, Entered: facts.Now, Ended: now, Decisions: b.decisions}
	s.Events = b.Recorder.Turned(facts, d)
	if b.Busy != nil {
		s.Busy = b.Busy()
	}
	if last := b.latest.Load(); last != nil {
		s.Started, s.Healthy, s.alarmed, s.grown = last.Started, last.Healthy, last.alarmed, last.grown
		if hasGrown(&last.Facts.Cluster, &facts.Cluster) {
			s.grown = now
		}
		if len(d.Path) == 0 {
			s.Entered = last.Entered
		}
	}
	if ready, _ := s.Ready(now); ready {
		s.Healthy = now
	}
	if facts.Local().Alarm != "" {
		s.alarmed = now
	}
	b.latest.Store(s)
}
