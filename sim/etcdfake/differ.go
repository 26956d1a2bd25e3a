package etcdfake

import (
	"context"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// dataCheck is how often a leader compares the data of its members (--compact-hash-check-time). etcd compares it as of the last compaction; here there is
// always one.
const dataCheck = time.Minute

// Differ gives the database of the instance other data than its cluster has, which nobody notices at once.
func (w *World) Differ(instanceID string) {
	w.Advance()
	if n := w.find(instanceID); n != nil {
		w.wrongs++
		n.disk.wrong = w.wrongs
		w.settle()
	}
}

// Heal gives every member of the cluster the right data, and ends the alarm CORRUPT. A history that
// was forced out of it is left to the daemons, unless they cannot compare data: before 3.3 etcd returns no hash.
func (c *Cluster) Heal() {
	for _, n := range c.world.nodes {
		d := n.disk
		isForked := d.cluster != nil && d.cluster.origin() == c.origin()
		if d.cluster == c || isForked && d.ran.MinorOf().Less(states.MinorVersion{Major: 3, Minor: 3}) {
			d.wrong = 0
		}
	}
	c.Disarm(CorruptAlarm)
}

// Differs reports whether a member has other data than the leader.
func (c *Cluster) Differs() bool {
	return c.leader != nil && slices.ContainsFunc(c.procs, func(p *process) bool { return p.disk.wrong != c.leader.disk.wrong })
}

// agreed returns the data that a majority of the voters has, and whether any data has one.
func (c *Cluster) agreed() (data int, ok bool) {
	voters, same := 0, map[int]int{}
	for i := range c.members() {
		m := &c.members()[i]
		if m.Learner {
			continue
		}
		voters++
		if p := c.server(m); p != nil {
			same[p.disk.wrong]++
		}
	}
	for data, n := range same { // in any order: only one can be a majority
		if n >= states.Quorum(voters) {
			return data, true
		}
	}
	return 0, false
}

// Outvoted reports whether the data of a voter differs from that of the majority, or if there is none,
// from what the cluster has written.
func (c *Cluster) Outvoted(id uint64) bool {
	m := find(c.members(), id)
	if m == nil || m.Learner || c.server(m) == nil {
		return false
	}
	data, _ := c.agreed()
	return c.server(m).disk.wrong != data
}

// Undecided reports whether members have different data, and nobody can know which is right.
func (c *Cluster) Undecided() bool {
	_, ok := c.agreed()
	return c.Differs() && !ok
}

// compareData raises the alarm CORRUPT if members have different data (server/etcdserver/corrupt.go CompactHashCheck). From 3.6 on it names a member that is
// outvoted; 3.5 names none.
func (c *Cluster) compareData(now time.Time) bool {
	if !c.writable || c.leader.older(3, 5) || !c.Differs() {
		c.compares = time.Time{}
		return false
	}
	if c.compares.IsZero() {
		c.compares = now.Add(dataCheck)
	}
	if !c.world.due(c.compares, now) {
		return false
	}
	c.compares = now.Add(dataCheck)
	named := uint64(0)
	for _, m := range c.members() {
		if !c.leader.older(3, 6) && c.Outvoted(m.ID) {
			named = m.ID
		}
	}
	c.Raise(CorruptAlarm, named)
	return true
}

// RaiseAlarm is the call of [Node.RaiseCorrupt].
const RaiseAlarm Action = "RaiseAlarm"

// RaiseCorrupt implements [effects.V3].
func (c *client) RaiseCorrupt(_ context.Context, endpoints []string) error {
	return c.change(RaiseAlarm, endpoints, func(p *process) error {
		err := p.serves()
		if err == nil {
			p.disk.cluster.Raise(CorruptAlarm, 0)
		}
		return err
	})
}
