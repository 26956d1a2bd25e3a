package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/defaultstack"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/guarantee"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// This file says which limits and exceptions of docs/guarantees.md apply. They follow from the
// injected faults, and from the state of etcd and AWS. What a daemon can do is never a reason.

// episode is one failure or two, until the cluster is whole again.
type episode struct {
	name string
	guarantee.Limits
	rows        []*guarantee.Row
	struck      map[*world.Node]guarantee.Harm // the worst that its faults have done to an instance
	takesQuorum bool                           // its faults have taken a majority of the voters
	stallsDisk  bool
	hangsUnseen bool // guests hang that were rebooted behind a partition, before that has ended

	lastAt      time.Duration // when the last of its faults began
	endsAt      time.Duration // when the last of them ends
	s3ReturnsAt time.Duration // when the last outage of S3 ends; zero if there is none
	excusedAt   time.Duration // when an exception last let clients wait
}

func (e *episode) String() string {
	var names []string
	for _, r := range e.rows {
		names = append(names, r.Failure)
	}
	return fmt.Sprintf("%q", names)
}

func (e *episode) takes(what guarantee.Takes) bool {
	return slices.ContainsFunc(e.rows, func(r *guarantee.Row) bool { return r.Takes == what })
}

// mayLackS3 reports whether S3 fails, or the writer may still pause after that.
func (e *episode) mayLackS3(now time.Duration) bool {
	return e.s3ReturnsAt > 0 && now < e.s3ReturnsAt+guarantee.LagAfterFailure
}

// addFailure adds a fault to the open episode.
func (c *Checker) addFailure(f *plan.Fault) {
	e, now := &c.promises.open, c.world.Now
	row, how := guarantee.RowOf(f.Kind)
	if f.Kind == "large data" {
		c.promises.loadTime = time.Duration(f.Size) * time.Minute
	}
	if row == nil {
		return
	}
	end := now
	if how.Lasts > 0 {
		end += time.Duration(f.For)
	}
	e.hangsUnseen = e.hangsUnseen || (how.Harm == guarantee.Hung && e.endsAt > now && c.rebootedAt > e.lastAt)
	e.rows, e.endsAt, e.lastAt = append(e.rows, row), max(e.endsAt, end), now
	e.stallsDisk = e.stallsDisk || f.Kind == "disk stalls"
	if e.struck == nil {
		e.struck = map[*world.Node]guarantee.Harm{}
	}
	for _, n := range c.world.Nodes {
		if row.Takes >= guarantee.Voter && c.strikes(f, how.Hits, n) {
			e.struck[n] = max(e.struck[n], how.Harm)
		}
	}
	c.setLimits(c.takesMostVoters(func(n *world.Node) bool { _, is := e.struck[n]; return is }))
	if guarantee.CutsS3(f, e.takesQuorum) {
		e.s3ReturnsAt = max(e.s3ReturnsAt, end)
	}
}

// strikes reports whether a fault has hit an instance.
func (c *Checker) strikes(f *plan.Fault, hits guarantee.Hits, n *world.Node) bool {
	switch hits {
	case guarantee.ItsZone:
		named := c.world.Launched()[f.Node-1]
		return c.zoneOf(n) == c.zoneOf(named)
	case guarantee.TheOthers:
		return n.Number != f.Node
	case guarantee.All:
		return true
	default:
		return n.Number == f.Node
	}
}

func (c *Checker) zoneOf(n *world.Node) string {
	in, _ := c.world.Cloud.Instance(n.ID)
	return in.Zone
}

// setLimits chooses the row of the open episode.
func (c *Checker) setLimits(takesQuorum bool) {
	e := &c.promises.open
	e.takesQuorum = e.takesQuorum || takesQuorum
	hasHungGuest := slices.ContainsFunc(c.world.Nodes, func(n *world.Node) bool { return e.struck[n] >= guarantee.Hung })
	e.name, e.Limits = guarantee.Of(e.rows, guarantee.Situation{TakesQuorum: e.takesQuorum, HasHungGuest: hasHungGuest, HasStalledDisk: e.stallsDisk})
	if e.Loss > 0 || e.takes(guarantee.Data) { // the cluster may be replaced, after a delay that a plan can raise
		e.Wait += c.promises.loadTime + max(0, time.Duration(c.world.Plan.Recover)-defaultstack.RecoverAfter)
	}
}

// takesMostVoters reports whether the voters that a failure spares are no quorum.
func (c *Checker) takesMostVoters(isTaken func(*world.Node) bool) bool {
	if c.world.Served() == nil {
		return false
	}
	var votes states.Votes
	for _, m := range c.world.Served().Members() {
		if n := c.world.Node(m.Key()); !m.Learner {
			if votes.All++; n == nil || !isTaken(n) {
				votes.There++
			}
		}
	}
	return !votes.Quorum()
}

// followRollout notices that a failure has met a voter that a refresh or an upgrade has taken.
func (c *Checker) followRollout() {
	e := &c.promises.open
	if e.takesQuorum || !e.takes(guarantee.Turns) || !e.takes(guarantee.Voter) {
		return
	}
	if voters, healthy, _ := c.world.Served().Voters(); c.excuses(failsDuringRollout, healthy < states.Quorum(voters)) {
		c.setLimits(true)
	}
}

// waitsByException returns the exception that lets a client wait now; nil if none does.
func (c *Checker) waitsByException() *excuse {
	e, w := &c.promises.open, c.world
	member := c.nodeAt(c.promises.client.address)
	isAbandoned := func(in awsfake.Instance) bool {
		n := w.Node(in.ID)
		return in.Lifecycle == "Pending:Wait" && (in.State == awsfake.Terminated || n != nil && n.Hung)
	}
	switch {
	case c.isLostToDamage(), c.isLostToDeadHosts():
		return awaitsOperator
	case w.AwaitsApproval() && w.Typed > 0 && len(w.Errands()) == 0: // he has interrupted his restore
		return awaitsOperator
	case len(w.Running()) == 0 && slices.ContainsFunc(w.Cloud.Instances(), isAbandoned):
		return launchHeld
	case !w.Served().HasQuorum() && slices.ContainsFunc(w.Cloud.Instances(), c.isUnnoticedVoter):
		return diedLaunching
	case !w.Served().HasQuorum() && slices.ContainsFunc(w.Cloud.Instances(), c.isHungInShutdown):
		return forcedShutdown
	case !w.Served().HasQuorum() && e.hangsUnseen:
		return hungBehindPartition
	case member != nil && e.struck[member] == guarantee.Passes && e.takes(guarantee.Daemon) && member.Daemon.Agent == nil:
		return notShed
	}
	return nil
}

// isUnnoticedVoter reports whether an instance is a hung or dead voter of which AWS shows no fault.
func (c *Checker) isUnnoticedVoter(in awsfake.Instance) bool {
	n, served := c.world.Node(in.ID), c.world.Served()
	if n == nil || served == nil || c.promises.open.struck[n] < guarantee.Hung || in.Lifecycle != "Pending:Wait" || in.Health != "Healthy" {
		return false
	}
	return slices.ContainsFunc(served.Members(), func(m states.Member) bool { return m.Key() == in.ID && !m.Learner })
}

// isHungInShutdown reports whether an instance is a hung voter that EC2 has begun to terminate.
func (c *Checker) isHungInShutdown(in awsfake.Instance) bool {
	n := c.world.Node(in.ID)
	return n != nil && in.Guest == awsfake.Hangs && in.State == awsfake.ShuttingDown && voterOf(n, c.world.Served()) != nil
}

// isLostToDamage reports whether faults have taken a majority of the voters for good, and the loss
// of instances alone has not: one of them runs on with corrupt data.
func (c *Checker) isLostToDamage() bool {
	struck := c.promises.open.struck
	isCorrupt := func(n *world.Node) bool { return struck[n] == guarantee.Corrupt && !n.Terminated }
	isLost := func(n *world.Node) bool { return isCorrupt(n) || struck[n] == guarantee.Dead || n.Terminated }
	return slices.ContainsFunc(c.world.Nodes, isCorrupt) && c.takesMostVoters(isLost)
}

// isLostToDeadHosts reports whether the quorum needs a voter whose host is dead, and of which EC2
// cannot prove that.
func (c *Checker) isLostToDeadHosts() bool {
	isDead := func(n *world.Node) bool {
		in, _ := c.world.Cloud.Instance(n.ID)
		return in.Guest == awsfake.Dead && in.State != awsfake.Terminated
	}
	isDeadVoter := func(n *world.Node) bool { return n.Hung && isDead(n) && voterOf(n, c.world.Served()) != nil }
	isLost := func(n *world.Node) bool { return n.Terminated || isDead(n) }
	return slices.ContainsFunc(c.world.Nodes, isDeadVoter) && c.takesMostVoters(isLost)
}
