package world

import (
	"cmp"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Served is the newest cluster that has ever served; nil if none has. If its data is gone and an older
// one serves again, it is that one. If somebody has forced one of its members to be a cluster of its
// own, and the others have no majority of the data any more, it is that one, and of several the
// one with most voters. If no history has data left, it is the one that clients wrote to last.
func (w *World) Served() *etcdfake.Cluster {
	var last *etcdfake.Cluster
	for _, c := range slices.Backward(w.Etcd.Clusters()) {
		switch {
		case c.Served().IsZero():
		case last == nil:
			last = c
		case c.HasQuorum() && !w.holds(last):
			return c
		}
	}
	if last == nil {
		return nil
	}
	if w.holdsMost(last) {
		return last
	}
	if held := slices.DeleteFunc(last.Forks()[1:], func(c *etcdfake.Cluster) bool { return !w.holdsMost(c) }); len(held) > 0 {
		return slices.MaxFunc(held, func(a, b *etcdfake.Cluster) int { return cmp.Compare(countVoters(a), countVoters(b)) })
	}
	if c := cmp.Or(last.Forced(), w.forcedOnDisk(last)); c != nil || w.holds(last) {
		return cmp.Or(c, last)
	}
	return slices.MaxFunc(last.Forks(), func(a, b *etcdfake.Cluster) int { return a.LastWrite().Compare(b.LastWrite()) })
}

func countVoters(c *etcdfake.Cluster) int {
	voters, _, _ := c.Voters()
	return voters
}

// forcedOnDisk returns the newest forced history whose forced member still has its data, although it
// does not serve at this moment; nil if there is none.
func (w *World) forcedOnDisk(origin *etcdfake.Cluster) *etcdfake.Cluster {
	for _, c := range slices.Backward(origin.Forks()) {
		if slices.ContainsFunc(w.Nodes, func(n *Node) bool { return !n.Terminated && n.Etcd.WasForcedInto(c) }) {
			return c
		}
	}
	return nil
}

// holdsMost reports whether most voters of a history have its data.
func (w *World) holdsMost(c *etcdfake.Cluster) bool {
	voters, held := 0, 0
	for _, m := range c.Members() {
		if m.Learner {
			continue
		}
		voters++
		if n := w.Node(m.Key()); n != nil && n.HoldsMember(c, m.ID) {
			held++
		}
	}
	return held >= states.Quorum(voters)
}

// NoteRemoval notes that the removal of a member is requested now.
func (w *World) NoteRemoval(id uint64) {
	clusters := w.Etcd.Clusters()
	if served := w.Served(); served != nil { // it may have begun with a forced member
		clusters = append(slices.Clone(clusters), served)
	}
	for _, cluster := range clusters {
		for _, m := range cluster.Members() {
			if m.ID == id && !m.Learner {
				w.History.Removals[m.Address] = w.Now
			}
		}
	}
}

// holds reports whether a disk has the data of a voter of this cluster.
func (w *World) holds(c *etcdfake.Cluster) bool {
	return slices.ContainsFunc(c.Members(), func(m states.Member) bool {
		n := w.Node(m.Key())
		return !m.Learner && n != nil && n.HoldsMember(c, m.ID)
	})
}

// HoldsMember reports whether the disk has readable data of this member.
func (n *Node) HoldsMember(c *etcdfake.Cluster, member uint64) bool {
	id, own := n.Etcd.MemberID()
	return !n.Terminated && !n.Hung && !n.DataDamaged && id == c.ID() && own == member && n.Etcd.MayHold(c)
}

// Keeps reports whether the instance has set aside its data of a cluster that was replaced, to continue with it.
func (n *Node) Keeps(c *etcdfake.Cluster) bool {
	_, err := n.Etcd.Kept(c.ID())
	return !n.Terminated && n.World.History.Replaced[c.ID()] && err == nil
}

// IsRefreshing reports whether an instance refresh of the first group has not ended.
func (w *World) IsRefreshing() bool {
	g, _ := w.Cloud.Group(GroupName)
	return len(g.Refreshes) > 0 && g.Refreshes[0].EndedAt.IsZero()
}
