package check

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// idleAge is how long a server can have done nothing until it counts as down: a daemon asks each server to do something right before it
// acts, and waits for the answer.
const idleAge = 10 * time.Second

// quorums are the clusters with a quorum of voters whose servers are up. A server that was asked to stop counts as down, and so does one
// that hangs or waits for its disk, if the daemon had the time to find out. It does not matter whether a leader is elected: a command must
// not take away what an election needs, but it can cause one.
func (d *daemon) quorums() map[uint64]bool {
	q := map[uint64]bool{}
	for _, c := range d.world.Etcd.Clusters() {
		voters, up := 0, 0
		for _, m := range c.Members() {
			if m.Learner {
				continue
			}
			voters++
			if c.Stays(m.ID) && !d.knowsIdle(m.Key()) {
				up++
			}
		}
		if voters > 0 && up >= states.Quorum(voters) {
			q[c.ID()] = true
		}
	}
	return q
}

// knowsIdle reports whether the server of an instance has done nothing for so long that the daemon
// knew it before any pause.
func (d *daemon) knowsIdle(id string) bool {
	n := d.world.Node(id)
	if n == nil {
		return false
	}
	since := d.check.instance(n).idleSince
	return since > 0 && d.world.Now-d.process.Slept-since > idleAge
}

// keepsQuorum is C1.
func keepsQuorum(c *Command) error {
	if c.before.quorums == nil {
		return nil
	}
	d := c.daemon
	after := d.quorums()
	for _, id := range slices.Sorted(maps.Keys(c.before.quorums)) {
		if !after[id] && !d.excuses(clusterWasReplaced, d.world.History.Replaced[id]) && !c.mayTakeQuorum() {
			return fmt.Errorf("%s: %q takes the quorum from cluster %x", d.node, c.name, id)
		}
	}
	return nil
}

// mayTakeQuorum reports whether the command is excused from C1. A stop is a signal: between the
// daemon's last check and the signal, other servers can fail or the daemon be paused. A second
// voter takes the quorum until it runs, and without learners there is no other way to grow.
func (c *Command) mayTakeQuorum() bool {
	d := c.daemon
	if c.name == stopEtcd {
		return d.excuses(clusterEndsWithGroup, d.endsWithGroup()) || d.wasPaused() || d.excuses(otherFailedJustNow, d.othersFailed())
	}
	return d.excuses(decidedBeforePause, d.process.Slept != c.before.issued) || d.excuses(noLearners, c.name == addMember && !c.learner && len(c.before.members) == 1)
}

// endsWithGroup reports whether the cluster ends with its group: then each instance stops its server, and archives what that has.
func (d *daemon) endsWithGroup() bool {
	return ending(d.node) && d.seen.capacity.couldBe(0, d.world.Now) && !d.world.HasMoved(d.world.Served())
}

// othersFailed reports whether the server of another instance failed, or was asked to stop, since the daemon looked at it for the last time.
func (d *daemon) othersFailed() bool {
	return slices.ContainsFunc(d.world.Nodes, func(other *world.Node) bool {
		seen := d.check.instance(other)
		failed := !seen.healthy && d.world.Now-seen.since < gateAge
		return other != d.node && (failed || seen.signalled > 0 && d.world.Now-seen.signalled < gateAge)
	})
}

// healthAge is how old a daemon's knowledge of a member can be: it acts on facts of the last 15 s, and the question and the command have
// their deadlines.
const healthAge = 30 * time.Second

// replacesOnlyUnhealthy is C1 for the replacement of an instance, which destroys its data: the other healthy voters are a quorum.
func replacesOnlyUnhealthy(c *Command) error {
	if !c.replaces() {
		return nil
	}
	d := c.daemon
	voters, healthy, recently := 0, 0, 0
	for _, m := range c.before.members {
		if m.Learner {
			continue
		}
		voters++
		if cluster := c.served(); cluster != nil && d.world.HoldsExternally(cluster, m.ID) && cluster.Healthy(m.ID) {
			healthy++
		}
		if n := d.world.Node(m.Key()); n != nil && n.ID != c.instance {
			if seen := d.check.instance(n); seen.healthy {
				healthy++
			} else if d.world.Now-seen.since < healthAge {
				recently++
			}
		}
	}
	left := c.leftJustNow()
	hadQuorum := healthy+recently+left >= states.Quorum(voters+left) || healthy+recently >= states.Quorum(voters)
	if healthy < states.Quorum(voters) && !d.excuses(otherFailedJustNow, hadQuorum) && !d.wasPaused() {
		return fmt.Errorf("%s replaces %s, although only %d others of %d voters are healthy", d.node, c.instance, healthy, voters)
	}
	return nil
}

// leftJustNow counts the voters that were healthy until they left the cluster, so recently that the daemon cannot know it.
func (c *Command) leftJustNow() (count int) {
	for _, n := range c.daemon.world.Nodes {
		if c.wasJustRemoved(n) {
			count++
		}
	}
	return count
}

// replaces reports whether the command replaces an instance.
func (c *Command) replaces() bool {
	return c.name == replaceInstance && c.served() != nil && c.daemon.world.Node(c.instance) != nil
}
