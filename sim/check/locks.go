package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// locks are the locks of a cluster, and who holds the join lock.
type locks struct {
	cluster       *etcdfake.Cluster
	join          string
	upgrade, halt effects.EtcdKey
}

func locksOf(w *world.World) locks {
	c := w.Served()
	if c == nil {
		return locks{}
	}
	return locks{c, c.JoinOwner(), c.Key(effects.UpgradeLockKey), c.Key(effects.UpgradeHaltKey)}
}

// alone reports whether nothing else could change the locks during the command: the daemon was not paused, and no operator deleted one.
func (c *Command) alone() bool {
	b := &c.before
	return b.locks.cluster != nil && b.locks.cluster == c.after.cluster && c.daemon.process.Slept == b.slept && c.daemon.world.History.LocksDeleted == b.deleted
}

// noteUpgradeLock notes since when the upgrade lock is held.
func (c *Command) noteUpgradeLock() {
	if after := c.after.upgrade.Revision; c.alone() && after != c.before.locks.upgrade.Revision {
		u := &c.daemon.check.upgrade
		u.locked = after != 0
		u.since = c.daemon.world.Now
		u.gateOpen = false
		u.openAt = 0
		c.daemon.check.revision = 0 // so that the next event looks at the gate
	}
}

// changesOwnLocks is C5.
func changesOwnLocks(c *Command) error {
	if !c.lock || c.before.locks.cluster == nil || c.before.locks.cluster != c.after.cluster {
		return nil
	}
	d, err := c.daemon, c.changedOthersLock()
	if err == nil || d.excuses(decidedBeforePause, d.process.Slept != c.before.slept) || d.excuses(joinLockLost, !c.alone()) {
		return nil
	}
	return err
}

// changedOthersLock returns an error if a lock of another instance has changed during the command.
func (c *Command) changedOthersLock() error {
	id, before, after := c.daemon.node.ID, &c.before.locks, &c.after
	if err := c.changesOwn("upgrade lock", before.upgrade, after.upgrade); err != nil {
		return err
	}
	if err := c.changesOwn("halt", before.halt, after.halt); err != nil {
		return err
	}
	switch {
	case before.join == after.join:
		return nil
	case before.join != "" && before.join != id:
		return fmt.Errorf("%s takes or releases the join lock of %s", c.daemon.node, before.join)
	case after.join != "" && after.join != id:
		return fmt.Errorf("%s takes the join lock for %s", c.daemon.node, after.join)
	}
	return nil
}

func (c *Command) changesOwn(what string, keyBefore, keyAfter effects.EtcdKey) error {
	n := c.daemon.node
	before, after := effects.ParseUpgrade(keyBefore).Owner, effects.ParseUpgrade(keyAfter).Owner
	switch owner := c.daemon.world.Node(before); {
	case before == after:
		return nil
	case before != "" && before != n.ID && (owner == nil || !isTerminated(owner) && !c.isDiscarded(owner)):
		return fmt.Errorf("%s takes or releases the %s of %s, whose instance is not terminated", n, what, before)
	case after != "" && after != n.ID:
		return fmt.Errorf("%s takes the %s for %s", n, what, after)
	}
	return nil
}

// isTerminated asks AWS, because a node notices its termination up to a second later if it is stopped.
func isTerminated(n *world.Node) bool {
	in, ok := n.World.Cloud.Instance(n.ID)
	return !ok || in.State == awsfake.ShuttingDown || in.State == awsfake.Terminated
}

// isDiscarded reports whether an instance is no member any more, and its group will terminate it.
func (c *Command) isDiscarded(n *world.Node) bool {
	in, _ := n.World.Cloud.Instance(n.ID)
	member := slices.ContainsFunc(c.before.members, func(m states.Member) bool { return m.Name == n.ID })
	return !member && (in.Health != "Healthy" || strings.HasPrefix(in.Lifecycle, "Terminat"))
}

// waitsForUpgrade is C4 for removals and replacements.
func waitsForUpgrade(c *Command) error {
	if m := c.removesOther(); m != nil && m.ID != effects.ParseUpgrade(c.before.locks.upgrade).Member {
		return c.daemon.underUpgradeLock("removes member "+m.Key(), 0)
	}
	if c.replaces() && c.instance != effects.ParseUpgrade(c.before.locks.upgrade).Owner {
		return c.daemon.underUpgradeLock("replaces "+c.instance, 0)
	}
	return nil
}

// addsAfterUpgrade is C4 for additions: the join lock and the upgrade lock exclude each other.
func addsAfterUpgrade(c *Command) error {
	if d := c.daemon; c.added() {
		if err := d.underUpgradeLock("adds itself", d.join.ttl); err != nil && !d.excuses(joinLockLost, !d.relies()) {
			return err
		}
	}
	return nil
}

// underUpgradeLock returns an error if the upgrade lock was already held when the daemon decided.
func (d *daemon) underUpgradeLock(what string, grace time.Duration) error {
	u := &d.check.upgrade
	held := d.world.Now - u.since
	if u.locked && held > grace && !d.excuses(decidedBeforePause, held-d.process.Slept <= grace) {
		return fmt.Errorf("%s %s, although the upgrade lock has been held for %s", d.node, what, held)
	}
	return nil
}
