package states

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// join makes this instance a voter of a running cluster. Under the join lock it is added as a learner (which does not
// change the quorum), starts, receives the data, and is promoted. The commands are not executed if the state changes.
func (t *turn) join() verdict {
	v := t.joinStep()
	v.commands = append(v.commands, t.releaseUpgradeLock("its owner is no longer a voter")...)
	return v
}

func (t *turn) joinStep() verdict {
	switch {
	case t.Disk.State == DiskMember && t.outlivesVoters():
		return t.makeWayForRestore()
	case t.Process.Running == Yes:
		return t.joinRunning()
	case t.Disk.State == DiskMember:
		return t.joinStopped()
	case t.Disk.State == DiskBroken:
		return verdict{
			why: "the data directory contains files, but no usable etcd data", needs: Needs{Cluster: fast},
			commands: []Command{SetAsideData{Why: "no usable member: " + t.Disk.Error}},
		}
	case t.Disk.State != DiskEmpty:
		return verdict{why: cmp.Or(t.Disk.Error, "checking the data directory")}
	}
	clusters := t.runningClusters()
	switch {
	case len(clusters) > 1:
		return move(StartOver, "found two clusters")
	case len(clusters) == 0:
		return move(StartOver, "the cluster no longer answers")
	}
	return t.joinWithoutData(clusters[0])
}

// makeWayForRestore ends a learner whose voters are all terminated. Its data is reviewed later.
func (t *turn) makeWayForRestore() verdict {
	const why = "all voters are terminated"
	v := verdict{why: why + ": this learner makes way for a restore", needs: joinNeeds()}
	switch {
	case t.Process.Running != Yes:
		v.commands = []Command{SetAsideData{Why: why}}
	case !t.Process.Stopping:
		v.commands = []Command{StopEtcd{Why: why}}
	}
	return v
}

// joinWithoutData handles an empty disk: the instance needs a new entry in the member list, and must start right after.
func (t *turn) joinWithoutData(p *Peer) verdict {
	v := verdict{needs: joinNeeds()}
	t.reportOtherGroup(&v)
	mine := t.ownMember()
	added := mine != nil && t.isFreshlyAdded(mine.ID) && !mine.Started()
	minor, unfit := t.joinMinor(p, added)
	switch {
	case t.isAwaitedBy(p):
		t.startAwaited(&v, p)
	case t.Cluster.Known != Yes:
		v.why = "waiting for the cluster to have a quorum"
	case t.Cluster.ID != p.ClusterID:
		v.why = fmt.Sprintf("waiting: the peers are in cluster %x, but the member list belongs to cluster %x", p.ClusterID, t.Cluster.ID)
	case t.Cluster.At.Before(t.Join.AddedAt):
		v.why, v.commands = "added to the cluster: reading the member list", t.renewJoinLock()
	case mine != nil && !added:
		t.removeOwnEntry(&v, mine)
	case unfit != "":
		// This case comes after the removal of the own entry, because an entry that never started prevents the cluster
		// version from being determined.
		v.why, v.commands = unfit, t.releaseJoinLock()
		v.report(JoinBlocked, unfit)
	case added:
		v.why, v.commands = fmt.Sprintf("added as member %x: starting etcd", mine.ID), t.renewJoinLock()
		t.startEmpty(&v, minor)
	case t.isSpare(): // it can wait for days, beside members that serve clients
		v.why, v.commands = awaitsCommit, t.releaseJoinLock()
		v.needs.Peers, v.needs.Cluster = slow, restMembers
	default:
		t.addSelf(&v, minor)
	}
	// The wait can last for hours, and each round sends requests to every member of a cluster that may be in trouble.
	waits := len(v.commands) == 0 && !added && t.Join.Owner != t.Self.ID
	if waits && t.Now.Sub(t.entered) >= reportAfter {
		v.needs.Peers, v.needs.Cluster = max(v.needs.Peers, medium), max(v.needs.Cluster, medium)
	}
	return v
}

// startEmpty starts the server of the member that the list has for this instance.
func (t *turn) startEmpty(v *verdict, minor MinorVersion) {
	if etcd := &t.Process; etcd.Exits > 1 && etcd.Reason != ExitRemoved { // a single exit may be chance, for example if the member list changed meanwhile
		v.report(EtcdCrashLoop, fmt.Sprintf("etcd exited %d times in a row: %s", etcd.Exits, etcd.Detail))
	}
	if t.startDue() {
		v.commands = append(v.commands, StartEtcd{
			Minor: minor, Name: t.Self.ID, Address: t.Self.Address, State: ClusterExisting, Token: t.Name, Cluster: t.initialCluster(),
			Plain: t.plainMembers(), Encryption: t.joinEncryption(minor), Migrating: t.isMigrating(), SeparatesPorts: t.separatesPorts(),
		})
	}
}

// isAwaitedBy reports whether the cluster of a peer has no quorum, and lists a voter that this instance may start. Before
// etcd 3.4 a new member votes at once, so a cluster of one has no quorum from the request until its second server runs.
// That voter is started even if the response was lost, or a server has run for it: it cannot be removed, and the other
// voter has every committed entry. In a larger cluster it must be the one that this daemon has added.
func (t *turn) isAwaitedBy(p *Peer) bool {
	lacksQuorum := t.Cluster.Known == No || t.Cluster.Known == Yes && !t.Cluster.hasQuorum()
	if !lacksQuorum || !t.unstartedIn(p) {
		return false
	}
	voters := votersIn(p.Members)
	isAdded := slices.ContainsFunc(voters, func(v Voter) bool { return t.isFreshlyAdded(v.ID) })
	return len(voters) == 2 || t.Cluster.Known == No && isAdded
}

// startAwaited starts that voter, from the member list of the peer.
func (t *turn) startAwaited(v *verdict, p *Peer) {
	listed, seen := *t, *t.Observation
	seen.Cluster.Members, listed.Observation = p.Members, &seen
	minor, unfit := listed.joinMinor(p, true)
	if unfit != "" {
		v.why = unfit
		v.report(JoinBlocked, unfit)
		return
	}
	v.why = "the cluster has no quorum without the voter that was added for this instance: starting etcd"
	listed.startEmpty(v, minor)
}

// reportOtherGroup says that this instance joins the cluster of another auto-scaling group. An operator moves the cluster, or has given both groups the
// same name by mistake.
func (t *turn) reportOtherGroup(v *verdict) {
	for i := range t.Cluster.Members {
		if in, known := t.Group.Instance(t.Cluster.Members[i].Name); known && in.OtherGroup && in.State == InstanceRunning {
			v.report(MemberUnknown, "this instance joins a cluster of another auto-scaling group, which has "+in.ID+": does that group have the same --cluster-name by mistake?")
			return
		}
	}
}

// isFreshlyAdded reports whether this daemon has added a member, and no server has run for it. The
// disk is empty, so its votes would be lost. An awaited voter starts in the turn that learns of its
// addition, so both times can be equal.
func (t *turn) isFreshlyAdded(member uint64) bool {
	hasRun := !t.Process.Started.Before(t.Join.AddedAt) && t.mayHaveVoted()
	return member == t.Join.Added && !hasRun
}

// removeOwnEntry removes an earlier member of this instance whose data is lost. If a server started under the old ID
// with an empty log, this member could vote twice in one term (etcd issue 3504). It needs no lock: no other instance
// may remove this member, and an instance that waits for it to become a voter would wait forever.
func (t *turn) removeOwnEntry(v *verdict, mine *Member) {
	if v.why = t.ownRemovalBlocked(mine); v.why != "" {
		return
	}
	v.why = fmt.Sprintf("removing the earlier member %x of this instance, whose data is lost", mine.ID)
	v.commands = []Command{RemoveMember{ID: mine.ID, Name: mine.Name, Address: mine.Address, Why: "earlier member of this instance, without data"}}
}

// addSelf adds this instance under the join lock, from a member list that was read under it. If something blocks that,
// it releases the lock, because the blocking operation may need the lock.
func (t *turn) addSelf(v *verdict, minor MinorVersion) {
	if v.why = t.addBlocked(); v.why != "" {
		v.commands = t.releaseJoinLock()
		return
	}
	if v.why = cmp.Or(t.voteBlocked(), t.unreachableExternal()); v.why != "" {
		v.commands = t.releaseJoinLock()
		return
	}
	if t.mayJoinFork() {
		v.why, v.commands = "waiting: the member list lacks most members of the claim, which may still be the cluster", t.releaseJoinLock()
		v.needs.Zone = slow
		return
	}
	if owner := t.Cluster.Upgrade.Lock.Owner; owner != "" {
		v.why, v.commands = "waiting for the upgrade lock held by "+owner, t.releaseJoinLock()
		return
	}
	v.commands = t.renewJoinLock()
	switch {
	case t.joinsWithoutLock() && minor.HasLearners():
		v.why = "requesting membership without the join lock: etcd grants no lock while its database is full"
		v.commands = []Command{AddMember{Address: t.Self.Address, Learner: true, Unlocked: true, Plain: t.joinEncryption(minor).PlainPeers()}}
	case t.Join.Owner != "" && t.Join.Owner != t.Self.ID:
		v.why = "waiting for the join lock held by " + t.Join.Owner
		if t.Now.Sub(t.Join.Refused) < medium { // each attempt is a write to the cluster
			v.commands = nil
		}
	case t.Now.Sub(t.Join.Held) >= joinLockTTL: // never held, or expired while the daemon was paused
		v.why = "acquiring the join lock"
	case t.Cluster.At.Before(t.Join.Held):
		v.why = "holding the join lock: reading the member list"
	default:
		v.why = "requesting membership"
		v.commands = append(v.commands, AddMember{Address: t.Self.Address, Learner: minor.HasLearners(), Plain: t.joinEncryption(minor).PlainPeers()})
	}
}

// joinMinor returns the server to join with: that of the cluster version, because members of etcd may differ by one
// minor at most, and a newer server must not receive its first snapshot from an older leader. It waits if the cluster
// version is only a placeholder. A member that was added does not wait, because the version is determined only after it
// has started.
func (t *turn) joinMinor(p *Peer, added bool) (MinorVersion, string) {
	minor := p.ClusterVersion
	placeholder := t.Cluster.isPlaceholder(minor)
	switch {
	case !minor.Known():
		return minor, "waiting for the cluster to determine its version"
	case placeholder && !(added && t.isInstalled(minor)):
		return minor, "waiting for the cluster version to settle"
	case !placeholder && t.Cluster.runsAfter(minor.Next()):
		// An operator began a downgrade before an upgrade was complete. A 3.7 server before 3.7.4 ends for good when it
		// reads what a 3.5 server writes at its start.
		return minor, fmt.Sprintf("waiting for the downgrade to etcd %s to end: the cluster has servers that are more than one minor version newer", minor)
	}
	return minor, cmp.Or(t.needsCertificates(), t.notInstalled(minor), t.harmsCluster())
}

// addBlocked returns why no member must be added now. etcd itself would reject some of these cases, but not all in
// every version: since 3.5.30 and 3.6.11 it accepts a second member that has not started, and then a single failure can
// cost the quorum.
func (t *turn) addBlocked() string {
	if self, _ := t.Group.Instance(t.Self.ID); t.Group.Known == Yes && !self.InGroup {
		return "waiting for the auto-scaling group to list this instance: it may be new, in the warm pool, in standby or leaving"
	}
	for i := range t.Cluster.Members {
		m := &t.Cluster.Members[i]
		switch {
		case m.Learner:
			return fmt.Sprintf("waiting for learner %s to become a voter", m.Key())
		case !m.Started():
			return fmt.Sprintf("waiting for member %s to start", m.Key())
		case m.Health == Yes:
			continue
		}
		if m.Ours() && t.Group.Terminated(m.Key()) == Yes {
			return fmt.Sprintf("waiting for the leader to remove %s: instance terminated", m.Key())
		}
		lacksJoin := t.Cluster.Migration.IsOpen() && len(t.Existing) == 0
		if m.Health == No && !m.Ours() && lacksJoin {
			return fmt.Sprintf("waiting for %s to be healthy: set --join again, because the migration is not finished", m.Key())
		}
		if m.Health == No {
			return fmt.Sprintf("waiting for %s to be healthy", m.Key())
		}
		return fmt.Sprintf("checking whether %s is healthy", m.Key())
	}
	return ""
}

// ownRemovalBlocked returns why the own entry must not be removed: the other members must keep their quorum.
func (t *turn) ownRemovalBlocked(mine *Member) string {
	if mine.Learner {
		return ""
	}
	n, healthy := t.Cluster.Voters()
	if mine.Health == Yes {
		return fmt.Sprintf("another server responds as member %x, which has this instance's address", mine.ID)
	}
	if !t.Cluster.canRemove(mine.ID) {
		return fmt.Sprintf("waiting: removing the earlier member of this instance would leave %d of %d voters healthy", healthy, n-1)
	}
	return ""
}

// initialCluster returns the member list as etcd requires it for a join: exactly the existing members, with any unique
// names.
func (t *turn) initialCluster() []ClaimMember {
	list := make([]ClaimMember, 0, len(t.Cluster.Members))
	for i := range t.Cluster.Members {
		m := &t.Cluster.Members[i]
		name := m.Name
		if m.Address == t.Self.Address {
			name = t.Self.ID
		} else if name == "" {
			name = fmt.Sprintf("unstarted-%x", m.ID)
		}
		list = append(list, ClaimMember{ID: name, Address: m.Address})
	}
	return list
}

// joinRunning handles a running server: once its member is listed as a learner, it requests the promotion.
func (t *turn) joinRunning() verdict {
	v := verdict{needs: joinNeeds(), commands: t.keepJoinLock()}
	local := t.Local()
	me, listed := t.Cluster.Member(local.MemberID)
	switch {
	case t.Process.Stopping:
		v.why = "waiting for etcd to stop"
	case t.missedPublishAck():
		v.why = "etcd has the data but does not serve: restarting it"
		v.commands = append(v.commands, StopEtcd{Why: "it missed the confirmation of its join, and would wait forever"})
	case t.wasDropped() && t.missesRemoval() && t.isRemovalConfirmed(): // it may be a voter already
		return t.stopRemoved()
	case t.votesInLostCluster():
		return move(Serving, "the member became a voter before the quorum was lost")
	case local.Answers != Yes:
		v.why = "waiting for etcd to answer"
		since := t.Now.Sub(t.Process.Started)
		if since > quickRestore { // receiving much data: that takes minutes, and the other members are busy with it
			v.needs.Peers, v.needs.Cluster = medium, medium
		}
		if since > startTimeout {
			v.report(JoinSlow, fmt.Sprintf("etcd has been receiving the cluster's data for more than %s: no other instance can join until it finishes", startTimeout))
		}
	case t.Cluster.Known != Yes || !listed:
		v.why = "waiting for this member to appear in the member list"
	case !me.Started():
		v.why = "waiting for etcd to announce itself to the cluster"
	case me.Learner:
		t.promoteCopy(&v, me)
	case !local.Serves():
		// The local server may learn of the promotion a moment after the member list shows it.
		v.why = "promoted to voter: waiting for etcd to follow the leader"
	default:
		return move(Serving, "the member is a voter")
	}
	return v
}

// publishAckTimeout is how long a joining server that has the data of the cluster may take to
// serve. After that it has missed the acknowledgement of its publish request.
const publishAckTimeout = 500 * time.Millisecond

// quickRestore is the longest time from the start of a joining server to its complete data for
// which another start serves before etcd repeats its request.
const quickRestore = 5 * time.Second

// missedPublishAck reports whether the server of a learner waits for an acknowledgement that it cannot receive. A
// server serves clients once the raft request that publishes its client URL was applied. If it installs a snapshot at
// the same moment, the snapshot contains that request, and the waiting function is not notified. etcd repeats the
// request only after its timeout of 7 s (seen in 3.7.3: server/etcdserver publishV3 and applySnapshot). After a restart
// it needs no snapshot, and serves at once.
// Only a learner is restarted, because the quorum does not depend on it. And only one with little data: a server that
// took long to restore a snapshot looks the same while it applies the entries written meanwhile. A restart would repeat
// all of that, or even require another snapshot.
func (t *turn) missedPublishAck() bool {
	me := t.ownMember()
	since := t.Local().Restored
	learner := me != nil && me.Learner && !t.Disk.Joined // the member list can be older than the promotion
	wasQuick := !since.IsZero() && since.Sub(t.Process.Started) <= quickRestore
	return learner && wasQuick && t.Now.Sub(since) >= publishAckTimeout
}

// joinStopped handles data whose server ended before its member became a voter.
func (t *turn) joinStopped() verdict {
	v := verdict{needs: joinNeeds(), commands: t.keepJoinLock()}
	if t.hasWrongCopy() {
		v.why, v.commands = wrongCopy+": joining again", []Command{SetAsideData{Why: "its copy differs"}}
		return v
	}
	switch t.exitReason() {
	case ExitRemoved:
		removed := t.runRemoved()
		removed.commands = append(v.commands, removed.commands...)
		return removed
	case ExitCorrupt, ExitStale:
		// The data of a learner is only a copy. The learner joins again with an empty disk.
		v.why = "the learner cannot continue: " + t.Process.Detail
		v.commands = append(v.commands, SetAsideData{Why: "learner could not continue"})
	default:
		v.why = "etcd exited before the member became a voter"
		if t.Process.Exits > 1 {
			v.report(EtcdCrashLoop, fmt.Sprintf("etcd exited %d times in a row before it became a voter: %s", t.Process.Exits, t.Process.Detail))
		}
		if t.startDue() {
			v.commands = append(v.commands, t.restartCommand())
		}
	}
	return v
}

// keepJoinLock renews the lock of a member that was added, unless it was removed since. Others must
// be able to join then, which also shows that they have no data that it could regroup with.
func (t *turn) keepJoinLock() []Command {
	if t.wasDropped() {
		return nil
	}
	return t.renewJoinLock()
}

// wasDropped reports whether the member that was added for this instance was removed again.
func (t *turn) wasDropped() bool { return t.isDroppedSince(t.Join.AddedAt) }
