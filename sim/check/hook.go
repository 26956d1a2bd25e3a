package check

import (
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// wasJustRemoved reports whether the member of an instance was healthy until it was removed, so
// recently that the daemon of the command cannot know it.
func (c *Command) wasJustRemoved(n *world.Node) bool {
	d := c.daemon
	listed := c.served() == nil || slices.ContainsFunc(c.served().Members(), func(m states.Member) bool { return m.Address == n.Address })
	at, removed := d.world.History.Removals[n.Address]
	return !listed && removed && !n.Terminated && d.check.instance(n).healthy && d.world.Now-d.process.Slept-at <= healthAge
}

// noteZero notes whether a group has shown the daemon's instance at a desired capacity of 0.
func (d *daemon) noteZero(g *types.AutoScalingGroup) {
	if slices.ContainsFunc(g.Instances, func(in types.Instance) bool { return *in.InstanceId == d.node.ID }) && *g.DesiredCapacity == 0 {
		d.seen.listedAtZero = d.world.Now
	}
}

// wasUnwanted reports whether it has done so recently enough for the daemon to act on it.
func (d *daemon) wasUnwanted() bool {
	return d.seen.listedAtZero > 0 && d.world.Now-d.process.Slept-d.seen.listedAtZero <= capacityAge
}

// completesHookInTime is C11. Auto Scaling, which replaces one instance after the other, continues at this moment. A server that does not
// stop holds no instance whose cluster ends.
func completesHookInTime(c *Command) error {
	if c.hook == "" {
		return nil
	}
	n, d := c.daemon.node, c.daemon
	voter := voterOf(n, c.served()) != nil
	if c.abandonsEnded() {
		return nil
	}
	if c.instance != n.ID {
		return c.abandonsOnlyFailed()
	}
	if c.outcome == "ABANDON" && n.Etcd.DiskState() == states.DiskEmpty {
		voter = false // the vote was lost with the data
	}
	switch {
	case c.hook == world.LaunchingHook && c.outcome == "CONTINUE" && (c.hadNoRoom() || d.wasUnwanted()):
	case c.hook == world.LaunchingHook && (c.outcome == "CONTINUE") != voter && !d.excuses(removedJustNow, c.wasJustRemoved(n)):
		return fmt.Errorf("%s completes the launch with %s, but is a voter: %v", n, c.outcome, voter)
	case c.hook == world.TerminatingHook && n.Etcd.Running() && !d.excuses(clusterEndsWithGroup, d.endsWithGroup()) && !d.excuses(secondDaemon, n.Second != nil && d.process.Slept > 0):
		return fmt.Errorf("%s completes the termination while its server runs", n)
	case c.hook == world.TerminatingHook && voter && d.flushes() && !n.Etcd.Running():
		revision, readable := d.check.lacks(n)
		if d.excuses(nothingToArchive, !readable) {
			return nil
		}
		if revision != 0 {
			return fmt.Errorf("%s completes the termination while revision %d is not archived", n, revision)
		}
		d.check.archived.flushed[n.ID], _ = n.Etcd.MemberID()
	}
	return nil
}

// doesWithout reports whether an instance has not served the daemon of the command for the last
// seconds, and has no vote that the cluster needs.
func (c *Command) doesWithout(n *world.Node) bool {
	d := c.daemon
	seen := d.check.instance(n)
	isCut := d.world.Etcd.WasClientPortCut(d.node.Address, n.Address, healthAge)
	isOut := !seen.healthy || d.world.Now-seen.since < healthAge
	isOut = isOut || d.wasPaused() || d.excuses(clientPortCut, isCut)
	isLost := func(other *world.Node) bool { return other == n || other.Terminated }
	return isOut && (voterOf(n, c.served()) == nil || !d.check.takesMostVoters(isLost))
}

// abandonsEnded reports whether the command ends the launch of an instance that EC2 terminates. That
// can be the daemon's own, whose guest runs on for a while.
func (c *Command) abandonsEnded() bool {
	in, known := c.daemon.world.Cloud.Instance(c.instance)
	isGone := !known || in.State == awsfake.ShuttingDown || in.State == awsfake.Terminated
	return isGone && c.hook == world.LaunchingHook && c.outcome == "ABANDON"
}

// abandonsOnlyFailed checks what a daemon does to the hook of another instance.
func (c *Command) abandonsOnlyFailed() error {
	in, _ := c.daemon.world.Cloud.Instance(c.instance)
	if n := c.daemon.world.Node(c.instance); n != nil && c.hook == world.LaunchingHook && c.outcome == "ABANDON" && c.doesWithout(n) {
		return nil
	}
	return fmt.Errorf("the hook %s of another instance, which is %s, is completed with %s", c.hook, in.State, c.outcome)
}
