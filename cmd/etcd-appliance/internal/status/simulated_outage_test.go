package status

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/monitoring"
	"github.com/etcd-appliance/etcd-appliance/sim"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// failsAt is when the first members of a [failure] fail. The script has them whole by then.
const failsAt = 2 * time.Minute

// failure is a run of the default stack in which some members fail their status checks for good,
// and no daemon replaces the cluster.
type failure struct {
	members int  // the first ones that were launched
	areDead bool // otherwise they are cut off from AWS, and the script says from what else
	script  []string

	sent   map[string]Status // to CloudWatch
	alarms pager
	events []events.Event
}

func (f *failure) hasFailed(n *world.Node) bool {
	return n.Number <= f.members && n.World.Now >= failsAt
}

// listen sends what the daemon's shipper would.
func (f *failure) listen(n *world.Node) {
	b := NewBoard("", n.Daemon.Rules)
	b.Recorder.Emit = func(e events.Event) { f.events = append(f.events, e) }
	var last Summary
	n.Daemon.Agent.Turned = func(o *states.Observation, d *states.Decision) {
		b.Now = func() time.Time { return o.Now }
		b.Turned(o, d)
		summary := b.Summary(b.Latest())
		if !f.hasFailed(n) && (summary != last || o.Now.Sub(f.sent[n.ID].At) >= HeartbeatEvery) {
			last = summary
			f.sent[n.ID] = b.Status(b.Latest())
			f.alarms.send(n.World.Now, b.Vitals(b.Latest()))
		}
	}
}

// fromLaptop is the command status without a route to the instances.
func (f *failure) fromLaptop(w *world.World) *Survey {
	cloud := &Cloud{Group: Group{Known: Fact{states.Yes}, At: new(w.Time()), Desired: w.Desired()}}
	for _, in := range w.Instances() {
		if in.State != awsfake.Running {
			continue
		}
		one := Instance{ID: in.ID, Address: in.PrivateIP, State: EC2State{states.InstanceRunning}, InGroup: true, Launched: &in.LaunchedAt}
		switch {
		case strings.HasPrefix(in.Lifecycle, "Pending"):
			one.Phase = Launching
		case strings.HasPrefix(in.Lifecycle, "Terminat"):
			one.InGroup, one.Phase = false, Terminating
		}
		if in.Health == "Unhealthy" {
			cloud.Marked = append(cloud.Marked, in.ID)
		}
		cloud.Group.Instances = append(cloud.Group.Instances, one)
	}
	return Remote(slices.Collect(maps.Values(f.sent)), cloud, w.Time())
}

// run calls look every second after the failure, with the time since then.
func (f *failure) run(t *testing.T, look func(w *world.World, since time.Duration)) {
	t.Helper()
	p := plan.Plan{Seed: 1, Nodes: 3, Only: []plan.Fault{}, Script: append([]string{"wait whole"}, f.script...)}
	p.UseDefaultStack()
	p.Loss = states.HaltOnTotalLoss
	f.sent = map[string]Status{}
	f.alarms.minutes = map[int][]Vitals{}
	var watch func(w *world.World)
	watch = func(w *world.World) {
		for _, n := range w.Nodes {
			if a := n.Daemon.Agent; a != nil && a.Turned == nil {
				f.listen(n)
			}
			if f.hasFailed(n) && f.areDead && n.On { // also after a reboot
				n.Hang()
			}
			if f.hasFailed(n) && w.Now == failsAt {
				w.Cloud.FailHealthCheck(n.ID, 24*time.Hour)
			}
		}
		if w.Now > failsAt && !t.Failed() {
			look(w, w.Now-failsAt)
		}
		w.At(time.Second, func() { watch(w) })
	}
	if r := sim.Run(world.Options{Plan: &p, Launched: watch}); r.Violation != nil {
		t.Error(r.Violation)
	}
}

// The run outlasts the launching hook, so the first replacements are replaced too.
func TestSimulated_DeadHostsKeepTheAlarmFiringAndTheVerdictRed(t *testing.T) {
	alarms := monitoring.Alarms()
	noQuorum := &alarms[slices.IndexFunc(alarms, func(a monitoring.Alarm) bool { return a.Name == "no-quorum" })]
	for name, dead := range map[string]int{"a majority": 2, "all": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := &failure{members: dead, areDead: true, script: []string{"tick 25m"}}
			waited := time.Duration(0)
			f.run(t, func(w *world.World, since time.Duration) {
				v := f.fromLaptop(w)
				hasReplacement := slices.ContainsFunc(v.Statuses(), func(s *Status) bool { return w.Node(s.Instance).Number > 3 })
				if hasReplacement {
					waited += time.Second
				}
				switch fires := f.alarms.fires(noQuorum, w.Now); {
				case fires && since < time.Minute:
					t.Errorf("the alarm fires after only %s", since)
				case !fires && since > 4*time.Minute:
					t.Errorf("the alarm does not fire after %s", since)
				case v.Verdict.Grade != Bad && since >= 30*time.Second:
					t.Errorf("after %s:\n%s", since, v.Screen(w.Time()))
				}
			})
			if waited < 10*time.Minute && !t.Failed() {
				t.Errorf("replacements have sent their status for only %s", waited)
			}
		})
	}
}

func TestSimulated_DeadRestorerEndsInARemedy(t *testing.T) {
	f := &failure{members: 1, areDead: true, script: []string{"tick 1m", "restore-at a 30s", "wait two clusters", "cut-power a", "tick 12m"}}
	var last Verdict
	f.run(t, func(w *world.World, since time.Duration) {
		if v := f.fromLaptop(w); since > 2*time.Minute && since < 11*time.Minute {
			if last = v.Verdict; last.Title == "Restoring" {
				t.Errorf("after %s:\n%s", since, v.Screen(w.Time()))
			}
		}
	})
	if last.Remedy == nil || !last.Remedy.Action.ReplacesCluster() {
		t.Errorf("the verdict is %+v, want a command that gives up the host", last)
	}
}

// replacesCluster matches what an operator must not read while the cluster serves.
var replacesCluster = regexp.MustCompile(`etcd-appliance (recover|restore)|newest data|(?i:quorum.lost)`)

func TestSimulated_ReplacementShowsThatACutOffMajorityServes(t *testing.T) {
	f := &failure{members: 2, script: []string{"tick 107s", "cut-from-aws a b", "partition a b from c", "tick 4m"}}
	looks := 0
	f.run(t, func(w *world.World, since time.Duration) {
		v := f.fromLaptop(w)
		if since < time.Minute || !slices.ContainsFunc(w.Nodes, (*world.Node).Serves) {
			return
		}
		looks++
		if v.Verdict.Grade != Warn || !strings.Contains(v.Verdict.Cause, w.Launched()[2].ID+" is cut off") || replacesCluster.MatchString(summary(v)) {
			t.Errorf("after %s:\n%s", since, v.Screen(w.Time()))
		}
	})
	if looks < 120 && !t.Failed() {
		t.Errorf("the majority has served for only %d s", looks)
	}
	for _, e := range f.events {
		if strings.Contains(e.What, "cannot write") {
			t.Errorf("an event says %q", e.What)
		}
	}
}
