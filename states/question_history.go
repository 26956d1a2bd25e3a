package states

import (
	"cmp"
	"slices"
	"strconv"
	"time"
)

// A server that is started with --force-new-cluster keeps its cluster ID, is its own quorum, and
// tells the others that they were removed. The questions in this file find out which history is the
// cluster (docs/decisions/0017-one-history.md). A wrong answer costs a rejoin and never a write,
// because data is not deleted on their word.

// memberListTimeout is how long a server that reported its removal is not restarted while the
// member list is being read. After that it is restarted: if there is no quorum, this server may be
// the missing member.
const memberListTimeout = 5 * time.Second

// removed reports whether the member list lacks the member on this disk. The list must have been
// read through quorum after the exit of the server. The exit reason is no proof: the server takes
// any answer with status 403 at the address of a peer for its removal (rafthttp/util.go
// checkPostResponse), also that of a proxy, or of another server at the address of a member that is
// down. The name is none either: the instance may have joined again since, as another member.
func (t *turn) removed() Fact {
	if t.Cluster.Known != Yes || !t.Cluster.At.After(t.Process.Exited) || t.Disk.Cluster != 0 && t.Disk.Cluster != t.Cluster.ID {
		return Unknown
	}
	if t.Disk.Member != 0 {
		_, listed := t.Cluster.Member(t.Disk.Member)
		return Is(!listed)
	}
	for i := range t.Cluster.Members {
		m := &t.Cluster.Members[i]
		if m.Name == t.Self.ID && (t.Disk.Joined || !m.Learner) || m.Address == t.Self.Address && !m.Ours() {
			return No
		}
	}
	return Yes
}

// recordedVoters returns the voters in the record beside the data.
func (t *turn) recordedVoters() VoterSet { return ParseVoters(t.Disk.KnownVoters) }

// isClaimed reports whether the claim belongs to the cluster of the member list.
func (t *turn) isClaimed() bool {
	return t.Claim.Exists == Yes && t.Claim.Record.Cluster(t.PeerTLS, t.PeerPort) == t.Cluster.ID
}

// claimedVoters returns the voters in the claim of the cluster that answers. They have no IDs.
// External ones do not count, because nothing would ever prove that a removed one is gone.
func (t *turn) claimedVoters() VoterSet {
	if !t.isClaimed() {
		return nil
	}
	return slices.DeleteFunc(t.Claim.Record.voters(), func(v Voter) bool { return !IsInstanceID(v.Instance) })
}

// continuesOldCluster reports whether the member list of a migration is the cluster, whichever instances
// it lacks. No instance was forced, because that removes all old members. An old member may have been,
// so the missing voters must be no quorum. Voters are recorded only once the old members are gone.
func (t *turn) continuesOldCluster() bool {
	if t.Cluster.Known != Yes || !t.isMigrating() || t.Disk.KnownVoters != "" {
		return false
	}
	if t.Claim.Exists == No { // no instance has led yet
		external, _ := ExternalVoters(t.Cluster.Members)
		return external > 1
	}
	unlisted := func(v Voter) bool { return !hasInstance(t.Cluster.Members, v.Instance) }
	return t.isClaimed() && !t.Claim.Record.voters().IsQuorum(unlisted)
}

// groupVoters returns the instances of the group as if all were voters. The record can be lost, or
// lack a voter that was promoted while this member was away, or a moment ago.
func (t *turn) groupVoters() (voters VoterSet) {
	for i := range t.Group.Instances {
		if in := &t.Group.Instances[i]; in.InGroup && in.State != InstanceTerminated {
			voters = append(voters, Voter{Instance: in.ID})
		}
	}
	return voters
}

// continuesVoters reports whether the member list has two of these voters, by ID. Then it was not
// forced since: a forced list keeps one ID, and members that join it get new ones.
func (c *Cluster) continuesVoters(voters VoterSet) bool {
	return voters.sharesTwo(func(id uint64) bool { _, listed := c.Member(id); return listed })
}

func (s VoterSet) sharesTwo(listed func(id uint64) bool) bool {
	return s.votes(func(v Voter) bool { return listed(v.ID) }).There >= 2
}

// lastList returns what the server of an instance has last listed, unless the member list has shown
// that instance since. A server that was told of its removal answers for 40 ms after each start.
func (t *turn) lastList(instance string) []Member {
	i := slices.IndexFunc(t.Peers, func(p Peer) bool {
		return p.InstanceID == instance && p.LastCluster == cmp.Or(t.Cluster.ID, t.Disk.Cluster)
	})
	if i < 0 {
		return nil
	}
	return t.Peers[i].LastMembers
}

// isElsewhere reports whether another voter may still have its data and its vote outside the member list.
// It has neither if its instance is gone, is in that list, or answers as another member or as none.
func (t *turn) isElsewhere(v Voter) bool {
	list := t.lastList(v.Instance)
	return t.isUnlisted(v.Instance) && (list == nil || hasVoter(list, v))
}

// isUnlisted reports whether another instance may still exist, and the member list lacks it.
func (t *turn) isUnlisted(instance string) bool {
	return instance != t.Self.ID && !hasInstance(t.Cluster.Members, instance) && t.Group.gone(instance) == ""
}

// mayRegroup reports whether this member, which the member list lacks, may still be a quorum of
// these voters with those that have not dropped it. A peer that lists it as a learner has not
// dropped it: it has not applied the promotion yet.
func (t *turn) mayRegroup(voters VoterSet) bool {
	self := Voter{t.Disk.Member, t.Self.ID}
	promoted := func(m Member) bool { return t.Disk.Joined && m.ID == self.ID }
	return voters.IsQuorum(func(v Voter) bool {
		list := t.lastList(v.Instance)
		return v.Instance == t.Self.ID || t.isElsewhere(v) && (list == nil || hasVoter(list, self) || slices.ContainsFunc(list, promoted))
	})
}

// isOutvoted reports whether this member can be a quorum of no set of voters that it knows of. Each
// can lack a voter: the record can be lost, the claim old, and Auto Scaling can omit an instance.
func (t *turn) isOutvoted() bool {
	if t.continuesOldCluster() {
		return true
	}
	return t.Group.Known == Yes && !slices.ContainsFunc(append(t.votersElsewhere(), t.recordedVoters(), t.claimedVoters()), t.mayRegroup)
}

// votersElsewhere returns the voters that the servers outside the member list have shown: raft elects
// a leader only among those. A learner's list counts too: it may be the only one that shows a recent
// removal. The group stands for a list that is unknown. It counts as large as it wants to be, because
// one answer of Auto Scaling can omit an instance.
func (t *turn) votersElsewhere() (sets []VoterSet) {
	group, unknown := t.groupVoters(), t.Disk.KnownVoters == ""
	for len(group) < t.Group.Desired {
		group = append(group, Voter{Instance: "i-omitted-" + strconv.Itoa(len(group))})
	}
	if len(group) == 1 && group[0].Instance == t.Self.ID { // alone it would always be a quorum, while the voters wait for it to join
		group = append(group, t.possibleVoters()...)
	}
	for _, v := range group {
		if t.isUnlisted(v.Instance) {
			list := t.lastList(v.Instance)
			sets, unknown = append(sets, votersIn(list)), unknown || list == nil
		}
	}
	if unknown {
		sets = append(sets, group)
	}
	// A recorded voter can be detached or on standby, and have applied removals that the record lacks.
	remaining := t.withoutGone(t.recordedVoters())
	for _, v := range remaining {
		switch list := t.lastList(v.Instance); {
		case !t.isElsewhere(v):
		case list == nil:
			sets = append(sets, remaining)
		default:
			sets = append(sets, votersIn(list))
		}
	}
	return sets
}

// withoutGone returns the voters that remain once a leader has removed the terminated ones.
func (t *turn) withoutGone(voters VoterSet) VoterSet {
	return slices.DeleteFunc(slices.Clone(voters), func(v Voter) bool { return t.Group.gone(v.Instance) != "" })
}

// mayBeElsewhere reports whether a quorum of these voters may be outside the member list.
// An instance that has joined another history has lost its old vote, but counts for that history.
func (t *turn) mayBeElsewhere(voters VoterSet) bool {
	return voters.IsQuorum(func(v Voter) bool { return t.isElsewhere(v) || t.hasJoinedOther(v.Instance) })
}

// hasJoinedOther reports whether the last list of an instance's server shares no member with the
// member list.
func (t *turn) hasJoinedOther(instance string) bool {
	list := t.lastList(instance)
	shared := slices.ContainsFunc(list, func(m Member) bool { _, listed := t.Cluster.Member(m.ID); return listed })
	return len(list) > 0 && !shared && t.Group.gone(instance) == ""
}

// suspectsFork reports whether the server of this instance may have been forced, while the voters
// that it knew may still be the cluster. Until that is settled it neither publishes nor archives.
func (t *turn) suspectsFork() bool {
	if t.suspects == Unknown {
		t.suspects = Is(t.runsListed() && !t.isUnforced() && !t.continuesOldCluster() && t.hasLostVoters())
	}
	return t.suspects == Yes
}

// isUnforced reports whether the running server has shown a list that continues the recorded one.
// Only a start can force it, so whatever it has lost since was removed by a quorum. Forcing the
// only voter changes nothing.
func (t *turn) isUnforced() bool {
	if t.wasShownUnforced() {
		return true
	}
	recorded := t.recordedVoters()
	alone := len(recorded) == 1 && recorded.Has(t.Disk.Member)
	own := t.Cluster.By == 0 || t.Cluster.By == t.Disk.Member // the others list a forced member as before
	// No voters are recorded beside old members, which forcing would have removed.
	continues := t.Cluster.continuesVoters(recorded) || t.Cluster.Migration.IsOpen() && slices.ContainsFunc(t.Cluster.Members, isExternal)
	return alone || own && t.runsListed() && t.Cluster.At.After(t.Process.Started) && continues
}

// wasShownUnforced reports whether [turn.isUnforced] has held for this server in an earlier turn.
func (t *turn) wasShownUnforced() bool {
	return !t.unforced.IsZero() && t.unforced.Equal(t.Process.Started)
}

// runsListed reports whether this instance's server runs, and the member list has it.
func (t *turn) runsListed() bool {
	_, listed := t.Cluster.Member(t.Disk.Member)
	return listed && t.Process.Running == Yes && t.Cluster.Known == Yes && t.Cluster.ID == t.Disk.Cluster
}

// hasLostVoters reports whether a quorum may be outside a member list that does not continue the
// recorded one. Another forced member is a quorum by itself.
func (t *turn) hasLostVoters() bool {
	recorded := t.recordedVoters()
	if len(recorded) == 0 && len(t.Cluster.Members) == 1 && t.claimIsUnread() {
		// Any instance may have been a voter, and an answer of Auto Scaling can lack one.
		return t.Group.Known != Yes || t.Group.Desired > 1 || t.mayBeElsewhere(t.groupVoters())
	}
	if t.Cluster.continuesVoters(recorded) {
		return false
	}
	mayHaveRival := t.hasUnaskedVoter(t.Process.Started) || t.hasRivalSince(time.Time{})
	return mayHaveRival || t.mayContinueElsewhere(recorded) || t.mayBeElsewhere(t.claimedVoters())
}

// hasUnaskedVoter reports whether a recorded voter outside the member list was not queried since a
// time. It may have been forced too, and then it needs no other voter for a quorum.
func (t *turn) hasUnaskedVoter(since time.Time) bool {
	return slices.ContainsFunc(t.recordedVoters(), func(v Voter) bool {
		in, _ := t.Group.Instance(v.Instance)
		asked := t.Polled.After(since) && slices.ContainsFunc(t.Peers, func(p Peer) bool { return p.InstanceID == in.ID })
		return !asked && in.Up() && t.isUnlisted(in.ID)
	})
}

// mayContinueElsewhere reports whether these voters, or their successors, may be a quorum outside the
// member list. If any of them is outside, it may have partners that an old list lacks. One that the group
// has marked unhealthy does not count for that: it is terminated only after its replacement has joined.
func (t *turn) mayContinueElsewhere(voters VoterSet) bool {
	if t.mayBeElsewhere(voters) || t.mayHaveShrunkElsewhere(voters) {
		return true
	}
	group := t.groupVoters()
	if t.Disk.State == DiskEmpty { // it may be new, and then no quorum needs it
		group = slices.DeleteFunc(group, func(v Voter) bool { return v.Instance == t.Self.ID })
		// A voter that is leaving the group still counts: it waits for this instance to join.
		for _, v := range votersIn(t.Cluster.Members) {
			if in, _ := t.Group.Instance(v.Instance); !in.InGroup && in.State == InstanceRunning {
				group = append(group, v)
			}
		}
	}
	outside := func(v Voter) bool { in, _ := t.Group.Instance(v.Instance); return !in.Unhealthy && t.isElsewhere(v) }
	return slices.ContainsFunc(voters, outside) && (t.Group.Known != Yes || t.mayBeElsewhere(group))
}

// mayHaveShrunkElsewhere reports whether the voters outside the member list are a quorum if they have
// removed the terminated ones. One that waits for its replacement does not count.
func (t *turn) mayHaveShrunkElsewhere(voters VoterSet) bool {
	return t.withoutGone(voters).IsQuorum(func(v Voter) bool {
		in, _ := t.Group.Instance(v.Instance)
		return (in.Leaving || !in.Unhealthy) && t.isElsewhere(v)
	})
}

// mayJoinFork reports whether the cluster may be outside the member list that a new instance has found.
func (t *turn) mayJoinFork() bool {
	return !t.continuesOldCluster() && (t.mayContinueElsewhere(t.claimedVoters()) || t.claimIsUnread() && t.groupMayContinueElsewhere())
}

// groupMayContinueElsewhere stands in for a claim that cannot be read.
func (t *turn) groupMayContinueElsewhere() bool {
	return t.mayContinueElsewhere(t.groupVoters()) || t.mayBeElsewhere(t.possibleVoters())
}

// possibleVoters returns the other instances of the group. A terminating one may be a voter too: its
// lifecycle hook holds it while the quorum needs it.
func (t *turn) possibleVoters() (others VoterSet) {
	for i := range t.Group.Instances {
		if in := &t.Group.Instances[i]; in.ID != t.Self.ID && (in.InGroup || in.Leaving) && in.State != InstanceTerminated {
			others = append(others, Voter{Instance: in.ID})
		}
	}
	return others
}

// rivalAge is how long the answer of a peer proves that it has its data: longer than two pauses
// between the starts of a server that keeps exiting.
const rivalAge = 90 * time.Second

// hasRival reports whether servers outside the member list are a quorum of another list of this
// cluster, which takes precedence. It ignores answers from before the search began: members that have
// left a moment ago were a quorum of another list then.
func (t *turn) hasRival() bool { return !t.alone.IsZero() && t.hasRivalSince(t.alone) }

func (t *turn) hasRivalSince(since time.Time) bool {
	own := t.ownVoters()
	return len(own) > 0 && slices.ContainsFunc(t.Peers, func(p Peer) bool {
		rival := votersIn(t.lastList(p.InstanceID))
		i := slices.IndexFunc(rival, func(v Voter) bool { return v.Instance == p.InstanceID })
		if i < 0 || rival.sharesTwo(own.Has) || !rival.Precedes(own) {
			return false
		}
		return rival.IsQuorum(func(v Voter) bool {
			follows := t.answeredLately(v.Instance, since) && hasVoter(t.lastList(v.Instance), rival[i])
			return (follows || t.awaitsData(v.Instance, rival)) && t.isElsewhere(v)
		})
	})
}

// awaitsData reports whether the server of an instance has joined this cluster, and has not received
// the data yet. Before etcd 3.4 it votes all the same, and may be needed for a quorum. It lists at most
// the founders, so only a later member list shows that it has not joined this member.
func (t *turn) awaitsData(instance string, voters VoterSet) bool {
	return slices.ContainsFunc(t.Peers, func(p Peer) bool {
		if p.InstanceID != instance || p.ClusterID != t.Disk.Cluster || p.Empty.IsZero() {
			return false
		}
		votes := !t.Process.Minor.HasLearners() || voters.sharesTwo(votersIn(p.Members).Has)
		return votes && (t.Cluster.At.After(p.Empty) || t.isStranded())
	})
}

// ownVoters returns the voters of the history on this disk; none if they are not known well enough to
// compare them with another list.
func (t *turn) ownVoters() VoterSet {
	switch {
	case t.isStranded():
		return votersIn(t.Cluster.Remaining) // not the record, which is old if the daemon was paused
	case t.Now.Sub(t.Cluster.Asked) < memberListTimeout: // a list that has grown since would look like another
		return votersIn(t.Cluster.Members)
	}
	return nil
}

// isStranded reports whether the server has run without a quorum for long. If it has joined a forced member
// that is gone, it gets none again, and keeps telling the others that they were removed. A learner does too.
func (t *turn) isStranded() bool {
	lasts := t.Cluster.Known == No && t.Now.Sub(t.Cluster.Lost) > reportAfter
	return lasts && t.Process.Running == Yes && !t.Local().hasLeader()
}

func (t *turn) answeredLately(instance string, since time.Time) bool {
	return slices.ContainsFunc(t.Peers, func(p Peer) bool {
		return p.InstanceID == instance && p.LastAt.After(since) && t.Now.Sub(p.LastAt) < rivalAge
	})
}

// hasVoter reports whether a member list has a voter: by ID, or by instance if the ID is unknown.
func hasVoter(members []Member, v Voter) bool {
	return slices.ContainsFunc(members, func(m Member) bool {
		return !m.Learner && (m.ID == v.ID || v.ID == 0 && m.Key() == v.Instance)
	})
}

func hasInstance(members []Member, instance string) bool {
	return slices.ContainsFunc(members, func(m Member) bool { return m.Key() == instance })
}

// isContinued reports whether the member list shows that the cluster continues the data on this
// disk: it still has this member, or two of the voters that it knew.
func (t *turn) isContinued() bool {
	return t.removed() == No || t.Cluster.continuesVoters(t.recordedVoters())
}

// missesRemoval reports whether a server waits for a cluster that has removed its member. Only peers
// that it knows tell it so: none if all were replaced meanwhile, or if it never received the data.
func (t *turn) missesRemoval() bool {
	waits := !t.Local().hasLeader() && t.Now.Sub(later(t.Process.Started, t.led)) > drainGrace
	return waits && t.Disk.Member != 0 && t.Cluster.At.After(t.Process.Started) && t.removed() == Yes
}

// exitReason returns why the server has ended. One that was stopped for its removal counts as told.
func (t *turn) exitReason() ExitReason {
	if t.Process.Reason == ExitStopped && !t.dropped.IsZero() && t.dropped.Equal(t.Process.Started) {
		return ExitRemoved
	}
	return t.Process.Reason
}
