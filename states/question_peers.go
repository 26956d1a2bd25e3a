package states

import (
	"fmt"
	"slices"
	"time"
)

// stalePeers is the maximum age of the peers' answers with which a cluster is formed.
const stalePeers = 3 * time.Second

// silentPeer names a running instance of the group that has recently neither answered nor refused a
// connection. An instance that only does not answer may be a member of a cluster to which this one
// belonged, and beside which it must not form a new one. One that the group has marked unhealthy is
// given up: it is terminated only after its replacement is in service, which needs a cluster. One
// that has never voted has nothing to wait for.
func (t *turn) silentPeer() string {
	if t.Now.Sub(t.Polled) > stalePeers {
		return "checking the peers"
	}
	for i := range t.Group.Instances {
		in := &t.Group.Instances[i]
		// One that is marked unhealthy need not answer, but its server may: the last query can be older than the group.
		asked := slices.ContainsFunc(t.Peers, func(p Peer) bool { return p.InstanceID == in.ID })
		if in.Unhealthy && in.Up() && in.ID != t.Self.ID && !asked {
			return "checking the peers"
		}
		if t.mustAnswer(in) && t.peer(in.ID).Answers == Unknown && !t.hasNeverVoted(in.ID, t.Cluster.Remaining) {
			return fmt.Sprintf("waiting for %s to accept or refuse a connection", in.ID)
		}
	}
	return ""
}

// awaitedPeer is [turn.silentPeer] for the instance that a pending claim lists.
func (t *turn) awaitedPeer() string {
	if t.toleratesSilence() {
		return ""
	}
	return t.silentPeer()
}

// toleratesSilence reports whether the operator's plan has allowed for all instances that are silent:
// they are too few for a quorum of the replaced cluster, or are given up. After a first start, they
// could be members of the restored cluster instead.
func (t *turn) toleratesSilence() bool {
	silent := 0
	for i := range t.Group.Instances {
		in := &t.Group.Instances[i]
		switch {
		case !t.mayBeOtherVoter(in) || t.peer(in.ID).Answers != Unknown:
		case t.mustAnswer(in) && t.silentFor(in.ID) < slow: // one request can get lost
			return false
		default:
			silent++
		}
	}
	isCurrent := t.Now.Sub(t.Polled) <= stalePeers && t.hasCurrentGroup()
	return isCurrent && silent > 0 && silent <= t.Claim.Record.numberAfter(toleratesMark) && !t.hasLostRestoredData()
}

// unconfirmedPeer returns what an operator's restore waits for beside the silent instances; empty if
// for nothing. A closed peer port can mean a reboot, after which the member starts its old data if AWS
// is unavailable, and forms a quorum with the silent members. The wait ends, because the status port
// may be closed.
func (t *turn) unconfirmedPeer() string {
	r := &t.Claim.Record
	if !r.restores() || r.IsAutomatic() || t.Now.Sub(later(t.entered, t.ServerSeenAt)) >= totalLossWait {
		return ""
	}
	silent, unconfirmed := 0, []string(nil)
	for i := range t.Group.Instances {
		switch in := &t.Group.Instances[i]; {
		case !t.mayBeOtherVoter(in):
		case t.peer(in.ID).Answers == Unknown:
			silent++
		case !t.reportsEmptyDisk(in.ID):
			unconfirmed = append(unconfirmed, in.ID)
		}
	}
	if silent == 0 || len(unconfirmed) == 0 || silent+len(unconfirmed) <= r.numberAfter(toleratesMark) {
		return ""
	}
	return "waiting up to " + totalLossWait.String() + " for the daemon of " + unconfirmed[0] + " to move its old data away"
}

func (t *turn) mayBeOtherVoter(in *Instance) bool {
	return in.ID != t.Self.ID && (in.Up() || in.MayRun) && !t.hasNeverVoted(in.ID, t.Cluster.Remaining)
}

// mustAnswer reports whether an instance is a running peer that the group considers healthy.
func (t *turn) mustAnswer(in *Instance) bool {
	return in.InGroup && !in.Unhealthy && in.State == InstanceRunning && in.ID != t.Self.ID
}

// isInServiceWithoutMember reports whether the group counts an instance that the cluster lacks.
func (t *turn) isInServiceWithoutMember(in *Instance) bool {
	return t.mustAnswer(in) && !in.Pending && !t.Cluster.hasAddress(in.Address)
}

// isUnreachable reports whether such an instance has been silent for longer than it takes to boot.
func (t *turn) isUnreachable(in *Instance) bool {
	return t.isInServiceWithoutMember(in) && t.silentFor(in.ID) >= reportAfter
}

// unreachableReason names such an instance; it is empty if there is none.
func (t *turn) unreachableReason() string {
	for i := range t.Group.Instances {
		if in := &t.Group.Instances[i]; t.isUnreachable(in) {
			return "waiting for " + in.ID + " to join or to be replaced"
		}
	}
	return ""
}

// hungPeer returns an instance for which a new cluster waits, and which has been silent for longer
// than a boot takes; empty if there is none.
func (t *turn) hungPeer() string {
	for i := range t.Group.Instances {
		if in := &t.Group.Instances[i]; t.mustAnswer(in) && t.silentFor(in.ID) > 5*time.Minute {
			return in.ID
		}
	}
	return ""
}

// silentFor returns for how long an instance has neither accepted nor refused a connection.
func (o *Observation) silentFor(instance string) time.Duration {
	if !o.isSilent(instance) {
		return 0
	}
	return o.Polled.Sub(o.peer(instance).Silent)
}

// isSilent reports whether an instance has neither accepted nor refused a recent connection.
func (o *Observation) isSilent(instance string) bool {
	return !o.peer(instance).Silent.IsZero() && o.Now.Sub(o.Polled) <= 2*slow
}

// peer returns the response of an instance; zero if it was not queried.
func (o *Observation) peer(instance string) Peer {
	if i := slices.IndexFunc(o.Peers, func(p Peer) bool { return p.InstanceID == instance }); i >= 0 {
		return o.Peers[i]
	}
	return Peer{}
}

// runningClusters returns one answering peer of each cluster with started members, by cluster ID. A
// server that still waits for the majority of a new cluster lists members too, but none of them has
// published a client URL.
func (t *turn) runningClusters() []*Peer {
	var found []*Peer
	for i := range t.Peers {
		p := &t.Peers[i]
		if t.Claim.Record.replaces(p.ClusterID) || !anyStarted(p.Members) || t.isOtherCluster(p) {
			continue
		}
		if !slices.ContainsFunc(found, func(f *Peer) bool { return f.ClusterID == p.ClusterID }) {
			found = append(found, p)
		}
	}
	return found
}

// anyStarted reports whether a member has published its client URL, which needs a quorum.
func anyStarted(members []Member) bool {
	return slices.ContainsFunc(members, func(m Member) bool { return m.Started() })
}

// startsLate reports whether the running cluster is that of the pending claim, and this instance is
// listed in both but never started.
func (t *turn) startsLate(p *Peer) bool {
	return t.inPendingClaim() && !t.Disk.SetAside && t.unstartedIn(p)
}

// unstartedIn reports whether this instance is a voter of the peer's cluster that has never
// started.
func (t *turn) unstartedIn(p *Peer) bool {
	for i := range p.Members {
		if m := &p.Members[i]; m.Address == t.Self.Address {
			return !m.Started() && !m.Learner
		}
	}
	return false
}

// replacedServer names an instance on which a voter of a replaced cluster still answers.
func (t *turn) replacedServer() string {
	for i := range t.Peers {
		if p := &t.Peers[i]; t.Claim.Record.replaces(p.ClusterID) && !t.hasNeverVoted(p.InstanceID, t.Cluster.Remaining) {
			return p.InstanceID
		}
	}
	return ""
}
