package effects

import (
	"slices"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestAskHolders_ListsOtherInstancesWithData(t *testing.T) {
	for disk, holds := range map[states.DiskState]bool{states.DiskMember: true, states.DiskBroken: true, states.DiskEmpty: false, states.DiskUnknown: false} {
		r := newRig(t, func(_ *rig, o *Options) {
			o.Daemons = stubDaemons(func() PeerDaemon { return PeerDaemon{Disk: disk} })
		})
		r.know()
		r.turn(states.Needs{Peers: time.Second, Holders: time.Second})
		var want []string
		if holds {
			want = r.ids[1:]
		}
		if got := r.Observe().Holders; !slices.Equal(got.Instances, want) || !got.At.Equal(r.now) {
			t.Errorf("disk %d: %+v, want %v", disk, got, want)
		}
	}
}

func TestAskHolders_SkipsExternalHosts(t *testing.T) {
	r := newRig(t, func(_ *rig, o *Options) {
		o.Existing = []string{"192.0.2.1"}
		o.Daemons = stubDaemons(func() PeerDaemon { return PeerDaemon{Disk: states.DiskMember} })
	})
	r.know()
	r.turn(states.Needs{Peers: time.Second, Holders: time.Second})
	if got := r.Observe(); len(got.Peers) != len(r.ids) || !slices.Equal(got.Holders.Instances, r.ids[1:]) {
		t.Errorf("peers %+v, holders %v", got.Peers, got.Holders.Instances)
	}
}

func TestAskHolders_KeepsHolderUntilItReportsEmptyDisk(t *testing.T) {
	var disk states.DiskState
	r := newRig(t, func(_ *rig, o *Options) {
		o.Daemons = stubDaemons(func() PeerDaemon { return PeerDaemon{Disk: disk} })
	})
	r.know()
	others := r.ids[1:]
	for i, step := range []struct {
		disk           states.DiskState
		holders, empty []string
	}{
		{states.DiskMember, others, nil},
		{states.DiskUnknown, others, nil},
		{states.DiskEmpty, nil, others},
		{states.DiskUnknown, nil, nil},
	} {
		disk, r.now = step.disk, r.now.Add(2*time.Second)
		r.turn(states.Needs{Peers: time.Second, Holders: time.Second})
		if got := r.Observe().Holders; !slices.Equal(got.Instances, step.holders) || !slices.Equal(got.Empty, step.empty) {
			t.Errorf("step %d: %+v, want %+v", i, got, step)
		}
	}
}

func TestAskHolders_LearnsOfRebootsWithoutMovingThem(t *testing.T) {
	var reported PeerDaemon
	r := newRig(t, func(_ *rig, o *Options) {
		o.Daemons = stubDaemons(func() PeerDaemon { return reported })
	})
	r.know()
	id, want := r.ids[1], r.now.Add(-time.Minute)
	for _, since := range []time.Duration{time.Minute, time.Minute + time.Second} { // the second report is 1 s stale
		reported = PeerDaemon{SinceReboot: map[string]time.Duration{id: since}}
		r.turn(states.Needs{Peers: time.Second, Holders: time.Second})
		if got := r.Observe(); got.Rebooted[id].Sub(want).Abs() >= time.Second {
			t.Errorf("rebooted at %v, want %v", got.Rebooted[id], want)
		}
		r.now = r.now.Add(2 * time.Second)
	}
	reported.SeesQuorum = true
	r.turn(states.Needs{Peers: time.Second, Holders: time.Second})
	if got := r.Observe(); len(got.Rebooted) > 0 || got.Holders.SeesQuorum == "" {
		t.Errorf("the reboots are %v, and the quorum is seen by %q", got.Rebooted, got.Holders.SeesQuorum)
	}
}

func TestAskHolders_AcceptsProofOnlyForAbsentInstances(t *testing.T) {
	const proven, unproven, unasked = "i-0ffffffffffffffff", "i-0eeeeeeeeeeeeeeee", "i-0dddddddddddddddd"
	var reported PeerDaemon
	r := newRig(t, func(_ *rig, o *Options) {
		o.Daemons = stubDaemons(func() PeerDaemon { return reported })
	})
	r.know()
	running := r.ids[1]
	r.facts.Cluster.Members = []states.Member{{ID: 1, Name: running}, {ID: 2, Name: proven}, {ID: 3, Name: unproven}}
	before := r.groupNow()

	reported.Forgotten = []string{proven, running, unasked}
	r.turn(states.Needs{Peers: time.Second, Holders: time.Second})
	after := r.Observe().Group
	for id, want := range map[string]states.Fact{
		proven: states.Yes, unproven: states.Unknown, unasked: states.Unknown, running: states.No,
	} {
		if got := after.Terminated(id); got != want {
			t.Errorf("%s is terminated: %v, want %v", id, got, want)
		}
	}
	if got := after.Forgotten(); !slices.Equal(got, []string{proven}) {
		t.Errorf("this daemon passes on the proof for %v", got)
	}
	if got := before.Forgotten(); len(got) > 0 {
		t.Errorf("an earlier observation has the proof for %v", got)
	}
}
