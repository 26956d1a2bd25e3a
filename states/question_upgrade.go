package states

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// nextUpgrade returns the next change of server of this member, as the record of its lock. Without To there is none,
// and if one is wanted, the string says what prevents it. If the running patch is too old for the step to the next
// minor, the patch is upgraded first.
func (t *turn) nextUpgrade() (UpgradeLock, string) {
	lock := UpgradeLock{Owner: t.Self.ID, Member: t.Local().MemberID, From: t.Process.Minor, Index: t.lastOldEntry()}
	if t.isMigrating() {
		return lock, ""
	}
	to, why := t.nextMinor()
	step := stepBetween(lock.From, to)
	if why == "" && (!to.Known() || !step.Takes(t.Local().Version)) {
		patch, whyNot := t.nextPatch()
		if patch.Known() {
			to, lock.Patch = lock.From, patch
		} else if !to.Known() {
			why = whyNot
		}
	}
	if !to.Known() {
		var whyNot string
		if lock.Encryption, whyNot = t.nextEncryption(); lock.Encryption != AsConfigured {
			to, why = lock.From, ""
		} else if lock.Trust = t.nextTrust(); lock.Trust != "" {
			to, why = lock.From, ""
		}
		why = cmp.Or(why, whyNot)
	}
	if !to.Known() && why == "" && t.defragments() {
		to = lock.From
	}
	lock.To = to
	return lock, why
}

// lastOldEntry returns the raft index up to which an older server may have written the log. All older servers had
// stopped before the cluster version changed, and that change is a log entry itself.
func (t *turn) lastOldEntry() uint64 {
	if t.Cluster.Version == t.Process.Minor && t.Cluster.Settled != 0 {
		return t.Cluster.Settled
	}
	return t.Local().Applied
}

// nextPatch returns the installed patch of the running minor, if this member is to change to it. It changes to an older
// patch only if the configuration names that exact version, because the old files may have been restored by mistake.
func (t *turn) nextPatch() (patch Version, blocked string) {
	minor, running := t.Process.Minor, t.Local().Version
	installed := t.patchOf(minor)
	switch {
	case running.MinorOf() != minor || !installed.Known():
		return Version{}, ""
	case t.notExact(minor) != "":
		return Version{}, t.notExact(minor)
	case running.Less(installed) || installed.Less(running) && t.Exact == installed:
		return installed, ""
	case installed.Less(running):
		return Version{}, fmt.Sprintf("etcd %s is running and the installed %s is older: the next restart would downgrade it; configure %[2]s if that is intended", running, installed)
	}
	return Version{}, ""
}

// notExact returns that the installed server of a minor is not the exact version of the configuration; empty if it is.
func (t *turn) notExact(minor MinorVersion) string {
	installed := t.patchOf(minor)
	if t.Exact.MinorOf() != minor || !installed.Known() || installed == t.Exact {
		return ""
	}
	return fmt.Sprintf("etcd %s is configured, but the installed %s server is %s", t.Exact, minor, installed)
}

// patchOf returns the version of the installed server of a minor, if known.
func (o *Observation) patchOf(minor MinorVersion) Version {
	for _, v := range o.Patches {
		if v.MinorOf() == minor {
			return v
		}
	}
	return Version{}
}

// Changing reports whether this instance is to run another server than the running one.
func (o *Observation) Changing() bool {
	minor, running := o.Process.Minor, o.Cluster.Local.Version
	installed := o.patchOf(minor)
	runsOtherPatch := installed.Known() && running.MinorOf() == minor && running != installed
	return minor.Known() && (o.Wanted != minor || runsOtherPatch)
}

// nextMinor returns the next minor that a member is to run: one up, or back again while the cluster still permits it.
// If there is none although one is wanted, the string says why.
func (t *turn) nextMinor() (to MinorVersion, blocked string) {
	minor, version := t.Process.Minor, t.Cluster.Version
	switch {
	case !t.Wanted.Known() || !minor.Known() || t.Wanted == minor:
		return MinorVersion{}, ""
	case t.Cluster.Known != Yes || !version.Known():
		return MinorVersion{}, "waiting for the cluster version to be read"
	case t.Cluster.isPlaceholder(version):
		return MinorVersion{}, "waiting for the cluster version to settle"
	case t.Wanted.Less(minor) && version == minor:
		return MinorVersion{}, t.downgradeBlocked()
	case t.Wanted.Less(minor) && version.Less(firstPaddedLog):
		return MinorVersion{}, fmt.Sprintf("etcd %s cannot read the log written by %s: to go back, replace the instance", version, minor)
	case t.Wanted.Less(minor) && version.Less(t.Local().Storage):
		// 3.6 does not start on data of 3.7 (storage/schema newPlan). The server lowers the version of its data after
		// that of the cluster.
		return MinorVersion{}, fmt.Sprintf("waiting for etcd %s to migrate its data from version %s to %s", minor, t.Local().Storage, version)
	case t.Wanted.Less(minor):
		to = minor.previous() // other members still run the older minor, or a downgrade to it is enabled, so this member can run it too
	case version == minor:
		to = minor.Next()
	default:
		return MinorVersion{}, fmt.Sprintf("waiting for the other members to run etcd %s", minor)
	}
	switch {
	case !to.Known():
		return MinorVersion{}, fmt.Sprintf("this version of etcd-appliance knows no upgrade path from etcd %s to %s", minor, t.Wanted)
	case !t.isInstalled(to):
		return MinorVersion{}, fmt.Sprintf("the next step is etcd %s, and no %s server is installed", to, to)
	}
	if blocked = cmp.Or(t.notExact(to), t.flagGone(to)); blocked != "" {
		return MinorVersion{}, blocked
	}
	if step, patch := stepBetween(minor, to), t.patchOf(to); patch.Known() && patch.Less(step.Fit) {
		return MinorVersion{}, fmt.Sprintf("the installed %s server is %s, and versions before %s are not safe to use", to, patch, step.Fit)
	}
	return to, ""
}

// firstDowngrade is the first minor whose clusters support downgrades.
var firstDowngrade = MinorVersion{3, 6}

// downgradeBlocked returns why this member cannot be downgraded while the whole cluster runs its minor, and what an
// operator can do. The cluster version is lowered only by a request to etcd, and no instance can join until that is
// done. So an operator must decide it.
func (t *turn) downgradeBlocked() string {
	minor := t.Process.Minor
	to, why := minor.previous(), fmt.Sprintf("etcd %s cannot be downgraded: the whole cluster runs it", minor)
	switch {
	case minor.Less(firstDowngrade):
		return fmt.Sprintf("%s, and clusters before %s do not support downgrades", why, firstDowngrade)
	case t.Local().Downgrade == to:
		return fmt.Sprintf("downgrade to etcd %s enabled: waiting for all members to respond, so that etcd lowers the cluster version", to)
	case t.Local().Downgrade.Known():
		return fmt.Sprintf("waiting for etcd to confirm that the whole cluster runs %s again", t.Local().Downgrade)
	case !t.isInstalled(to):
		return fmt.Sprintf("%s; a downgrade to %s by etcdctl needs that version installed", why, to)
	case t.patchOf(to).Known() && t.patchOf(to).Less(stepBetween(to, minor).Least): // both run beside each other on the way back too
		return fmt.Sprintf("%s; a downgrade to %s by etcdctl needs %s or later installed instead of %s", why, to, stepBetween(to, minor).Least, t.patchOf(to))
	}
	var urls []string
	for i := range t.Cluster.Members {
		if m := &t.Cluster.Members[i]; m.Started() && isPlain(m.ClientURL) {
			urls = append(urls, m.ClientURL)
		}
	}
	etcdctl := "etcdctl --endpoints=" + strings.Join(urls, ",") + " downgrade"
	return fmt.Sprintf("%s; to go back, run: %s validate %s && %[2]s enable %[3]s; the members are then downgraded one at a time", why, etcdctl, to)
}

// isPlain reports whether a text from the member list means only itself to a shell. A member can publish any text, and
// operators paste what a report offers.
func isPlain(text string) bool { return strings.Trim(text, alphanumeric+":/.-_[]") == "" }

const alphanumeric = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

// UpgradeBlocked returns why the member of a lock must not be stopped for its upgrade now; empty if it may. Without
// that member the healthy ones must be a quorum. The cluster must have its desired size, because a cluster that has
// shrunk has a smaller quorum than intended. No member may be too old for the step. The health of the members must have
// been checked.
func (c *Cluster) UpgradeBlocked(lock *UpgradeLock, desired int) string {
	for i := range c.Members {
		m := &c.Members[i]
		switch {
		case !m.isVoter():
			return fmt.Sprintf("waiting for member %s to be a voter", m.Key())
		case m.Alarm != "":
			return fmt.Sprintf("member %s has raised an alarm: %s", m.Key(), m.Alarm)
		case m.ID == lock.Member && m.Health != Yes:
			return "waiting for the local member to be healthy"
		}
	}
	switch n, healthy := c.Voters(); {
	case n != desired:
		return fmt.Sprintf("waiting for the cluster to have %d members instead of %d", desired, n)
	case n < 3:
		return fmt.Sprintf("a cluster of %d cannot be upgraded without downtime: resize it to 3", n)
	case !c.canStopAny():
		return fmt.Sprintf("waiting: %d of %d voters are healthy, and without this one they have no quorum", healthy, n)
	}
	if m := c.behind(lock); m != nil {
		return fmt.Sprintf("waiting for member %s to run %s", m.Key(), (lock.Encryption - 1).purpose())
	}
	if why := c.distrust(lock); why != "" {
		return why
	}
	if lock.To.Less(lock.From) && c.runsAfter(lock.From) { // etcd enables a downgrade also in the middle of an upgrade
		return fmt.Sprintf("waiting for the newer members to go back to etcd %s: they cannot run beside %s", lock.From, lock.To)
	}
	step := stepBetween(lock.From, lock.To)
	return step.tooOld(c.Members)
}

// haltObsolete reports whether this instance has halted an upgrade that it would not repeat: another version is wanted
// by now, or its member, whose data may have been the cause, has been replaced.
func (t *turn) haltObsolete(next *UpgradeLock) bool {
	u := &t.Cluster.Upgrade
	halted := &u.Halted
	switch {
	case u.Known != Yes || t.Self.ID == "" || halted.Owner != t.Self.ID:
		return false
	case halted.Member != t.Local().MemberID:
		return true
	}
	switch halted.Change() {
	case ToEncryption:
		return t.Disk.Encryption >= halted.Encryption
	case ToTrust:
		return t.Disk.Trust == halted.Trust || next.Trust != halted.Trust
	case ToPatch:
		installed := t.patchOf(halted.To)
		return halted.matches(t.Local().Version) || installed.Known() && installed != halted.Patch
	case NoChange, ToMinor, Defragmentation:
	}
	return t.Wanted == t.Process.Minor || next.Change() == ToMinor && next.To != halted.To
}

// wantedSince returns since when all of these are true: this member wants another server, it is in a state that can
// request the lock, and the lock is unchanged.
func (t *turn) wantedSince() time.Time {
	return later(t.WantedSince, later(t.Cluster.Upgrade.Since, t.entered))
}

// wantedByAllSince returns since when every other member that wants another server knows it too.
func (t *turn) wantedByAllSince() time.Time {
	return later(t.wantedSince(), t.WantedSince.Add(t.WantedWithin))
}

// upgradeBlocked returns why the upgrade must wait: stale facts, a member that goes, or [Cluster.UpgradeBlocked].
func (t *turn) upgradeBlocked(lock *UpgradeLock) string {
	switch {
	case t.Ending.Announced == Yes: // Auto Scaling may be unable to confirm it
		return "waiting: the instance metadata announces a termination"
	case !t.hasCurrentGroup():
		return "waiting for the current state of the auto-scaling group"
	case t.Cluster.Known != Yes || t.Cluster.Asked.Before(t.entered) || t.Cluster.Asked.Before(t.Cluster.At):
		return "checking the other members"
	}
	for i := range t.Cluster.Members {
		m := &t.Cluster.Members[i]
		if m.Health != Yes && t.Group.Terminated(m.Key()) == Yes {
			return fmt.Sprintf("waiting for the leader to remove %s: instance terminated", m.Key())
		}
		if in, ok := t.Group.Instance(m.Key()); ok && in.Leaving && m.Health == Yes { // it counts on this server when it removes itself
			return fmt.Sprintf("waiting for %s to leave: instance is being terminated", m.Key())
		}
		if t.Local().Downgrade.Known() && lock.To.Less(lock.From) && !m.Version.Known() {
			return fmt.Sprintf("waiting for %s to respond: its server may be too new for etcd %s", m.Key(), lock.To)
		}
	}
	return t.Cluster.UpgradeBlocked(lock, t.Group.Desired)
}

// hasLeavingMember reports whether a healthy member's instance is being terminated, as for most of an
// instance refresh. It reports itself if it cannot leave.
func (t *turn) hasLeavingMember() bool {
	return slices.ContainsFunc(t.Cluster.Members, func(m Member) bool {
		in, _ := t.Group.Instance(m.Key())
		return in.Leaving && m.Health == Yes
	})
}

// othersRemain reports whether another voter does not run the target of the lock yet.
func (t *turn) othersRemain(lock *UpgradeLock) bool {
	for i := range t.Cluster.Members {
		if m := &t.Cluster.Members[i]; m.ID != lock.Member && !lock.doneBy(m) {
			return true
		}
	}
	return false
}

// logTooOld reports whether the next server would read old log entries on which it crashes.
func (t *turn) logTooOld() bool {
	lock := &t.Cluster.Upgrade.Lock
	return stepBetween(lock.From, lock.To).NewLog && t.Disk.Snapshot <= lock.Index
}

// holdsUpgradeLock reports whether this instance holds the upgrade lock, as far as it knows. After
// a restore it remembers the old cluster's lock.
func (t *turn) holdsUpgradeLock() bool {
	return t.Self.ID != "" && t.Cluster.Upgrade.Lock.Owner == t.Self.ID && !t.Disk.isNewlyRestored()
}

// flagGone returns that the next minor would not start with a flag that the operator has set; empty
// if it would.
func (t *turn) flagGone(to MinorVersion) string {
	step := stepBetween(t.Process.Minor, to)
	for _, flag := range t.EtcdFlags {
		if step.Drops(flag) {
			return fmt.Sprintf("etcd %s does not know --%s any more: remove it from --etcd-arg", to, flag)
		}
	}
	return ""
}
