package states

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// housekeep is the state of the leader: it removes members whose instances were terminated, updates the claim and DNS,
// and reports what it cannot fix.
func (t *turn) housekeep() verdict {
	local := t.Local()
	switch {
	case t.Process.Running != Yes:
		return move(LostLeadership, "etcd has stopped")
	case local.Leader != local.MemberID || local.Protected: // both are 0 while it does not answer
		return move(LostLeadership, "etcd is no longer the leader")
	case t.holdsUpgradeLock():
		return move(UpgradeDue, "this member holds the upgrade lock")
	}
	v := verdict{needs: Needs{Group: restGroup, Zone: restZone, Cluster: restMembers, Wide: true}, commands: t.finishJoin()}
	if local.Answers != Yes || t.Cluster.Known != Yes {
		v.why, v.needs.Cluster = "leader: no quorum", fast
		return v
	}
	if !t.hasMemberFacts() {
		v.why, v.needs.Cluster = "leader: checking member health", fast
		return v
	}
	if t.yieldsWithoutGroup(&v) {
		return v
	}
	t.reportMembers(&v)
	t.reportSlowDisks(&v)
	if t.paused(&v) {
		t.publishWhilePaused(&v)
		return v
	}
	if t.movesLeaderOnWarning(&v) || t.leavesSlowDisk(&v) {
		return v
	}
	publishing := t.publish(&v)
	removing := t.removeTerminated(&v)
	v.why = "leader: " + cmp.Or(removing, t.unreachableReason(), t.unhealthyReason(), publishing, healthyReason) // the first that is not empty
	t.planUpgrade(&v)
	return v
}

// publish updates the claim and DNS, and returns what remains to be done.
func (t *turn) publish(v *verdict) string {
	const reading = "reading the DNS records and the claim" // another leader may have changed what was read before
	if t.Claim.Known != Yes || t.Claim.At.Before(t.entered) {
		v.needs.Zone = fast
		return reading
	}
	if t.claimIsOurs() && t.Claim.Record.Restore.Review {
		v.needs.Zone = min(paceAfter(t.Now.Sub(t.entered)), slow) // the cluster is down until the approval is read
		return reviewReason
	}
	if t.isNewlyApproved() { // the command ends when the claim is closed
		return approvedReason
	}
	if t.awaitsAuth() {
		v.commands = append(v.commands, EnableAuth{})
		return "enabling authentication"
	}
	t.updateClaim(v)
	t.recordHistory(v)
	if t.DNS.Configured && t.DNS.At.Before(t.entered) {
		v.needs.Zone = fast
		return reading
	}
	if t.updateDNS(v) {
		return "updating DNS"
	}
	return ""
}

// publishWhilePaused keeps DNS in step with the members' health: the owner of the lock may be cut off.
func (t *turn) publishWhilePaused(v *verdict) {
	switch {
	case !t.DNS.Configured || t.Cluster.Upgrade.Known != Yes:
	case t.DNS.At.Before(t.entered) || t.Claim.Known != Yes || t.Claim.At.Before(t.entered):
		v.needs.Zone = medium
	case !t.Claim.Record.Restore.Review:
		t.updateDNS(v)
	}
}

const ofAnotherCluster = "instance of another cluster"

// isOfAnotherCluster reports whether the owner of a lock or halt is no member, and is in another
// group. etcdctl make-mirror copies such keys. An owner that EC2 does not list counts as terminated.
func (t *turn) isOfAnotherCluster(l *UpgradeLock) bool {
	in, _ := t.Group.Instance(l.Owner)
	_, isListed := t.Cluster.Member(l.Member)
	return in.OtherGroup && !isListed && !hasInstance(t.Cluster.Members, l.Owner)
}

// paused reports whether housekeeping is paused, because a member is upgrading: only one change at a
// time. The leader releases the lock of an owner that is provably terminated, given up by its group
// without a healthy member, condemned and no member any more, or of another cluster. Otherwise only
// the owner or an operator releases it.
func (t *turn) paused(v *verdict) bool {
	u := &t.Cluster.Upgrade
	owner := u.Lock.Owner
	gone := t.Group.gone(owner)
	if gone != "" && t.Group.Terminated(owner) != Yes && t.mayServe(owner) {
		gone = ""
	}
	m, listed := t.Cluster.Member(u.Lock.Member)
	wasRemoved := !listed && u.Lock.Member != 0 && !hasInstance(t.Cluster.Members, owner)
	isUnhealthy := listed && m.Name == owner && m.Health == No
	if gone == "" && wasRemoved {
		gone = t.condemned(owner)
	}
	if gone == "" && t.isOfAnotherCluster(&u.Lock) {
		gone = ofAnotherCluster
	}
	switch {
	case u.Known != Yes:
		v.why = "leader: waiting for the upgrade lock to be read"
	case owner == "" && t.isOfAnotherCluster(&u.Halted):
		v.commands = append(v.commands, ReleaseUpgradeLock{Lock: u.Halted, Halted: true, Why: ofAnotherCluster})
		return false
	case owner == "" && u.Halted.Owner != t.Self.ID && t.Group.Terminated(u.Halted.Owner) == Yes:
		v.commands = append(v.commands, ReleaseUpgradeLock{Lock: u.Halted, Halted: true, Why: "instance terminated"})
		return false
	case owner == "":
		return false
	case gone != "":
		v.why = fmt.Sprintf("leader: releasing the upgrade lock of %s: %s", owner, gone)
		v.commands = append(v.commands, ReleaseUpgradeLock{Lock: u.Lock, Why: gone})
	case isUnhealthy && t.removalReason(m) != "" && t.Cluster.canRemove(m.ID):
		// The owner may only be paused. Without its member it can do no harm, and its lock can be released.
		v.why = fmt.Sprintf("leader: removing %s, which holds the upgrade lock: %s", owner, t.removalReason(m))
		v.commands = append(v.commands, RemoveMember{ID: m.ID, Name: m.Name, Address: m.Address, Why: t.removalReason(m)})
	case u.Lock.Change() == NoChange: // somebody has written the key, or a newer daemon whose record this one cannot read
		v.why = "leader: not adding or removing members while the upgrade lock has a value that this daemon cannot read"
		if t.Now.Sub(u.Since) > reportAfter {
			v.report(UpgradeLockHeld, fmt.Sprintf("the upgrade lock has the value %q, which this daemon cannot parse: no instance joins, and no member is removed. "+
				"Unless a newer daemon is upgrading its member, run: etcd-appliance unlock", u.Lock.Why))
		}
	default:
		v.why = fmt.Sprintf("leader: not adding or removing members while %s %s", owner, u.Lock.Work())
		if since := t.Now.Sub(u.Since); since > startTimeout {
			v.report(UpgradeLockHeld, fmt.Sprintf("%s has held the upgrade lock for %s: no member is added or removed until it is released", owner, since.Round(time.Minute)))
		}
	}
	v.needs.Cluster, v.needs.Group = restCluster, min(v.needs.Group, slow)
	if t.Now.Sub(u.Since) < newLockPeriod {
		v.needs.Cluster = fast
	}
	return true
}

// reportMembers reports the problems of the members, and sets the polling intervals accordingly.
func (t *turn) reportMembers(v *verdict) {
	for i := range t.Cluster.Members {
		m := &t.Cluster.Members[i]
		if in, known := t.Group.Instance(m.Name); known && in.OtherGroup && in.State == InstanceRunning {
			v.report(MemberUnknown, in.ID+" is a member, and in another auto-scaling group: does that group have the same --cluster-name by mistake?")
		}
		if m.RefusesClients {
			v.report(MemberUnhealthy, fmt.Sprintf("member %x (%s) accepts no new client connection: etcd may be out of file descriptors, or its daemon frozen", m.ID, m.Key()))
		}
		if m.Health == Yes && !m.Learner {
			continue
		}
		since := t.Now.Sub(m.Unhealthy)
		if m.Unhealthy.IsZero() {
			since = 0 // not checked, or a healthy learner
		}
		if since < reportAfter {
			v.needs.Cluster = fast
		}
		atMost(&v.needs.Cluster, medium) // it can last for days, and each round is a linearizable read of every member
		v.needs.Group = min(v.needs.Group, paceAfter(since))
		if m.Health != No || m.Ours() && t.Group.Terminated(m.Key()) == Yes {
			continue
		}
		switch in, _ := t.Group.Instance(m.Key()); {
		case since < drainGrace:
		case t.Cluster.twin(m) != nil:
			v.report(MemberUnknown, fmt.Sprintf("member %x was added by hand with the address of %s, and has never started: do not terminate that instance", m.ID, t.Cluster.twin(m).Key()))
		case m.Learner && in.State == InstanceRunning: // it may be receiving gigabytes, and its own daemon reports failures
			if since >= startTimeout {
				v.report(JoinSlow, fmt.Sprintf("%s has been joining for more than %s: no other instance can join until it finishes", m.Key(), startTimeout))
			}
		case m.Ours() && in.isOutside():
			v.advise(MemberUnhealthy, fmt.Sprintf("member %x (%s) is unhealthy, and no group replaces its instance", m.ID, m.Key()), Remedy{Terminate, in.ID})
		case in.State == InstanceRunning && in.Left.IsZero():
			v.advise(MemberUnhealthy, fmt.Sprintf("member %x (%s) is unhealthy while its instance runs", m.ID, m.Key()), Remedy{Investigate, in.ID})
		case in.State == InstanceStopped:
			v.advise(MemberUnhealthy, fmt.Sprintf("member %x (%s) is unhealthy, because its instance is stopped", m.ID, m.Key()), Remedy{Terminate, in.ID})
		case !m.Ours() && t.isMigrating():
			v.report(MemberUnknown, fmt.Sprintf("the old member %s at %s is unhealthy: repair it, or run etcd-appliance migrate finish or migrate leave", m.Name, m.Address))
		case !m.Ours():
			v.report(MemberUnknown, fmt.Sprintf("member %x (%s at %s) is unhealthy, and AWS does not know that name: remove it if its machine no longer exists", m.ID, m.Name, m.Address))
		}
	}
	t.reportAlarm(v)
	t.reportDatabase(v)
	if v.reports = append(v.reports, t.Group.Lacks...); len(t.Group.Lacks) > 0 {
		atMost(&v.needs.Group, recheck)
	}
	if t.Group.Known != Yes {
		v.needs.Group = medium
	}
	if len(t.Group.Silent) > 0 && t.Now.Sub(t.Group.At) > 2*restGroup {
		v.report(RegionUnreachable, fmt.Sprintf("AWS does not answer in %s: upgrades are paused, and members missing from AWS responses are kept", strings.Join(t.Group.Silent, ", ")))
	}
	if n, _ := t.Cluster.Voters(); t.Group.Known == Yes && n != t.Group.Desired {
		atMost(&v.needs.Cluster, medium) // it lasts for as long as EC2 has no capacity
	}
}

// reportAlarm reports an alarm and its remedy once for the cluster, because every member reports it.
func (t *turn) reportAlarm(v *verdict) {
	i := slices.IndexFunc(t.Cluster.Members, func(m Member) bool { return m.Alarm != "" })
	if i < 0 {
		return
	}
	switch alarm := t.Cluster.Members[i].Alarm; alarm {
	case noSpace: // see reportDatabase
	case corrupt: // see clearCorrupt
	default:
		v.report(EtcdAlarm, "etcd has raised the alarm "+alarm)
	}
}

// recordHistory adds this cluster to its history.
func (t *turn) recordHistory(v *verdict) {
	h := &t.Cluster.History
	writable := t.Local().Revision > 0 && t.Local().Alarm == "" // 2.3 has no v3 keys, and reports no revision
	if writable && t.claimIsOurs() && !h.EndsWith(t.Cluster.ID) && !t.isMigrating() {
		v.commands = append(v.commands, RecordHistory{History{last(append(t.replacedClusters(), t.Cluster.ID), maxHistory), h.Revision, t.Name}})
	}
}

// reportDatabase reports a database that will be full, or is. It advises deleting keys only after
// a compaction has shown that history is not the cause.
func (t *turn) reportDatabase(v *verdict) {
	const isFull = "the database is full (alarm NOSPACE): clients cannot write"
	most, a := t.mostUsed(), &t.Archive
	nearlyFull, tooFull := t.liveDataTakes(quotaReported, &t.nearlyFull), t.liveDataTakes(quotaShort, &t.tooFull)
	full := slices.ContainsFunc(t.Cluster.Members, func(m Member) bool { return m.Alarm == noSpace })
	old := slices.IndexFunc(t.Cluster.Members, func(m Member) bool { return !m.Ours() && m.Database.spent() })
	switch {
	case full && old >= 0: // it has no daemon
		advice := "run etcdctl defrag on it, or raise its quota"
		if tooFull {
			advice = "delete keys and " + advice
		}
		v.report(DatabaseFull, fmt.Sprintf("%s; the external member %s has reached its quota: %s", isFull, t.Cluster.Members[old].Name, advice))
	case full && tooFull:
		v.report(DatabaseFull, fmt.Sprintf("%s; the data takes %d %% of the quota: delete keys, or raise the quota", isFull, most)+t.nameLargest(v))
	case full && most >= quotaShort:
		v.report(DatabaseFull, isFull+" until its history is compacted")
	case full:
		v.report(DatabaseFull, isFull+" until every member has defragmented it")
	case nearlyFull:
		v.report(DatabaseNearlyFull, fmt.Sprintf("the data takes %d %% of the database's quota: delete keys, or raise the quota; at 100 %% clients cannot write", most)+t.nameLargest(v))
	case most >= quotaReported && a.Running && a.behind(t.Now) > archiveDelay:
		v.report(DatabaseNearlyFull, fmt.Sprintf("the database takes %d %% of its quota, and keeps the history that is not archived yet: repair the archive, or raise the quota", most))
	}
}

// movesLeaderOnWarning moves the leadership away from an instance that AWS will stop or terminate,
// so that this causes no election. The target is a healthy voter whose instance stays in the group,
// as far as known. It is tried once for each announcement, for two reasons: the next leader may
// have an announcement too, and move the leadership back, and the cluster accepts no writes during
// an attempt that fails.
func (t *turn) movesLeaderOnWarning(v *verdict) bool {
	e := &t.Ending
	if e.Warned == "" || e.Warned == e.Yielded || !t.Process.Minor.MovesLeader() {
		return false
	}
	to := t.successor(t.Local().MemberID)
	if to == nil || !t.staysInGroup(to) {
		return false
	}
	v.why = fmt.Sprintf("leader: AWS will stop or terminate this instance: moving leadership to %s", to.Key())
	v.commands = append(v.commands, MoveLeader{To: to.ID, At: e.Warned})
	return true
}

// mayYield reports whether this member has led for long enough to move the leadership, and has not just tried.
func (t *turn) mayYield(led, pause time.Duration) bool {
	return t.Process.Minor.MovesLeader() && t.Now.Sub(t.entered) >= led && t.Now.Sub(t.Upkeep.YieldedAt) >= pause
}

// yieldsWithoutGroup moves the leadership away from a daemon that was restarted after its instance was
// detached. It knows neither the cluster's name nor its instances, so it can do no housekeeping.
func (t *turn) yieldsWithoutGroup(v *verdict) bool {
	if !t.Group.Detached || !t.mayYield(slow, leadsFor) {
		return false
	}
	to := t.successor(t.Local().MemberID)
	if to != nil {
		v.why = "leader: this instance is in no auto-scaling group: moving leadership to " + to.Key()
		v.commands = append(v.commands, MoveLeader{To: to.ID})
	}
	return to != nil
}

// leavesSlowDisk moves the leadership away from a slow disk. Every change waits for the disk of the
// leader, because etcd handles the answers of the others in the same loop
// (server/etcdserver/raft.go). A follower with a slow disk delays nothing while the others are a
// quorum.
func (t *turn) leavesSlowDisk(v *verdict) bool {
	own := t.SpeedOf(t.Local().MemberID)
	if own.Fastest < SlowWrite || !t.mayYield(leadsFor, yieldPause) {
		return false
	}
	var best *Member
	for i := range t.Cluster.Members {
		m := &t.Cluster.Members[i]
		other := t.SpeedOf(m.ID)
		fast := other.Slowest != 0 && muchSlower*other.Slowest <= own.Fastest
		isFit := fast && m.canLead() && t.staysInGroup(m)
		if isFit && (best == nil || m.Applied > best.Applied) {
			best = m
		}
	}
	if best == nil {
		return false
	}
	v.why = "leader: the disk of this instance is slow: moving leadership to " + best.Key()
	v.commands = append(v.commands, MoveLeader{To: best.ID})
	return true
}

// reportSlowDisks reports disks that are slow for minutes, compared with the fastest one. The text
// has no figures, because they change all the time.
func (t *turn) reportSlowDisks(v *verdict) {
	var fastest time.Duration
	for _, s := range t.Speeds {
		if s.Write != 0 && (fastest == 0 || s.Write < fastest) {
			fastest = s.Write
		}
	}
	for _, s := range t.Speeds {
		m, ok := t.Cluster.Member(s.Member)
		if ok && s.Over >= reportAfter && s.Write >= max(SlowWrite, muchSlower*fastest) {
			v.report(DiskSlow, fmt.Sprintf("the disk of %s is much slower than that of another member", m.Key()))
		}
	}
}

// nameLargest returns the end of a report of too much data.
func (t *turn) nameLargest(v *verdict) string {
	atMost(&v.needs.Sizes, time.Minute)
	if slices.ContainsFunc(t.Access.Applications, func(a Application) bool { return a.SizeAt.IsZero() }) {
		return ""
	}
	// The keys outside all grants are not measured, so the application must have a large part of the whole.
	isLarge := func(a Application) bool { return 4*a.Size >= t.Local().Database.InUse }
	if !slices.ContainsFunc(t.Access.Applications, isLarge) {
		return ""
	}
	return "; " + t.largest(func(a Application) int64 { return a.Size }) + " has the most data"
}
