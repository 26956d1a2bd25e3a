package states

import (
	"fmt"
	"slices"
	"strings"
)

// An external member runs on a machine without this daemon: see [Member.Ours]. AWS proves nothing
// about it, so only an operator removes it (docs/decisions/0020-migration.md).

func (t *turn) joinsExisting() bool { return t.JoinsExisting(t.Existing) }

// isMigrating reports whether the cluster still has its old members. Until they are removed, the
// daemons keep its version, and stop it for no reason for which those members would not.
func (t *turn) isMigrating() bool { return t.IsMigrating(t.Existing) }

// mayBeMigrating is [turn.isMigrating] for a server that starts before a member list is known.
func (t *turn) mayBeMigrating() bool {
	return t.isMigrating() || t.hasUnrecordedJoin() && t.Cluster.Known != Yes
}

// hasUnrecordedJoin reports whether the group joins an existing cluster, and the record names no
// voters, as it does while one of them is external.
func (t *turn) hasUnrecordedJoin() bool { return t.joinsExisting() && t.Disk.Voters == "" }

// mayHaveForcedOutOld reports whether --force-new-cluster may have dropped the old members, with writes
// that only they have. It has not if the running server has listed them, or the cluster was restored.
func (t *turn) mayHaveForcedOutOld() bool {
	return !t.Process.isServer(t.server.listedExternal) && len(t.Claim.Record.Replaced) == 0
}

// awaitsCommit is the reason of an instance for which a migration has no room.
const awaitsCommit = "waiting for etcd-appliance migrate commit or finish: until then the old members alone stay a quorum"

// isSpare reports whether this instance is no member, only because the migration has no room for it.
func (t *turn) isSpare() bool {
	hasNoRoom := t.Cluster.Upgrade.Known == Yes && t.HasNoRoom(t.Existing)
	return t.State == Joining && t.waitsToBeAdded() && hasNoRoom
}

// waitsToBeAdded reports whether this instance has no data, and a cluster with a quorum does not list it.
func (t *turn) waitsToBeAdded() bool {
	return t.Disk.State == DiskEmpty && t.Cluster.Known == Yes && t.ownMember() == nil
}

// keepsOwnVoters reports whether the instances of all voters of the group stay in it.
func (t *turn) keepsOwnVoters() bool {
	return t.hasFreshMembers() && !slices.ContainsFunc(t.Cluster.Members, func(m Member) bool {
		return m.Ours() && (m.Health != Yes || !t.staysInGroup(&m))
	})
}

// voteBlocked returns why this instance may not become a voter beside external members; empty if it may.
func (t *turn) voteBlocked() string {
	switch {
	case t.HasNoRoom(t.Existing):
		return awaitsCommit
	case t.Cluster.Upgrade.Known != Yes && slices.ContainsFunc(t.Cluster.Members, isExternal):
		return "reading whether a migration is recorded"
	}
	return ""
}

// unreachableExternal returns why this instance could not replicate from an old member; empty if it
// can. A member's health says nothing of its peer URL, whose name only the old machines may resolve.
func (t *turn) unreachableExternal() string {
	if !t.isMigrating() {
		return ""
	}
	for i := range t.Cluster.Members {
		m := &t.Cluster.Members[i]
		responds := func(p Peer) bool { return p.Address == m.Address && p.Answers == Yes && p.ClusterID == t.Cluster.ID }
		if !m.Ours() && !slices.ContainsFunc(t.Peers, responds) {
			return fmt.Sprintf("waiting for the peer port of %s to respond: this instance must resolve and reach the advertised peer URL", m.Address)
		}
	}
	return ""
}

// mayHaveExternal reports whether external members may exist, also without a current member list.
func (t *turn) mayHaveExternal() bool {
	return slices.ContainsFunc(t.Cluster.Listed(), isExternal) || t.hasUnrecordedJoin()
}

// isOtherCluster reports whether a server at an address of --join is not in the cluster of the
// claim. The address may be mistyped, or reused.
func (t *turn) isOtherCluster(p *Peer) bool {
	named := p.Answers == Yes && slices.Contains(t.Existing, p.InstanceID)
	return named && t.Claim.Exists == Yes && !t.Claim.Record.isOf(p.ClusterID, t.PeerPort)
}

// existingMissing returns why an instance that may only join has found no cluster.
func (t *turn) existingMissing() string {
	for i := range t.Peers {
		if p := &t.Peers[i]; t.isOtherCluster(p) {
			return fmt.Sprintf("%s is in cluster %x, but the claim belongs to another one: correct --join, or delete the claim",
				p.Address, p.ClusterID)
		}
	}
	return "waiting for the existing cluster at " + strings.Join(t.Existing, ", ") + " to accept this instance: run etcd-appliance preflight"
}

// isLastOwnVoter reports whether every instance is known to go that could take this one's place in DNS.
func (t *turn) isLastOwnVoter() bool {
	return !slices.ContainsFunc(t.Cluster.Members, func(m Member) bool {
		return m.Ours() && !m.Learner && t.mayStay(m.Key())
	})
}

// hasLostJoinedGroup reports whether the instances that had joined are terminated, and nothing listens
// at the old hosts. The migration may have been finished before a leader could update the claim.
func (t *turn) hasLostJoinedGroup() bool {
	joined := slices.DeleteFunc(t.Claim.Record.voters(), func(v Voter) bool { return !IsInstanceID(v.Instance) })
	mayRun := func(v Voter) bool { return v.Instance != t.Self.ID && t.Group.Terminated(v.Instance) != Yes }
	mayListen := func(p Peer) bool { return slices.Contains(t.Existing, p.InstanceID) && p.Answers != No }
	areOldDown := t.Polled.After(t.entered) && !slices.ContainsFunc(t.Peers, mayListen)
	return len(joined) > 0 && !slices.ContainsFunc(joined, mayRun) && areOldDown
}

// firstOwnVoter returns the healthy voter with the lowest ID whose instance stays in the group; nil
// if there is none.
func (t *turn) firstOwnVoter() *Member {
	for i := range t.Cluster.Members {
		if m := &t.Cluster.Members[i]; m.Ours() && m.canLead() && t.staysInGroup(m) {
			return m
		}
	}
	return nil
}

// standsInForLeader reports whether this instance waits to join a cluster in which no daemon can lead.
func (t *turn) standsInForLeader() bool {
	waits := t.State == Joining && t.waitsToBeAdded() && t.hasFreshMembers()
	return waits && slices.ContainsFunc(t.Cluster.Members, isExternal) && t.firstOwnVoter() == nil
}

// hasExternalLeader reports whether an old member leads. A voter of the group takes the leadership,
// so this shows that the voter is unhealthy, and not only unreachable from this instance.
func (t *turn) hasExternalLeader() bool {
	return slices.ContainsFunc(t.Cluster.Members, func(m Member) bool { return m.Leads && isExternal(m) })
}
