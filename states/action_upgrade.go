package states

import (
	"cmp"
	"fmt"
	"time"
)

// leaderWait is how long a leader leaves a free upgrade lock to its followers. Only the followers
// know whether they want it.
const leaderWait = 20 * time.Second

// planUpgrade requests the upgrade lock if the member wants another server than the running one, or
// adds to the reason what it waits for. It checks the health of the other members only while the
// lock is free.
func (t *turn) planUpgrade(v *verdict) {
	lock, why := t.nextUpgrade()
	u := &t.Cluster.Upgrade
	switch {
	case t.haltObsolete(&lock):
		v.commands = append(v.commands, ReleaseUpgradeLock{Lock: u.Halted, Halted: true, Why: "the member or its configuration has changed since"})
		return
	case !lock.To.Known() && why == "":
		return
	case !lock.To.Known():
	case u.Known != Yes:
		why = "waiting for the upgrade lock to be read"
	case u.Halted.Owner != "":
		why = u.Halted.haltedReason()
	case u.Lock.Owner != "":
		why = "waiting for the upgrade lock held by " + u.Lock.Owner
	default:
		pace := paceAfter(t.Now.Sub(t.wantedSince()))
		v.needs.Group, v.needs.Wide = min(cmp.Or(v.needs.Group, pace), pace), true
		why = t.acquireUpgradeLock(v, lock)
	}
	progress := t.describeChange(&lock) + why
	isExpected := u.Lock.Owner != "" || lock.Change() == Defragmentation || u.Halted.Owner == "" && t.hasLeavingMember()
	if t.Now.Sub(t.wantedByAllSince()) > reportAfter && !isExpected {
		v.report(UpgradeBlocked, progress)
	}
	if t.Now.Sub(t.wantedSince()) < newLockPeriod {
		v.needs.Cluster = fast // the setting is new, or the lock has just changed its owner
	}
	v.why += "; " + progress
}

// describeChange returns the running and the wanted version, if they differ.
func (t *turn) describeChange(next *UpgradeLock) string {
	if t.Wanted != t.Process.Minor {
		return fmt.Sprintf("etcd %s to %s: ", t.Process.Minor, t.Wanted)
	}
	switch next.Change() {
	case ToPatch:
		return fmt.Sprintf("etcd %s to %s: ", t.Local().Version, next.Patch)
	case ToEncryption, ToTrust:
		return fmt.Sprintf("etcd is to run %s: ", next.purpose())
	case Defragmentation:
		return "the database is to be defragmented: "
	case NoChange, ToMinor:
	}
	return ""
}

// acquireUpgradeLock requests the lock if nothing blocks the upgrade. It returns that, or what
// blocks it.
func (t *turn) acquireUpgradeLock(v *verdict, lock UpgradeLock) string {
	local := t.Local()
	if why := t.upgradeBlocked(&lock); why != "" {
		return why
	}
	switch leads := local.Leader == local.MemberID; {
	case leads && t.othersRemain(&lock) && t.Now.Sub(t.wantedByAllSince()) < leaderWait:
		return "waiting for the followers to upgrade first"
	case leads && lock.Change() == Defragmentation && t.othersDefragment():
		return "waiting for the followers to defragment theirs first"
	}
	v.commands = append(v.commands, HoldUpgradeLock{Lock: lock})
	return "acquiring the upgrade lock"
}

// releaseUpgradeLock releases the lock if this instance holds it.
func (t *turn) releaseUpgradeLock(why string) []Command {
	if !t.holdsUpgradeLock() {
		return nil
	}
	return []Command{ReleaseUpgradeLock{Lock: t.Cluster.Upgrade.Lock, Why: why}}
}
