package effects

import (
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// zoneOf returns the availability zone of an instance.
func (r *rig) zoneOf(id string) string {
	in, _ := r.cloud.Instance(id)
	return in.Zone
}

// The instances of the rig are in three zones.
func TestAskGroup_ReadsOtherZonesDuringDisruption(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	lost, ended := r.ids[1], r.ids[2]
	r.facts.Cluster.Members = []states.Member{{ID: 1, Name: lost}, {ID: 2, Name: ended}, {ID: 3, Name: "i-0ffffffffffffffff"}}
	g := r.groupNow()
	before, _ := g.Instance(lost)
	r.cloud.DisruptZone(r.zoneOf(lost), time.Hour)
	r.terminate(ended)
	g = r.groupNow()
	if g.Terminated(ended) != states.Yes || !g.At.Equal(r.now) {
		t.Errorf("an instance in another zone is terminated, and the answer is %+v", g)
	}
	if in, _ := g.Instance(lost); in != before {
		t.Errorf("the lost instance is %+v, and was %+v", in, before)
	}
	failures := r.Observe().Failures
	if len(failures) != 1 || !strings.Contains(failures[0].Error, "cannot describe "+lost+",") {
		t.Errorf("failures are %+v", failures)
	}

	r.terminate(lost)
	g = r.groupNow() // the group has replaced it
	if in, _ := g.Instance(lost); in.InGroup || !in.Left.Equal(r.now) || in.Address != before.Address || g.Terminated(lost) == states.Yes {
		t.Errorf("given up by its group, and still unknown to EC2: %+v", in)
	}
	left := r.now
	g = r.groupNow()
	if in, _ := g.Instance(lost); !in.Left.Equal(left) {
		t.Errorf("it left at %s, and not at %s", left, in.Left)
	}
	for _, a := range g.Absent {
		if a.Reads > 1 { // the first read was before the disruption
			t.Errorf("an incomplete answer counts as evidence: %+v", a)
		}
	}

	r.cloud.Calm()
	g = r.groupNow()
	if in, _ := g.Instance(lost); g.Terminated(lost) != states.Yes || !in.Left.IsZero() || len(r.Observe().Failures) > 0 {
		t.Errorf("the zone is back: %+v, failures %+v", in, r.Observe().Failures)
	}
}

// A daemon that starts meanwhile knows the lost instance only from the member list. Its member is in
// the way of the replacement until the instance counts as given up.
func TestAskGroup_SeesLeftInstanceThatItNeverKnew(t *testing.T) {
	r := newRig(t, nil)
	lost := r.ids[1]
	r.cloud.DisruptZone(r.zoneOf(lost), time.Hour)
	r.terminate(lost)
	r.pass(time.Minute)
	r.facts.Cluster.Members = []states.Member{{ID: 1, Name: lost}}
	r.turn(states.Needs{})
	g := r.groupNow()
	if in, listed := g.Instance(lost); !listed || in.InGroup || !in.Left.Equal(r.now) || g.Terminated(lost) == states.Yes {
		t.Errorf("listed: %v, %+v", listed, in)
	}
}

// A disruption can last for hours, and EC2 throttles the calls of the whole account.
func TestAskGroup_AsksSeldomDuringDisruption(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	for _, zone := range []string{r.zoneOf(r.ids[1]), "eu-central-1f"} { // where the group has no instance
		r.cloud.DisruptZone(zone, 5*time.Minute)
		n := r.asked("DescribeInstances", func() {
			for range 5 * 60 {
				r.turn(states.Needs{Group: time.Second})
				r.pass(time.Second)
			}
		})
		if looks := 14; n > looks*(1+len(r.ids)) { // after 1, 2, 4, 8 and 16 s, and then every 30 s: one call for all, and one for each
			t.Errorf("%d calls in five minutes of the outage of %s", n, zone)
		}
		r.groupNow()
	}
}

// Each further call would make it worse.
func TestAskGroup_DoesNotAskForEachWhileThrottled(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	r.only("DescribeInstances", awsfake.Fault{Err: awsfake.Error("RequestLimitExceeded", "Request limit exceeded.")})
	if n := r.asked("DescribeInstances", func() { r.groupNow() }); n != 1 {
		t.Errorf("%d calls", n)
	}
}

// Only a filter finds an instance by its address.
func TestAskGroup_AddressIsNotAbsentDuringDisruption(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	r.facts.Cluster.Members = []states.Member{{ID: 1, Address: "10.9.9.9"}}
	r.cloud.DisruptZone("eu-central-1f", time.Hour) // where the group has no instance
	for range 4 {
		r.groupNow()
	}
	if g := r.Observe().Group; !g.At.Equal(r.now) || len(g.Absent) > 0 {
		t.Errorf("%+v", g)
	}
}

// A member that has never started has only an address. If its instance ends, the member blocks every
// other join until it is removed.
func TestAskGroup_SeesEndOfUnstartedMemberDuringDisruption(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	g := r.groupNow()
	joiner, _ := g.Instance(r.ids[1])
	r.cloud.DisruptZone(r.zoneOf(r.ids[2]), time.Hour)
	r.facts.Cluster.Members = []states.Member{{ID: 1, Address: joiner.Address}}
	r.terminate(joiner.ID)
	for range 10 { // the group forgets it soon
		if g = r.groupNow(); g.Terminated(joiner.Address) != states.Yes {
			t.Fatalf("%+v", g)
		}
	}
}

// A hook that gets no heartbeat abandons the launch of a replacement.
func TestAskGroup_ReadsHookWhileEC2Fails(t *testing.T) {
	r := newRig(t, func(_ *rig, o *Options) { o.TerminatingHook = "leave" })
	r.turn(states.Needs{})
	r.condemn() // the hook "leave" has a timeout of two hours
	r.failing("ec2")
	if g := r.groupNow(); g.Known == states.Yes || g.Hook.Holds != states.Terminating || g.Hook.Timeout != 2*time.Hour {
		t.Fatalf("%+v", g)
	}
	if _, err := r.heartbeat(states.HookHeartbeat{Hook: states.Terminating}, r.ids[0])(t.Context()); err != nil {
		t.Error(err)
	}
}

// An instance that a hook holds is still listed by its group, so its absence from EC2 proves nothing.
func TestAskGroup_GivesUpLeavingInstanceThatEC2Omits(t *testing.T) {
	r := newRig(t, nil)
	r.know()
	held, stays := r.ids[0], r.ids[1]
	r.condemn()
	r.cloud.Disguise(held, awsfake.Unlisted, time.Hour)
	r.cloud.Disguise(stays, awsfake.Unlisted, time.Hour)
	r.groupNow()
	first := r.now
	g := r.groupNow()
	if in, _ := g.Instance(held); !in.Left.Equal(first) || g.Terminated(held) == states.Yes {
		t.Errorf("left at %s: %+v", first, in)
	}
	if in, _ := g.Instance(stays); !in.InGroup || !in.Left.IsZero() {
		t.Errorf("it stays in the group: %+v", in)
	}
}
