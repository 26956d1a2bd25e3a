package status

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/scenario"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// remoteLag is below a heartbeat, and far below the time for which a dead daemon's status counts.
const remoteLag = 25 * time.Second

// laptop reads the statuses that simulated daemons send, as status does from CloudWatch.
type laptop struct {
	sent  map[string]Status
	now   time.Time
	wrong time.Duration // for how long
}

// listen sends a daemon's status whenever its shipper would.
func (l *laptop) listen(n *world.Node) {
	b := NewBoard("", n.Daemon.Rules)
	var last Summary
	n.Daemon.Agent.Turned = func(o *states.Observation, d *states.Decision) {
		l.now, b.Now = o.Now, func() time.Time { return o.Now }
		b.Turned(o, d)
		if summary := b.Summary(b.Latest()); summary != last || o.Now.Sub(l.sent[o.Self.ID].At) >= HeartbeatEvery {
			last, l.sent[o.Self.ID] = summary, b.Status(b.Latest())
		}
	}
}

// survey gets no help from EC2 for an outage: a dead host is still running there.
func (l *laptop) survey(w *world.World) *Survey {
	var sent []Status
	cloud := &Cloud{}
	for _, id := range slices.Sorted(maps.Keys(l.sent)) {
		runs := slices.ContainsFunc(w.Instances(), func(in awsfake.Instance) bool { return in.ID == id && in.State == awsfake.Running })
		if runs || !slices.ContainsFunc(w.Nodes, (*world.Node).Serves) {
			sent, cloud.Group.Instances = append(sent, l.sent[id]), append(cloud.Group.Instances, Instance{ID: id})
		}
	}
	if len(sent) == 0 {
		return nil
	}
	return Remote(sent, cloud, l.now)
}

func TestSimulated_RemoteFollowsALostQuorumAndItsRecovery(t *testing.T) {
	all, err := scenario.All()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range all {
		if s.Name != "recover" {
			continue
		}
		l, titles, healthy := &laptop{sent: map[string]Status{}}, []string{}, 0
		var watch func(w *world.World)
		watch = func(w *world.World) {
			for _, n := range w.Nodes {
				if a := n.Daemon.Agent; a != nil && a.Turned == nil {
					l.listen(n)
				}
			}
			if v := l.survey(w); v != nil {
				serves := slices.ContainsFunc(w.Nodes, (*world.Node).Serves)
				if l.wrong += time.Second; w.Served() == nil || serves != (v.Verdict.Grade == Bad) {
					l.wrong = 0
				}
				if l.wrong > remoteLag {
					w.Fail("verdict", "a member serves: %t, and status has shown for %s: %s. %s", serves, remoteLag, v.Verdict.Title, v.Verdict.Cause)
				}
				titles, healthy = append(titles, v.Verdict.Title), countOf(v.Members).healthy
			}
			w.At(time.Second, func() { watch(w) })
		}
		if r := sim.Run(world.Options{Plan: &s.Plan, Launched: watch}); r.Violation != nil {
			t.Error(r.Violation)
		}
		if !slices.Contains(titles, "Quorum lost") || healthy != 3 {
			t.Errorf("want an outage, and then 3 healthy members: %q, %d", slices.Compact(titles), healthy)
		}
		return
	}
	t.Fatal("there is no scenario recover")
}
