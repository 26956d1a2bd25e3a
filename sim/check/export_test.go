package check

import "github.com/etcd-appliance/etcd-appliance/sim/world"

// VoterOf is the started voter that an instance is in a cluster; nil if it is none.
var VoterOf = voterOf

// HasLostCause reports whether a daemon will release a halt without an operator.
var HasLostCause = (*Checker).hasLostCause

// RemovalBreaks lists the invariants that a daemon would violate if it removed a member now.
func (c *Checker) RemovalBreaks(by *world.Daemon, member uint64) (ids []string) {
	remove := &Command{daemon: c.daemons[by], name: removeMember, member: member}
	for i := range checks {
		if before := checks[i].Before; before != nil && before(remove) != nil {
			ids = append(ids, checks[i].ID)
		}
	}
	return ids
}

// UpgradeLocked reports whether the upgrade lock was taken before this moment.
func (c *Checker) UpgradeLocked() bool { return c.upgrade.locked && c.world.Now > c.upgrade.since }

// FailedToReadLocks reports whether a daemon got an error when it last read the locks.
func (c *Checker) FailedToReadLocks(p *world.Daemon) bool {
	return c.daemons[p].answers.failed&theLocks != 0
}

// Fail is what a check does with a violation.
func (c *Checker) Fail(invariant string, violation error) { c.fail(invariant, violation) }
