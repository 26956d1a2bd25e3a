package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// failsChecksFor is how long a majority fails EC2's checks before it may be terminated, less the
// tenth by which the clock of an instance can be fast.
const failsChecksFor = 5 * time.Minute * 9 / 10

// noteStatusChecks notes since when the group has marked each instance unhealthy.
func (c *Checker) noteStatusChecks() {
	for _, n := range c.world.Nodes {
		if seen := c.instance(n); !n.Terminated && seen.markedAt == 0 {
			if in, _ := c.world.Cloud.Instance(n.ID); in.Health == "Unhealthy" {
				seen.markedAt = c.world.Now
			}
		}
	}
}

// isMarked reports whether the group marked an instance unhealthy at least this long ago.
func (c *Checker) isMarked(n *world.Node, since time.Duration) bool {
	at := c.instance(n).markedAt
	return at != 0 && c.world.Now-at >= since-time.Second
}

// releasesDeadHosts reports whether a command ends a hook that waits for a quorum.
func (c *Command) releasesDeadHosts() bool {
	n := c.daemon.world.Node(c.instance)
	switch {
	case c.outcome != "CONTINUE" || n == nil || c.daemon.world.Plan.Recover == 0:
		return false
	case n != c.daemon.node:
		return true
	}
	isWaiting := c.hook == world.LaunchingHook && voterOf(n, c.served()) == nil && !c.hadNoRoom() && !c.daemon.wasUnwanted()
	return isWaiting && !c.wasJustRemoved(n)
}

// releasesOnlyDead is C15.
func releasesOnlyDead(c *Command) error {
	if c.hook == "" || !c.releasesDeadHosts() {
		return nil
	}
	d, check := c.daemon, c.daemon.check
	check.hasReleased = true
	isDead := func(n *world.Node) bool { return n.Terminated || check.isMarked(n, failsChecksFor) }
	keepsQuorum := !check.takesMostVoters(isDead) && c.served() != nil
	other := d.world.Node(c.instance)
	switch {
	case keepsQuorum && !d.wasPaused():
		return fmt.Errorf("%s completes the hook %s of %s, although a quorum has not failed EC2's checks for five minutes", d.node, c.hook, other)
	case c.hook == world.TerminatingHook && !isDead(other):
		return fmt.Errorf("%s completes the termination of %s, which has not failed EC2's checks for five minutes", d.node, other)
	case check.archivesNow() && !d.wasPaused():
		return fmt.Errorf("%s completes the hook %s of %s, although the cluster serves and is archived", d.node, c.hook, other)
	}
	return nil
}

// archivesNow reports whether a quorum has served for two minutes, and the archive shows that.
func (c *Checker) archivesNow() bool {
	cluster := c.world.Served()
	if cluster == nil || !cluster.HasQuorum() || c.world.Plan.Archive == 0 || !c.isArchived() {
		return false
	}
	return slices.ContainsFunc(c.world.Running(), func(n *world.Node) bool {
		seen := c.instance(n)
		leads := n.Daemon.Agent != nil && n.Daemon.Agent.State() == states.LeadingHousekeeping
		return leads && seen.healthy && c.world.Now-seen.since > 2*time.Minute
	})
}
