package states

import "slices"

// votersIn returns the voters of a member list, including those that have not started. It
// allocates, so check cheaper conditions first.
func votersIn(members []Member) VoterSet {
	voters := make(VoterSet, 0, len(members))
	for i := range members {
		if m := &members[i]; !m.Learner {
			voters = append(voters, Voter{ID: m.ID, Instance: m.Key()})
		}
	}
	return voters
}

// isHealthy reports whether a voter has started and is healthy.
func (c *Cluster) isHealthy(v Voter) bool {
	m, listed := c.Member(v.ID)
	return listed && m.Started() && m.Health == Yes
}

// hasQuorum reports whether the healthy voters are a quorum.
func (c *Cluster) hasQuorum() bool { return votersIn(c.Members).IsQuorum(c.isHealthy) }

// canStopAny reports whether the healthy voters stay a quorum, whichever of them is stopped.
func (c *Cluster) canStopAny() bool { return votersIn(c.Members).ToleratesFailure(c.isHealthy) }

// canRemove reports whether the healthy voters are a quorum after a member was removed.
func (c *Cluster) canRemove(id uint64) bool {
	return votersIn(c.Members).Without(id).IsQuorum(c.isHealthy)
}

// mayReachQuorum reports whether a majority of the voters is not provably terminated.
func (g *Group) mayReachQuorum(voters VoterSet) bool {
	return voters.IsQuorum(func(v Voter) bool { return g.Terminated(v.Instance) != Yes })
}

// quorumBesidesSelf reports whether the healthy voters without this instance are a quorum. Their
// health must have been checked since this state was entered.
func (t *turn) quorumBesidesSelf() bool {
	c := &t.Cluster
	isOther := func(v Voter) bool { return v.Instance != t.Self.ID && c.isHealthy(v) }
	return c.Known == Yes && c.Asked.After(t.entered) && votersIn(c.Members).IsQuorum(isOther)
}

// hasQuorumCountingSelf reports whether the healthy voters are a quorum of a cluster in which this
// instance votes, even if the member list does not name it: that list may be a forced one. It has no
// vote if it is a learner, whose data is only a copy, or if the claim has gone on without it.
func (t *turn) hasQuorumCountingSelf() bool {
	voters := votersIn(t.Cluster.Members)
	named := slices.ContainsFunc(voters, func(v Voter) bool { return v.Instance == t.Self.ID })
	mine := t.ownMember()
	if isLearner := mine != nil && mine.Learner; !named && !isLearner && !t.isClaimedWithoutSelf() {
		voters = slices.Insert(voters, 0, Voter{Instance: t.Self.ID})
	}
	return voters.IsQuorum(t.Cluster.isHealthy)
}

// quorumTerminated reports whether the quorum cannot return, because too many voters are provably
// terminated. The list of voters can be outdated, so the answer is no while the local server may have a leader.
func (t *turn) quorumTerminated() bool {
	voters := votersIn(t.Cluster.Remaining)
	if len(voters) == 0 || t.Group.mayReachQuorum(voters) {
		return false
	}
	return !t.mayHaveLeader() && !t.hasSuccessors()
}

// mayHaveLeader reports whether the local server has a leader, or is silent while it, its record and the claim
// all list voters that may be a quorum. Another server that is behind goes on listing voters that were removed.
func (t *turn) mayHaveLeader() bool {
	if t.Local().Answers == Yes || t.Process.Running != Yes {
		return t.Local().hasLeader()
	}
	r, g := &t.Claim.Record, &t.Group
	if own := votersIn(t.Cluster.ListedHere); len(own) > 0 && !g.mayReachQuorum(own) { // record and claim lack a promotion right before the loss
		return false
	}
	isClaimed := t.Claim.Exists == Yes && r.isOf(t.Disk.Cluster, t.PeerPort)
	return g.mayReachQuorum(t.recordedVoters()) && (!isClaimed || g.mayReachQuorum(r.voters()))
}

// hasSuccessors reports whether the cluster has gone on without this member, although it may be out of
// reach, as after a new key: the claim lacks it, and has a running quorum with a voter that joined later.
func (t *turn) hasSuccessors() bool {
	r, recorded := &t.Claim.Record, t.recordedVoters()
	runs := func(v Voter) bool { in, _ := t.Group.Instance(v.Instance); return in.State == InstanceRunning }
	isLater := func(v Voter) bool {
		return runs(v) && !slices.ContainsFunc(recorded, func(known Voter) bool { return known.Instance == v.Instance })
	}
	lacks := t.Claim.Exists == Yes && r.ClusterID == t.Disk.Cluster && !r.Has(t.Self.ID)
	return lacks && r.voters().IsQuorum(runs) && slices.ContainsFunc(r.voters(), isLater)
}

// claimFailed reports whether this instance is listed in a claim that cannot form a cluster any
// more, because most of its instances were terminated first. Once this one is terminated too, the
// others replace the claim. Neither the claim nor the record proves that its data has no writes,
// because a daemon can miss that the cluster served. A member list does: etcd publishes the client
// URL of a member through quorum, before it serves.
func (t *turn) claimFailed() bool {
	if !t.inPendingClaim() || t.Disk.Joined {
		return false
	}
	listed := t.Cluster.Remaining
	mayHaveServed := anyStarted(listed) || len(listed) == 0 && t.Disk.State == DiskMember
	return !mayHaveServed && !t.Group.mayReachQuorum(t.Claim.Record.voters())
}

// voters returns the members of a claim, which has no member IDs.
func (r *ClaimRecord) voters() VoterSet {
	voters := make(VoterSet, len(r.Members))
	for i, m := range r.Members {
		voters[i].Instance = m.ID
	}
	return voters
}

// votersToRecord returns the voters whose instances AWS knows by their names; none if another
// supervisor has named one.
func votersToRecord(members []Member) VoterSet {
	if slices.ContainsFunc(members, func(m Member) bool { return !m.Learner && !m.Ours() }) {
		return nil
	}
	return slices.DeleteFunc(votersIn(members), func(v Voter) bool { return !IsInstanceID(v.Instance) })
}

const tooFewLeft = "most instances of the bootstrap claim were terminated before the cluster had formed"
