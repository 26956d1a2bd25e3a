package effects

import (
	"slices"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// A peer whose server no longer lists it has left, until it is a member again. The member list shows that: members are not asked as peers.
func TestAskPeers_KnowsWhoLeft(t *testing.T) {
	r := clustered(t)
	second := r.facts.Group.Instances[1]
	r.peers[second.Address] = nil // its list has neither its name nor its address
	left := func(needs states.Needs) bool {
		r.pass(time.Second)
		r.turn(needs)
		for _, p := range r.Observe().Peers {
			if p.InstanceID == second.ID {
				return p.Left
			}
		}
		t.Fatal("the peer was not asked")
		return false
	}
	if !left(states.Needs{Peers: time.Second}) {
		t.Error("its server does not list it, and it has not left")
	}
	delete(r.peers, second.Address)
	if !left(states.Needs{Peers: time.Second}) {
		t.Error("it is forgotten once the server ends")
	}
	if left(states.Needs{Cluster: time.Second}) {
		t.Error("the cluster lists it again, and it has still left")
	}
}

// A restore gives up a member that is marked unhealthy and does not answer. So it must be asked, whatever EC2 says.
func TestAskPeers_AsksMemberThatEC2Omits(t *testing.T) {
	r := clustered(t)
	second := r.facts.Group.Instances[1]
	r.facts.Claim.Record.Members = []states.ClaimMember{{ID: second.ID, Address: second.Address}}
	r.peers[second.Address] = nil
	r.cloud.Disguise(second.ID, awsfake.Unlisted, time.Hour)
	for range 2 {
		r.pass(time.Second)
		r.turn(states.Needs{Group: time.Second, Peers: time.Second})
	}
	o := r.Observe()
	if in, _ := o.Group.Instance(second.ID); in.Address != "" {
		t.Fatalf("EC2 still shows it: %+v", in)
	}
	if !slices.ContainsFunc(o.Peers, func(p states.Peer) bool { return p.InstanceID == second.ID && p.Answers == states.Yes }) {
		t.Errorf("its server was not found: %+v", o.Peers)
	}
}

// A server that hangs is silent, and its port refuses connections while it is restarted.
func TestAskPeers_TakesLongSilenceForServer(t *testing.T) {
	for silence, want := range map[int]bool{20: false, 90: true} {
		r := newRig(t, nil)
		r.know()
		second := r.facts.Group.Instances[1]
		for range silence {
			r.pass(time.Second)
			r.turn(states.Needs{Peers: time.Second})
		}
		r.peers[second.Address] = ErrRefused
		r.pass(time.Second)
		r.turn(states.Needs{Peers: time.Second})
		o := r.Observe()
		served := slices.ContainsFunc(o.Peers, func(p states.Peer) bool { return p.InstanceID == second.ID && p.Served })
		if served != want || o.ServerSeenAt.Equal(r.now) != want {
			t.Errorf("after %d s: served %v, last server %s ago", silence, served, r.now.Sub(o.ServerSeenAt))
		}
	}
}
