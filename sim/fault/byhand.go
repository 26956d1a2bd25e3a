package fault

import (
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// What people do to the data of a healthy member. Each function reports whether it was possible. After it the cluster has one member less
// that holds its data.

// Force is a start with --force-new-cluster.
func Force(n *world.Node) bool {
	return replace(n, func() bool {
		if !n.World.Etcd.Force(n.ID) {
			return false
		}
		for _, other := range n.World.Nodes {
			if _, member := other.Etcd.MemberID(); other != n && !other.Terminated {
				n.World.NoteRemoval(member) // the forced server removes all others
			}
		}
		return true
	})
}

// ForceApart opens the data once with --force-new-cluster, on other ports, while the daemon is stopped.
func ForceApart(n *world.Node) bool {
	return replace(n, func() bool {
		if !n.World.Etcd.ForceApart(n.ID) {
			return false
		}
		n.Daemon.StopFor(operatorDelay)
		return true
	})
}

// RestoreData is `etcdutl snapshot restore` with the names, URLs and token of the cluster.
func RestoreData(n *world.Node) bool {
	return replace(n, func() bool { n.World.Etcd.RestoreByHand(n.ID); return true })
}

// CopyData replaces the data directory of an instance by that of another, without the record beside it.
func CopyData(from, to *world.Node) bool {
	return from.Etcd.DiskState() == states.DiskMember && replace(to, func() bool { to.World.Etcd.CopyData(from.ID, to.ID); return true })
}

// PutBack replaces the data directory by what it was before the member joined again.
func PutBack(n *world.Node) bool {
	return replace(n, func() bool { return n.World.Etcd.PutBack(n.ID) })
}

// replace changes only the data of a member that has been a voter: until then, the record beside the data names no member, and the daemon
// cannot know whose data it is.
func replace(n *world.Node, do func() bool) bool {
	if disk := n.Etcd.Disk().Inspect(); n.World.Served() == nil || disk.State != states.DiskMember || !disk.Joined || !do() {
		return false
	}
	n.RejoinGoal = result.Goals
	n.DataDamaged = true
	return true
}

// byHand is a fault in which somebody replaces the data of a member that the quorum does not need. The others must be healthy: if one of
// them never gets its data, a member that was forced rightly continues the cluster, and the checks would look at the other history.
func byHand(do func(*world.Node) bool) happenFunc {
	return func(f *Injector, n *world.Node, e plan.Fault) {
		if !f.keepsQuorumLater(n) {
			return
		}
		if voters, healthy, _ := f.world.Served().Voters(); healthy > states.Quorum(voters) && do(n) {
			f.record(e)
		}
	}
}

func copyByHand(f *Injector, n *world.Node, e plan.Fault) {
	if from := f.world.RunningNode(e.Other); from != nil {
		byHand(func(to *world.Node) bool { return CopyData(from, to) })(f, n, e)
	}
}

// What an operator does during a quorum loss.
const (
	forceOne      = "force"
	forceWipe     = "force, one disk lost"
	forceTwo      = "force two"
	forceAfterEnd = "force, the others terminated"
	restoreOne    = "restore data"
)

func drawRepair(f *Injector, s *plan.Random, e *plan.Fault) bool {
	e.Size = max(0, s.Below(90)-30) // in a third of the cases, the member has all writes
	return oneOf(forceOne, forceOne, forceWipe, forceTwo, forceAfterEnd, restoreOne)(f, s, e)
}

// repairByHand is a quorum loss, and an operator who repairs it with etcd's own tools. The instance
// that is left was cut off for Size seconds before, and lacks the writes of that time. The others
// come back when the fault ends, unless they are terminated.
func repairByHand(f *Injector, n *world.Node, e plan.Fault) {
	others := slices.DeleteFunc(f.world.Running(), func(other *world.Node) bool { return other == n })
	if len(others) < 2 || !f.keepsQuorumLater(n) || !f.begin(nil, e, nil) {
		return
	}
	heal := f.world.Network.Cut(f.world.Network.Between(func(a, b *world.Node) bool { return (a == n) != (b == n) }))
	f.world.Lasts(time.Duration(e.Size)*time.Second, func() {
		if !f.active {
			heal()
			return
		}
		f.world.Lasts(time.Second, heal) // the member would catch up while the others still run
		if e.What == forceTwo {
			others = others[1:]
		}
		f.takeDown(others, &e)
		f.world.At(operatorDelay, func() { f.repair(n, &e) })
	})
}

// operatorDelay is how long the operator takes to react.
const operatorDelay = 30 * time.Second

func (f *Injector) takeDown(nodes []*world.Node, e *plan.Fault) {
	for i, n := range nodes {
		switch {
		case e.What == forceAfterEnd:
			f.endInstance(n)
		case e.What == forceWipe && i == 0:
			ReplaceDisk(n)
		default:
			f.stopFor(n, time.Duration(e.For))
		}
	}
}

func (f *Injector) repair(n *world.Node, e *plan.Fault) {
	if !f.active || !n.On {
		return
	}
	if e.What == restoreOne {
		RestoreData(n)
		return
	}
	Force(n)
	running := f.world.Running()
	if i := slices.IndexFunc(running, func(other *world.Node) bool { return other != n }); e.What == forceTwo && i >= 0 {
		Force(running[i])
	}
}
