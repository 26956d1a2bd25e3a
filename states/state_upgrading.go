package states

import (
	"cmp"
	"fmt"
	"time"
)

// upgrade is the state of the owner of the upgrade lock: it stops its server, starts the other one on the same data,
// and releases the lock once its member is healthy again. It derives every step from observations, so a daemon that was
// restarted in the middle continues where the previous one stopped.
func (t *turn) upgrade() verdict {
	v := t.upgradeStep()
	v.commands = append(t.recordVoters(), v.commands...) // members can leave meanwhile

	if t.removed() == Yes && !hasCommand[ReleaseUpgradeLock](v.commands) { // its data may have to wait for joins, which wait for the lock
		v.commands = append(v.commands, t.releaseUpgradeLock("the member list lacks its owner")...)
	}
	return v
}

func (t *turn) upgradeStep() verdict {
	switch {
	case !t.holdsUpgradeLock():
		return move(UpgradeEnded, "this member no longer holds the upgrade lock")
	case t.Process.Running == Unknown:
		return verdict{why: "checking the etcd process"}
	case t.Process.Stopping:
		return verdict{why: "waiting for etcd to stop", needs: upgradeNeeds()}
	case t.Process.Running != Yes:
		return t.startNewServer()
	case t.Process.Minor == t.Cluster.Upgrade.Lock.To && !t.runsOld():
		return t.checkNewServer()
	default:
		return t.stopOldServer()
	}
}

// runsOld reports whether the server has the minor of the lock, and is still to be stopped: it has the old patch, or a
// database that it is to defragment. If it does not answer, that is unknown, and the daemon waits for it as for the new
// server.
func (t *turn) runsOld() bool {
	lock, local := &t.Cluster.Upgrade.Lock, t.Local()
	switch lock.Change() {
	case Defragmentation:
		return t.defragments()
	case ToEncryption:
		return t.Disk.Encryption != lock.Encryption
	case ToTrust:
		return t.Disk.Trust != lock.Trust
	case ToPatch:
		return local.Answers == Yes && !lock.matches(local.Version)
	case NoChange, ToMinor: // the minor shows it
	}
	return false
}

func upgradeNeeds() Needs { return Needs{Group: slow, Cluster: fast, Wide: true} }

// stopOldServer handles the old server under the lock. It checks all conditions of the upgrade again, now under the
// lock. If one is no longer true, it releases the lock, because the operation that blocks the upgrade may need it
// (housekeeping does).
func (t *turn) stopOldServer() verdict {
	v := verdict{needs: upgradeNeeds()}
	u := &t.Cluster.Upgrade
	local := t.Local()
	next, why := t.nextUpgrade()
	switch {
	case t.Cluster.Known != Yes || u.Known != Yes || local.Answers != Yes:
		v.why = "holding the upgrade lock: waiting for the cluster to answer"
		return v
	case t.Cluster.Asked.Before(u.Since) || t.Cluster.Asked.Before(t.entered):
		v.why = "holding the upgrade lock: checking the members again"
		return v
	case u.Halted.Owner != "":
		why = u.Halted.haltedReason()
	case u.Lock.Patch.Known() && t.Process.Minor == u.Lock.To && t.Process.Started.After(u.Since):
		return t.haltWrongPatch(v)
	case !u.Lock.sameChange(&next):
		why = cmp.Or(why, "the desired version has changed")
	default:
		why = t.upgradeBlocked(&u.Lock)
	}
	if t.release.isRequested { // etcd can apply a request after its timeout, and another member would then stop too
		why = cmp.Or(why, "its release was already requested")
	}
	switch {
	case why != "":
		v.why = "releasing the upgrade lock: " + why
		v.commands = t.releaseUpgradeLock(why)
	case t.logTooOld():
		v.why = fmt.Sprintf("holding the upgrade lock: writing until etcd has taken a snapshot after entry %d, because etcd %s cannot read older logs", u.Lock.Index, u.Lock.To)
		v.commands = []Command{AdvanceLog{}}
	case local.Leader == local.MemberID && u.Lock.From.MovesLeader():
		next := t.successor(local.MemberID)
		v.why = fmt.Sprintf("holding the upgrade lock: moving leadership to %s", next.Key())
		v.commands = []Command{MoveLeader{To: next.ID}}
	default:
		v.why = fmt.Sprintf("holding the upgrade lock: stopping etcd %s to start %s", u.Lock.From, u.Lock.Goal())
		switch u.Lock.Change() {
		case Defragmentation:
			v.why = "holding the upgrade lock: restarting etcd, which defragments its database"
		case ToEncryption, ToTrust:
			v.why = "holding the upgrade lock: restarting etcd " + u.Lock.purpose()
		case NoChange, ToMinor, ToPatch:
		}
		v.commands = []Command{StopForUpgrade{Lock: u.Lock, Desired: t.Group.Desired}}
	}
	return v
}

// haltWrongPatch handles a started server whose version is not the one that the installed file reported. Another start
// would not change that.
func (t *turn) haltWrongPatch(v verdict) verdict {
	halted := t.Cluster.Upgrade.Lock
	halted.Why = fmt.Sprintf("the server that started is etcd %s", t.Local().Version)
	v.why = fmt.Sprintf("cannot upgrade to etcd %s: %s", halted.Goal(), halted.Why)
	v.report(UpgradeFailed, v.why)
	v.commands = []Command{HaltUpgrade{Lock: halted}}
	return v
}

// startNewServer handles a server that is not running. If it was stopped for the upgrade, the new one is started. If it
// ended by itself, the same one is restarted, because it was not stopped by a decision and the conditions of the
// upgrade must be checked first.
func (t *turn) startNewServer() verdict {
	lock, p := &t.Cluster.Upgrade.Lock, &t.Process
	mayRejectData := p.Minor == lock.To && lock.purpose() == "" // the new minor can take intact data for corrupt
	hasOtherProblem := t.Disk.State != DiskMember || p.Reason == ExitRemoved || p.Reason == ExitCorrupt && !mayRejectData
	if hasOtherProblem || lock.Change() == Defragmentation {
		return t.runStopped() // such problems are fixed first, and the lock is released after that
	}
	start := t.restartCommand() // it returns the new server if the data rejects the old one: the cluster version changed while the new one was running
	ranNew := p.Minor == lock.To && (lock.Encryption == AsConfigured || start.Encryption == lock.Encryption)
	switch {
	case p.Reason == ExitStopped:
		start.Minor, start.Encryption, start.Trust = lock.To, cmp.Or(lock.Encryption, start.Encryption), lock.Trust
	case ranNew && p.Exits >= failedStarts:
		return t.rollBackUpgrade(start)
	}
	v := verdict{needs: upgradeNeeds(), why: fmt.Sprintf("holding the upgrade lock: starting etcd %s on the existing data", start.Minor)}
	if t.startDue() {
		v.commands = []Command{start}
	}
	return v
}

// rollBackUpgrade returns to the old server. The cluster version cannot have changed, because this member did not run
// the new one. It first records the failure, for which the other members must have a quorum, and retries the new server
// meanwhile. After as many failures again, the others may have no quorum and wait for this member, so the old server is
// started without the record.
// After an upgrade of the patch the old server is no longer installed: the new one is retried until another is
// installed.
func (t *turn) rollBackUpgrade(start StartEtcd) verdict {
	u := &t.Cluster.Upgrade
	v := verdict{needs: upgradeNeeds(), why: fmt.Sprintf("etcd %s failed to start on the existing data: rolling back to %s", u.Lock.Goal(), u.Lock.From)}
	if u.Lock.Patch.Known() {
		v.why = fmt.Sprintf("etcd %s failed to start on the existing data: starting the installed %s again", u.Lock.Patch, u.Lock.From)
	}
	v.report(UpgradeFailed, fmt.Sprintf("the upgrade to etcd %s failed: %s", u.Lock.Goal(), t.Process.Detail))
	if u.Halted.Owner != t.Self.ID && t.Process.Exits < 2*failedStarts {
		halted := u.Lock
		halted.Why = t.Process.Detail
		v.why = fmt.Sprintf("etcd %s failed to start on the existing data: recording the failure and retrying", u.Lock.Goal())
		v.commands = []Command{HaltUpgrade{Lock: halted}}
		start.Minor = u.Lock.To
	} else {
		start.Minor = u.Lock.From
		if u.Lock.Encryption != AsConfigured {
			start.Encryption = u.Lock.Encryption - 1
		}
	}
	if t.startDue() {
		v.commands = append(v.commands, start)
	}
	return v
}

// checkNewServer waits until the member runs the new version and has been healthy for a while, because some versions
// fail only under load. A member that answers a linearizable read has applied everything that was written before
// (etcdserver/v3_server.go linearizableReadLoop), so no lag needs to be measured. The health of the other members does
// not matter here: a failure there is not related to this upgrade, and is handled once the lock is free.
func (t *turn) checkNewServer() verdict {
	v := verdict{needs: upgradeNeeds()}
	u, local := &t.Cluster.Upgrade, t.Local()
	me, listed := t.Cluster.Member(local.MemberID)
	switch {
	case local.Answers != Yes || t.Cluster.Known != Yes || t.Cluster.At.Before(t.Process.Started):
		v.why = fmt.Sprintf("waiting for etcd %s to serve", u.Lock.Goal())
		if since := t.Now.Sub(t.Process.Started); since > startTimeout {
			v.report(UpgradeSlow, fmt.Sprintf("etcd %s has not served for %s since its start: the upgrade lock is held until it does", u.Lock.Goal(), since.Round(time.Minute)))
		}
	case !listed || local.Leader == 0 || me.Health != Yes:
		v.why = "waiting for the member to be healthy"
	case me.Encryption < u.Lock.Encryption: // the others connect to the URL in the member list
		v.why = "waiting for the member list to show the URLs of this member"
	case t.Now.Sub(local.Since) < t.UpgradeSoak:
		v.why = fmt.Sprintf("etcd %s is running: it must stay healthy for %s before the next member is upgraded", u.Lock.Goal(), t.UpgradeSoak)
		v.needs.Cluster = restCluster
	default:
		v.why = fmt.Sprintf("etcd %s is running and healthy: releasing the upgrade lock", u.Lock.Goal())
		v.commands = t.releaseUpgradeLock("the member runs etcd " + u.Lock.Goal())
	}
	return v
}
