package etcdfake

import (
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// settle updates a cluster after a change of servers or connections. It reports whether that can have further consequences.
func (c *Cluster) settle(now time.Time) bool {
	changed := c.lead(now)
	changed = c.replicate(now) || changed
	changed = c.commitLate() || changed
	changed = c.publish() || changed
	changed = c.raise(now) || changed
	changed = c.compareData(now) || changed
	changed = c.replay() || changed
	changed = c.expel() || changed
	c.checkQuotas()
	for _, f := range c.forks {
		changed = f.settle(now) || changed
	}
	return changed
}

// lead keeps the leader while it reaches a quorum (etcd's CheckQuorum), and holds an election when it does not.
func (c *Cluster) lead(now time.Time) bool {
	if c.leader != nil && c.reaches(c.leader, false) {
		c.elects = time.Time{}
		return false
	}
	if c.leader != nil { // it loses at once; etcd waits for an election timeout, which is kinder
		c.stepDown(now)
	}
	candidate := c.candidate()
	switch {
	case candidate == nil:
		c.elects = time.Time{}
		return false
	case c.elects.IsZero():
		c.elects = now.Add(c.world.Election(c.id, c.term))
	}
	if !c.world.due(c.elects, now) {
		return false
	}
	c.elect(candidate, now)
	return true
}

// Term returns the raft term, which each new leader raises.
func (c *Cluster) Term() uint64 { return c.term }

// stepDown leaves the cluster without a leader.
func (c *Cluster) stepDown(now time.Time) {
	c.purge(now)
	c.leader, c.writable = nil, false
}

// reaches reports whether p is a voter that can exchange messages with a quorum of voters; in an election only those count whose log is not
// longer than that of p.
func (c *Cluster) reaches(p *process, votes bool) bool {
	members, n, up, own := c.members(), 0, 0, false
	for i := range members {
		if members[i].Learner {
			continue
		}
		n++
		q := c.server(&members[i])
		own = own || q == p
		if q != nil && c.world.linked(p, q) && (!votes || q.last() <= p.last()) {
			up++
		}
	}
	return own && up >= states.Quorum(n)
}

// candidate is the server that can win an election. Of several, the longest log wins, then one that was not deposed, then the server that
// came up first. A server without any log does not know that it is a voter, and is never a candidate (raft: promotable).
func (c *Cluster) candidate() *process {
	var best *process
	for _, p := range c.procs {
		if p.index() < c.configs[0].index || p.stopping || !c.reaches(p, true) {
			continue
		}
		if best == nil || p.last() > best.last() || p.last() == best.last() && best.disk.member == c.deposed {
			best = p
		}
	}
	return best
}

// elect makes p the leader. Entries that its log lacks are lost; that happens only if a majority has lost its data.
func (c *Cluster) elect(p *process, now time.Time) {
	for _, q := range c.procs {
		q.detach()
	}
	c.truncate(p)
	c.extend(now)
	c.leader, c.led, c.elects, c.followed, c.deposed = p, now, time.Time{}, c.followed[:0], 0
	p.keepLate()
	c.term++
	c.index++ // the empty entry that begins a term
	p.synced, p.disk.applied = true, 0
	p.snapshotBack()
	c.raises = now
}

func (c *Cluster) truncate(p *process) {
	length := p.disk.index
	if c.acked > length {
		c.world.report(LostWrites, c, p.disk.member, p.node.ID)
		c.lostIndex, c.acked = c.acked, length
	}
	for len(c.configs) > 1 && c.configs[len(c.configs)-1].index > length {
		c.configs = c.configs[:len(c.configs)-1]
	}
	c.forget(length)
	c.keys = slices.DeleteFunc(c.keys, func(k effects.EtcdKey) bool { return k.Revision > int64(length) })
	c.loseHistory(length)
	c.history.v2 = p.disk.content.v2
	for c.versionIndex > length {
		c.version, c.versionIndex = states.MinorVersion{}, 0
		if last := len(c.versions) - 1; last >= 0 {
			c.version, c.versionIndex, c.versions = c.versions[last].version, c.versions[last].index, c.versions[:last]
		}
	}
	c.index = length
}

// handOver transfers the leadership to the voter that has been up longest (etcd's TransferLeadership, since 3.1).
func (c *Cluster) handOver(p *process) {
	if c.leader != p || p.older(3, 1) {
		return
	}
	for _, q := range c.procs {
		if m := find(c.members(), q.disk.member); q != p && q.synced && !q.stopping && m != nil && !m.Learner && c.reaches(q, true) {
			c.elect(q, c.world.Now())
			return
		}
	}
}

// replicate lets every server follow the leader it reaches, and counts who does.
func (c *Cluster) replicate(now time.Time) bool {
	changed, following := false, 0
	for _, p := range c.procs {
		m := find(c.members(), p.disk.member)
		if c.leader == nil || m == nil || p != c.leader && !(c.isAtPeerURL(p) && c.isAtPeerURL(c.leader)) || !c.world.linked(c.leader, p) {
			changed = p.lose(c, now) || changed
			continue
		}
		p.lead, p.leadless = c.leader.disk.member, time.Time{}
		if p.lags && p != c.leader {
			p.detach()
			continue
		}
		if !p.synced {
			changed = p.follow(c, now) || changed
		}
		if p.synced && !m.Learner {
			following++
		}
	}
	voters := c.voters()
	c.writable = c.leader != nil && following >= states.Quorum(voters)
	if c.writable && c.served.IsZero() {
		c.served = now
	}
	return changed
}

// follow begins to follow the leader, or continues. A member that has lost its data and returns under its ID panics if its leader relies on
// its log: it is to commit entries that it does not have (raft tocommit; issues 3504, 2215). The next leader does not rely on it and accepts
// it, without noticing that its log and its vote are lost.
func (p *process) follow(c *Cluster, now time.Time) bool {
	if p.syncs.IsZero() {
		p.syncs = now
		if p.disk.forgot && slices.Contains(c.followed, p.disk.member) {
			p.exitIn(0, states.ExitCorrupt, "exit status 2: panic: tocommit is out of range. Was the raft log corrupted, truncated, or lost?")
			return true
		}
		if p.disk.index < c.configs[0].index || !c.fromLog(p.disk) {
			if !dials(c.leader, p) { // the leader opens a connection for each snapshot (seen with 3.5 and 3.7)
				p.syncs = time.Time{}
				return false
			}
			p.syncs = now.Add(max(p.node.CatchUp, c.world.Large))
		}
	}
	if !p.exits.IsZero() || !c.world.due(p.syncs, now) {
		return false
	}
	if reason, detail := p.sync(c); reason != states.ExitNone {
		p.exitIn(0, reason, detail)
	}
	return true
}

// sync gives a server the log of its leader, by entries or by a snapshot.
func (p *process) sync(c *Cluster) (states.ExitReason, string) {
	if p != c.leader && !c.fromLog(p.disk) {
		if reason, detail := p.restored(c); reason != states.ExitNone {
			return reason, detail
		}
		p.caughtUp = c.world.Now().Add(c.world.Large / largeShare)
	}
	p.synced, p.syncs, p.disk.forgot, p.disk.applied, p.disk.late = true, time.Time{}, false, 0, nil
	if !slices.Contains(c.followed, p.disk.member) {
		c.followed = append(c.followed, p.disk.member)
	}
	p.snapshotBack()
	return p.restart() // it is checked again as the log is applied
}

// lose ends following. The server reports its leader for another election timeout.
func (p *process) lose(c *Cluster, now time.Time) bool {
	p.detach()
	if p.lead == 0 || p.node.stalled { // it does nothing while it waits for its disk, so it reports its leader all the time
		return false
	}
	if p.leadless.IsZero() {
		p.leadless = now.Add(c.world.Election(p.disk.member, c.term))
	}
	if !c.world.due(p.leadless, now) {
		return false
	}
	p.lead, p.leadless = 0, time.Time{}
	return true
}

// voters counts the voters in force.
func (c *Cluster) voters() int {
	n := 0
	for i := range c.members() {
		if !c.members()[i].Learner {
			n++
		}
	}
	return n
}
