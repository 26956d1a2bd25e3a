package world

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/agent"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/ledger"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Operator calls AWS for everything that is not a daemon: people, Auto Scaling, faults. Its calls never fail.
const Operator = "operator"

// MaxStale is the age of the oldest state that a describe call answers with. AWS documents no limit; it advises to wait for minutes.
const MaxStale = 50 * time.Second

// ShutdownDelay is how long an instance takes to stop.
const ShutdownDelay = 10 * time.Second

// GroupName is the auto-scaling group of the first region.
const GroupName = "releaseetcd"

const (
	zoneName = "elephant.example.org."
	bucket   = "claims"
	peerPort = 2380
)

// Options say what to run.
type Options struct {
	Seed  uint64
	Plan  *plan.Plan          // nil: drawn from the seed
	Trace io.Writer           // gets the trace as text; nil: no trace
	Watch func(*result.Entry) // gets each entry of the trace; nil: no trace

	Launched func(*World)             // called before the first event, for a test that watches the run; may be nil
	Planted  func(*World, plan.Fault) // a bug that a test plants: called after every fault
}

// World is one run.
type World struct {
	Plan   plan.Plan
	Now    time.Duration // since the start of the run
	Cloud  *awsfake.Cloud
	Etcd   *etcdfake.World
	ZoneID string
	Nodes  []*Node // that have booted, in this order
	Trace  *Trace

	// External are the machines of the cluster that the group joins, if the plan has one.
	External []*etcdfake.Node

	// Encryption is that which an operator has ordered for the running cluster.
	Encryption states.Encryption
	// Trust is the authority keys that an operator has ordered, and Next what he will order after that.
	Trust states.Trust
	Next  []states.Trust

	Faults    Faults
	Checks    Checks
	Acting    *Daemon // the daemon that runs at this moment
	Pausable  bool    // daemons can be paused at any call
	Outage    bool    // no AWS call succeeds
	Unsigned  bool    // KMS signs no certificates
	Repeating bool    // the checks repeat a command; no fault strikes it

	Network Network
	History History
	Ledger  ledger.Ledger // of the client
	Result  result.Result // so far

	Reasons    map[string]bool // every reason and report of a daemon; nil: not recorded
	AfterEvent func()          // nil: nothing

	restoreFrom string // as an operator has set --restore-from
	tagged      bool   // an operator has set tags of the group
	moves       bool   // there is a second group, see LaunchNextGroup
	queue       queue
	lasting     []*lasting
	launched    []*Node          // in order of launch, booted or not
	byID        map[string]*Node // that have booted
	client      *plan.Random
	idle        []*coroutine
	errands     []*Errand
	Typed       int // commands that an operator is about to run

	// Harm is what is wrong with the settings of daemons that start now. Only scenarios set it.
	Harm string
}

// History is what happened that the checks cannot see in AWS or etcd.
type History struct {
	Access          Access
	Restored        map[uint64]Restored      // by the ID of the cluster that has the data
	Replaced        map[uint64]bool          // the clusters that were replaced while they had members, by an operator or a daemon
	Confirmed       map[uint64]bool          // those of them for which an operator has confirmed that
	Plans           map[string]*Errand       // the commands that may have changed the claim, by the token of their plan
	Approvals       map[string]bool          // by the token of a claim that has asked for one: whether an operator has given it
	StartedOver     ledger.Write             // the next write when an operator last started over; 0: none has
	Operated        bool                     // an operator has run a command
	Committed       bool                     // an operator has committed to a migration, and has not canceled it since
	Finished        bool                     // migrate finish has removed the last old member
	Archived        []string                 // the objects with events and snapshots, the oldest first
	Damaged         map[string]time.Duration // when a fault has damaged one of them
	ArchiveHindered time.Duration            // until when something hindered the writers of the archive: a slow or failed request, or a large database
	Tampered        string                   // type and name of the DNS record that was changed last
	IsTampered      bool                     // a fault of the tier of tampering has happened
	Failures        []plan.Fault             // in the tier of the guarantees, the oldest first
	IsSettled       bool                     // there, the cluster has been whole since the last of them
	LocksDeleted    int                      // how often the join lock was deleted
	Removals        map[string]time.Duration // when the removal of a voter was requested, by its address
}

// Faults strike the world. It asks them wherever one can.
type Faults interface {
	Boot(n *Node) time.Duration                            // how long after its instance a daemon starts
	Answer(d *Daemon, timeout time.Duration) time.Duration // how long an answer takes
	AWSCall(c awsfake.Call) awsfake.Fault                  // what happens to a call to AWS
	Answered(c awsfake.Call)                               // right after a call to AWS took effect
	EtcdCall(c etcdfake.Call) etcdfake.Fault               // what happens to a call to etcd
	Command(d *Daemon, name string) (after func())         // right before a command takes effect; after is called right after it

	// Execute is Command for a local command of the rules, unless a port has its point of injection.
	Execute(d *Daemon, c states.Command) (after func())
}

// Checks look at the world from outside, never at what a daemon believes.
type Checks interface {
	Started(d *Daemon, o *effects.Options)                                        // before a daemon starts: they replace its ports by checked ones
	Ended(d *Daemon)                                                              // a daemon crashed or was killed
	Executor(d *Daemon) agent.Executor                                            // carries out the commands of a daemon
	Work(d *Daemon, work func(context.Context) (deliver func())) (deliver func()) // runs a question, or commands that take time
	Answered(c awsfake.Call, err error)                                           // after every call to AWS
	Event()                                                                       // after every event
}

// epoch is the time at which every run begins.
var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// New returns a world without Faults and Checks: the caller sets them before it launches.
func New(p plan.Plan, o Options, maxStale time.Duration) *World {
	w := &World{
		Plan:    p,
		History: History{Removals: map[string]time.Duration{}, Restored: map[uint64]Restored{}, Replaced: map[uint64]bool{}, Confirmed: map[uint64]bool{}, Plans: map[string]*Errand{}, Approvals: map[string]bool{}, Damaged: map[string]time.Duration{}},
		Result: result.Result{
			Plan:     p,
			Coverage: result.Coverage{Edges: map[result.Edge]*result.EdgeSeen{}, Faults: result.Counts{}},
			Hash:     14695981039346656037, // the offset basis of FNV-1a
		},
		byID:   map[string]*Node{},
		client: plan.NewRandom(p.Seed, "client"),
	}
	w.Network.world = w
	w.Trace = newTrace(w, o)
	elections := plan.NewRandom(p.Seed, "elections").State
	w.Etcd = etcdfake.New(etcdfake.Options{
		StoresUsers: w.followsAccess(),

		Now:   w.Time,
		Fault: func(c etcdfake.Call) etcdfake.Fault { return w.Faults.EtcdCall(c) },
		Election: func(cluster, term uint64) time.Duration { // from its own random numbers, so that one more election does not change the next
			s := plan.Random{State: elections ^ cluster ^ term<<32}
			return s.Between(time.Second, 1700*time.Millisecond)
		},
	})
	w.Cloud = awsfake.New(awsfake.Options{
		Now:              w.Time,
		Seed:             p.Seed,
		Operator:         Operator,
		Answers:          p.Answers,
		LaunchDelay:      5 * time.Second,
		ShutdownDelay:    ShutdownDelay,
		HealthCheckDelay: 20 * time.Second,
		ReconcileDelay:   time.Second,
		DrainDelay:       time.Duration(p.Drain),
		MaxStale:         maxStale,
		Fault:            func(c awsfake.Call) awsfake.Fault { return w.Faults.AWSCall(c) },

		ScaleInAwaitsLaunch: p.ScaleInWaits,

		Log: func(c awsfake.Call, err error) {
			if strings.HasSuffix(c.Action, "SecurityGroupIngress") {
				w.Network.applyRules()
			}
			if w.Acting != nil && !w.Repeating && c.Service != "imds" {
				w.Acting.awsCalls++
			}
			w.Checks.Answered(c, err)
			w.Faults.Answered(c)
		},
		OnRunning:   w.instanceRuns,
		OnTerminate: w.instanceStops,
	})
	return w
}

// Time is the time of day in the world.
func (w *World) Time() time.Time { return epoch.Add(w.Now) }

// Run runs events until the time, or until an invariant is violated.
func (w *World) Run(until time.Duration) {
	for w.Result.Violation == nil && w.RunNext(until) {
	}
}

// RunNext runs the next event. If there is none until the time, it only moves the clock there, and returns false.
func (w *World) RunNext(until time.Duration) bool {
	next, due := w.nextEvent()
	if !due || next > until {
		w.Now = max(w.Now, until)
		return false
	}
	w.Now = max(w.Now, next)
	w.Result.Events++
	w.Cloud.Advance()
	w.Etcd.Advance()
	if w.queue.due(w.Now) {
		w.queue.pop().do()
	}
	w.Checks.Event()
	if w.AfterEvent != nil {
		w.AfterEvent()
	}
	return true
}

// nextEvent is the time of the earliest event of the queue, AWS and etcd.
func (w *World) nextEvent() (next time.Duration, due bool) {
	if len(w.queue.heap) > 0 {
		next, due = w.queue.heap[0].at, true
	}
	if t, ok := w.Cloud.NextEvent(); ok {
		if d := t.Sub(epoch); !due || d < next {
			next, due = d, true
		}
	}
	if t, ok := w.Etcd.NextEvent(); ok {
		if d := t.Sub(epoch); !due || d < next {
			next, due = d, true
		}
	}
	return next, due
}

// Note adds an occurrence to the hash of the run.
func (w *World) Note(what string) {
	h := w.Result.Hash ^ uint64(w.Now)
	for i := range len(what) {
		h = (h ^ uint64(what[i])) * 1099511628211
	}
	w.Result.Hash = h
}

// Fail records the violation of an invariant, which ends the run. The first one counts.
func (w *World) Fail(invariant, format string, args ...any) {
	if w.Result.Violation == nil {
		w.Result.Violation = &result.Violation{At: w.Now, Invariant: invariant, Detail: fmt.Sprintf(format, args...)}
	}
}

// Reached counts a goal.
func (w *World) Reached(g result.Goal) { w.Result.Coverage.Goals[g]++ }

// crossed counts an edge of the state machine that a daemon took, and under which faults.
func (w *World) crossed(n *Node, e result.Edge) {
	seen := w.Result.Coverage.Edges[e]
	if seen == nil {
		seen = &result.EdgeSeen{Under: result.Counts{}}
		w.Result.Coverage.Edges[e] = seen
	}
	seen.Taken++
	for k, at := range n.Struck { // in any order: sums of integers
		if at > 0 && w.Now-at <= result.Recently {
			seen.Under[k]++
		}
	}
}
