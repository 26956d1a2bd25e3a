package states

import (
	"slices"
	"time"
)

// standing is what the census knows of the data on an instance, from the most certain to the least.
type standing uint8

const (
	terminated standing = iota
	empty               // its daemon reports an empty disk, it has never voted, or it was removed for good
	ranked              // its server reports how much of the log it has applied

	// These count as empty once no server has responded for [totalLossWait]. If that is wrong, the
	// instance learns from the claim that its cluster was replaced, and keeps and reports its data.
	givenUp    // it is no member, and the group has marked it unhealthy
	unreported // its status port may be closed, and nothing suggests that it is a member

	shuttingDown // a member whose data is lost, and whose server may serve until EC2 has terminated it

	// These may have later writes, and no time proves that they have not.
	older   // it is unreported, and may be a member that has joined while the claim could not be written
	missing // it is a member, and does not respond
	holding // its daemon reports data, and its server does not say how much
	stopped // EC2 has stopped it, and the group has not given it up
)

// census is the least certain standing of all instances that may have data of the cluster.
type census struct {
	standing
	instance string
}

// takeCensus asks every other instance of the group, the claim and a member list without a quorum.
func (t *turn) takeCensus(listed []Member) (c census) {
	count := func(id string) {
		if s := t.standingOf(id, listed); id != t.Self.ID && s > c.standing {
			c = census{s, id}
		}
	}
	for i := range t.Group.Instances {
		if in := &t.Group.Instances[i]; in.isOfGroup() {
			count(in.ID)
		}
	}
	for _, m := range t.Claim.Record.Members {
		count(m.ID)
	}
	for i := range listed {
		count(listed[i].Key())
	}
	return c
}

// launchedTogether is the time within which Auto Scaling launches the instances of one activity.
const launchedTogether = 10 * time.Second

func (t *turn) standingOf(id string, listed []Member) standing {
	in, _ := t.Group.Instance(id)
	m := memberOf(listed, id)
	isMember := m.ID != 0 || t.Claim.Record.Has(id)
	isRecovery := len(listed) > 0 // the cluster has formed, and its quorum is terminated
	switch {
	case in.MayRun && isMember && !m.Learner:
		return shuttingDown
	case t.Group.Terminated(id) == Yes:
		return terminated
	case t.hasNeverVoted(id, listed):
		return empty
	case m.Applied > 0:
		return ranked
	case t.reportsEmptyDisk(id) && (isRecovery || !t.isFounder(id)):
		return empty
	case in.Unhealthy && !isMember && isRecovery && hasInstance(t.Cluster.Removed, id): // the leader would remove it again
		return empty
	case in.Unhealthy && !isMember && t.silentFor(id) >= totalLossWait: // as long as the wait for it would be
		return empty
	case in.Unhealthy && !isMember:
		return givenUp
	case in.State == InstanceStopped && (in.InGroup || isMember):
		return stopped
	case slices.Contains(t.Holders.Instances, id):
		return holding
	case isMember:
		return missing
	case in.Up() && t.isOlder(&in):
		return older
	}
	return unreported
}

// memberOf returns the member of an instance; zero if the list has none.
func memberOf(listed []Member, id string) Member {
	if i := slices.IndexFunc(listed, func(m Member) bool { return m.Key() == id }); i >= 0 {
		return listed[i]
	}
	return Member{}
}

// isOlder reports whether an instance was launched before this one, and so may have joined unseen.
func (t *turn) isOlder(in *Instance) bool {
	self, _ := t.Group.Instance(t.Self.ID)
	return !in.Launched.IsZero() && self.Launched.Sub(in.Launched) > launchedTogether
}

// hasNeverVoted reports whether an instance is a learner or a replacement that has not joined. No
// write has depended on it, so nothing waits for it, however much it has loaded. If it was promoted at the last moment, or has later writes, it
// learns from the claim that its cluster was replaced, and keeps and reports its data.
func (t *turn) hasNeverVoted(id string, listed []Member) bool {
	in, _ := t.Group.Instance(id)
	r := &t.Claim.Record
	m := memberOf(listed, id)
	if m.ID == 0 {
		m = memberOf(listed, in.Address) // it has no name before it has started
	}
	own := memberOf(t.peer(id).LastMembers, id)
	switch {
	case r.Has(id), own.ID != 0 && !own.Learner:
		return false
	case m.ID != 0:
		return m.Learner
	case r.State != ClaimFormed && !r.restores(): // the founders of a first cluster are all pending
		return false
	case own.Learner:
		return in.Pending
	}
	mayHaveJoined := len(listed) == 0 && t.isOlder(&in) // a survivor's list would show it
	return in.Pending && !mayHaveJoined && !slices.Contains(t.Holders.Instances, id)
}

// reportsEmptyDisk reports whether the daemon of an instance has recently found no data.
func (t *turn) reportsEmptyDisk(id string) bool {
	if id == t.Self.ID {
		return t.Disk.State == DiskEmpty
	}
	return t.hasDiskReports() && slices.Contains(t.Holders.Empty, id)
}

func (o *Observation) hasDiskReports() bool { return o.Now.Sub(o.Holders.At) <= 2*slow }

// isFounder reports whether an instance with an empty disk may still start the claim's cluster.
func (t *turn) isFounder(id string) bool {
	return t.Claim.Record.State == ClaimPending && t.Claim.Record.Has(id)
}

// isLost reports whether a cluster can be replaced without the data of an instance with this standing.
func (s standing) isLost() bool { return s <= shuttingDown && s != ranked }

func (c census) isBlocked() bool { return c.standing > unreported }

// isPresumed reports whether the census is complete only by the absence of a response.
func (c census) isPresumed() bool { return c.standing > ranked }

// blocker says which instance blocks the census, and what an operator can do.
func (c census) blocker() string {
	switch c.standing {
	case shuttingDown:
		return "EC2 to terminate " + c.instance + ", which may serve until then"
	case older:
		return c.instance + ", which is older, to start its etcd or to restore the cluster; open its status port, or repair its daemon"
	case holding:
		return c.instance + ", which has data but runs no etcd; repair it, or run etcd-appliance restore --cluster"
	case stopped:
		return c.instance + ", which is stopped and may have data; start it"
	default:
		return c.instance + ", which does not answer, and may have later changes"
	}
}
