package states

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// leave stops a daemon. The membership changes only if the instance is provably being terminated: a stopped daemon
// comes back with its data, and a cluster whose members left at every stop would shrink at every reboot.
func (t *turn) leave() verdict {
	p := &t.Process
	switch {
	case p.Running == Unknown:
		return verdict{why: "checking the etcd process"}
	case p.Running == No && t.mustSetAside():
		if o := t.origin(); o != continues {
			return t.discoverStray(o)
		}
		return verdict{
			why:      "the cluster may lack writes of this member: moving its data away",
			commands: []Command{SetAsideData{Why: OwnWrites, Keep: true}},
		}
	case p.Running == No && t.hasOnlyCopy() && t.hasTimeToRestore():
		return t.restoreData(Needs{Group: slow, Zone: slow, Peers: medium})
	case p.Running == No && t.startsRestored():
		return t.restart()
	case p.Running == No && t.mustRestart() && p.Reason == ExitRemoved:
		return t.runRemoved()
	case p.Running == No && t.mustRestart():
		v := t.restart()
		t.reportUnreadable(&v)
		return v
	case p.Running == No:
		return t.stopped()
	case p.Stopping:
		return verdict{why: "waiting for etcd to stop"}
	}
	// A server that does not answer may have been stopped under the lock, also by an earlier daemon. The lock then
	// stays: no other member may stop, and the next daemon could not roll back without it. If the instance is
	// terminated, the leader releases it.
	responds := t.Local().Answers == Yes && t.Cluster.Known == Yes
	if t.holdsUpgradeLock() && responds && t.Ending.hasTime(t.Now) {
		return verdict{
			why: "releasing the upgrade lock before leaving", needs: Needs{Cluster: fast, Wide: true},
			commands: t.releaseUpgradeLock("the daemon or its instance is stopping"),
		}
	}
	if t.terminatesWithOwnData() && t.Ending.hasTime(t.Now) && !t.endsWithGroup() {
		if v, busy := t.handOver(); busy {
			return v
		}
	}
	if t.terminationUnclear() {
		return verdict{why: "checking whether the instance is being terminated before stopping etcd"}
	}
	if t.Archive.Running && t.hasTimeToArchive() {
		return verdict{
			why: "archiving the last changes before etcd stops", commands: []Command{StopArchive{}},
			needs: Needs{Cluster: fast, Wide: true}, // others can leave meanwhile, and a stopped server lists no members
		}
	}
	why := "stopping etcd, keeping its membership"
	if t.Ending.Terminating == Yes {
		why = "instance is being terminated: stopping etcd"
	}
	stop := StopEtcd{Why: cmp.Or(t.Ending.Reason, "the daemon was asked to stop"), IsFinal: t.endsWithGroup()}
	return verdict{why: why, commands: append([]Command{stop}, t.recordLeft()...)}
}

// recordLeft records that this member has left, because the next daemon may find no member to ask.
func (t *turn) recordLeft() []Command {
	switch {
	case t.Ending.Terminating != Yes || !t.isReleased():
		return nil
	case !t.Disk.Joined || t.hasLeft():
		return nil // there is nothing to correct
	case t.mayHaveOwnWrites():
		return nil
	}
	return []Command{RecordJoined{votersToRecord(t.Cluster.Members).String()}}
}

// stopped is the end of a daemon whose server has stopped.
func (t *turn) stopped() verdict {
	v := verdict{why: "etcd has stopped", done: t.Ending.Shutdown == Yes}
	if !v.done {
		v.commands = t.recordLeft()
	}
	if !v.done && t.Archive.Configured && t.hasLeft() {
		v.needs.Cluster = restCluster // see outlivesCluster
	}
	t.saveLastWrites(&v)
	return v
}

// lastCheckWait is how long after SIGTERM a terminating member waits for the health of the others.
// Without a hook, the signal can be the first sign of the termination. The rest of [stopTimeout] is
// for the archive.
const lastCheckWait = 2 * time.Second

// handOver moves the leadership away and removes this member, if the others have a quorum without it. If they do not,
// it keeps serving until the instance is terminated or the daemon is asked to stop, because stopping earlier has no
// benefit.
func (t *turn) handOver() (verdict, bool) {
	// Only voters in the record can confirm the removal. And the next daemon would take those that have
	// left since for a sign that the server was forced.
	v := verdict{needs: Needs{Group: medium, Cluster: fast, Wide: true}, commands: t.recordVoters()}
	local := t.Local()
	me, listed := t.Cluster.Member(local.MemberID)
	next := t.successor(local.MemberID)
	leads := local.Leader == local.MemberID && next != nil && t.Process.Minor.MovesLeader()
	switch {
	case t.hasLeft():
		return v, false
	case local.Answers != Yes || t.Cluster.Known != Yes:
		v.why = "instance is being terminated, but the cluster does not respond: keeping etcd running"
		t.withdrawal.interrupt(t.Now)
	case !listed:
		return v, false // it has left
	case !t.hasFreshMembers():
		v.why = "instance is being terminated: checking the other members"
		t.withdrawal.interrupt(t.Now)
		return v, t.Ending.Shutdown != Yes || t.Now.Sub(t.Ending.Requested) < lastCheckWait
	case leads && t.staysInGroup(next) && t.followsGroup():
		// The leadership also moves if this member cannot leave yet: only the leader removes terminated members, and
		// without that the others may never have a quorum.
		return t.moveLeadership(v, next), true
	case !me.Learner && !t.Cluster.canRemove(me.ID):
		v.why = "instance is being terminated, but the other members have no quorum without it: keeping etcd running"
		v.report(TerminationUnsafe, v.why)
		t.withdrawal.interrupt(t.Now)
		t.makeRoom(&v)
	case !me.Learner && t.prepareRemoval(&v):
		return v, true
	case leads:
		// The next leader is leaving too. If it got the leadership earlier, it would give it back meanwhile, again and again.
		return t.moveLeadership(v, next), true
	default:
		v.why = "instance is being terminated: removing its member"
		v.commands = append(v.commands, RemoveMember{ID: me.ID, Name: me.Name, Address: me.Address, Why: "instance is being terminated", IsLeaving: true})
		return v, true
	}
	return v, t.Ending.Shutdown != Yes
}

// followsGroup reports whether the group is being read. If not, the next leader may be leaving too,
// and the two would pass the leadership back and forth, so that neither archives.
func (t *turn) followsGroup() bool { return t.Now.Sub(later(t.Group.At, t.entered)) <= 3*medium }

// prepareRemoval takes a voter out of DNS and hands over the claim, if there is time. It reports
// whether the removal waits for that.
func (t *turn) prepareRemoval(v *verdict) bool {
	if !t.mayWait() {
		return false
	}
	isRead := t.DNS.Configured && !t.DNS.At.Before(t.entered)
	t.withdrawal.advance(t.Observation, isRead && !t.published(t.Self.Address))
	if t.withdrawFromDNS(v) {
		t.makeRoom(v) // the last address stays in DNS until another instance has joined
		return true
	}
	return t.handOverClaim(v)
}

// claimReadWait is how long a leaving member waits for the claim to be read, which is impossible in
// an outage of Route53 or S3.
const claimReadWait = 30 * time.Second

// handOverClaim keeps this member until the claim lists a voter that stays, and reports whether it
// waits for that. Otherwise its termination would look like a total loss while their servers restart.
func (t *turn) handOverClaim(v *verdict) bool {
	r, u := &t.Claim.Record, &t.Cluster.Upgrade
	if t.Claim.At.Before(t.entered) && t.Now.Sub(t.withdrawal.began) < claimReadWait { // a follower does not poll it
		v.why, v.needs.Zone = "instance is being terminated: reading the claim", medium
		return true
	}
	if t.Claim.Exists != Yes || !t.claimIsOurs() {
		return false
	}
	staying := slices.DeleteFunc(t.voterList(), func(m ClaimMember) bool {
		in, _ := t.Group.Instance(m.ID)
		return !in.InGroup || m.ID == t.Self.ID
	})
	if len(staying) == 0 || slices.ContainsFunc(staying, func(m ClaimMember) bool { return r.Has(m.ID) }) {
		return false
	}
	if u.Lock.Owner != "" || r.Restore.Review { // then no daemon updates the claim
		return false
	}
	v.why, v.needs.Zone = "instance is being terminated: listing the remaining voters in the claim", slow
	if u.Known == Yes && t.Claim.Known == Yes && t.Claim.At.After(t.entered) {
		t.updateClaim(v)
	}
	return true
}

// makeRoom is the housekeeping of a leader that waits to leave. No instance
// can join while terminated ones are members, hold the upgrade lock, or are most of the claim.
func (t *turn) makeRoom(v *verdict) {
	switch u := &t.Cluster.Upgrade; {
	case u.Known != Yes || !t.Local().leads():
	case u.Lock.Owner == "":
		if removing := t.removeTerminated(v); removing != "" {
			v.why = "leader: " + removing
		}
		atMost(&v.needs.Zone, slow)
		if t.Claim.Known == Yes && t.Claim.At.After(t.entered) && !t.Claim.Record.Restore.Review {
			t.updateClaim(v)
		}
	default:
		if releasing := t.releaseTerminatedLock(v); releasing != "" {
			v.why = "leader: " + releasing
		}
	}
}

func (t *turn) moveLeadership(v verdict, next *Member) verdict {
	v.why = fmt.Sprintf("instance is being terminated: moving leadership to %s", next.Key())
	v.commands = append(v.commands, MoveLeader{To: next.ID})
	return v
}

// interruptionWait is how much of the two minutes of a spot interruption notice a member may wait.
// No hook extends them.
const interruptionWait = 90 * time.Second

// mayWait reports whether a terminating member has the time for steps that take a while. A hook
// provides it, and counts until it is known to be missing: the termination is known before the hook
// is read, and the hook holds the instance only after its load balancers have drained. If there is
// none after all, SIGTERM ends the wait.
func (t *turn) mayWait() bool {
	e, held := &t.Ending, t.Group.Hook.Holds == Terminating
	switch {
	case e.Shutdown == Yes:
		return false
	case !e.Interrupted.IsZero():
		return held && t.Now.Sub(e.Interrupted) < interruptionWait
	}
	return held || e.Hooked != No
}

// hasTriedDNSSince reports whether the hosted zone was read just now and after a moment, or has
// failed. Time alone proves nothing: the leader may have withdrawn the address since the last read.
func (t *turn) hasTriedDNSSince(moment time.Time) bool {
	moment = later(moment, t.Now.Add(-2*slow)) // longer than a request can take
	hasFailed := slices.ContainsFunc(t.Failures, func(f Failure) bool {
		return f.Code == ZoneFailing && !f.At.Before(moment) && f.Since.Before(f.At) // a pause makes one request fail
	})
	return hasFailed || !t.DNS.At.Before(moment)
}

// withdrawFromDNS removes a leaving member from DNS, and keeps it serving until the cached answers
// of clients have expired. It gives up if the address cannot be withdrawn: Route53 may reject
// changes for hours, and the record must not be empty.
func (t *turn) withdrawFromDNS(v *verdict) bool {
	if !t.DNS.Configured {
		return false
	}
	lifetime, read := t.dnsLifetime(), !t.DNS.At.Before(t.entered)
	v.needs.Zone = medium
	switch {
	case !t.withdrawal.absent.since.IsZero(): // the leader may have withdrawn it just now
		v.why = fmt.Sprintf("instance is being terminated: serving until DNS answers of the last %s have expired", lifetime)
		left := lifetime - t.Now.Sub(t.withdrawal.absent.since)
		if !t.withdrawal.wasPublished { // the first answers may be older than its publication
			left += absenceReads * medium
		}
		if left > slow { // each poll costs every member a quorum read, and many can leave together
			v.needs.Cluster = restCluster
		}
		if left > 0 && read {
			t.publishHTTPPort(v)
		}
		return left > 0
	case t.hasTriedDNSSince(t.withdrawal.deadline(lifetime)):
		return false
	case read && t.isMigrating() && t.isLastOwnVoter(): // DNS lists no external member
		return false
	case read:
		v.why, t.withdrawal.wasPublished = "instance is being terminated: withdrawing its address from DNS", true
		// This can take an hour, and Route53 allows the whole account five requests per second.
		v.needs.Zone = min(paceAfter(t.Now.Sub(t.entered)), slow)
		t.updateDNS(v)
	default:
		v.why, v.needs.Zone = "instance is being terminated: reading DNS, to withdraw its address", fast
	}
	return true
}
