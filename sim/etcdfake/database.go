package etcdfake

import (
	"context"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// defaultQuota is etcd's own (server/storage/quota.go DefaultQuotaBytes).
const defaultQuota = 2 << 30

// databaseSize is how large a database is that holds so many entries. It begins with five pages, as in 3.5 to 3.7.
func databaseSize(entries uint64) int64 {
	const page, entry = 4096, 128
	return int64(5+entries*entry/page) * page
}

// database is what a server reports of its database: its size, since 3.4 the part in use, and since 3.6 its quota.
func (p *process) database() (d states.Database) {
	size := databaseSize(p.index())
	if p.disk.cluster.filled {
		size = defaultQuota
	}
	if c := p.disk.cluster; c.compacted < c.crowdedAt {
		size = max(size, defaultQuota/4*3)
	}
	d.Size = size
	if p.disk.bloated {
		d.Size = defaultQuota
	}
	if !p.older(3, 4) {
		d.InUse = size
	}
	if !p.older(3, 6) {
		d.Quota = defaultQuota
	}
	return d
}

// Fill makes the databases reach their quota, with data that clients need or with old revisions, and raises the alarm NOSPACE for a member. With
// old revisions, it ends when each member that applies writes has defragmented its database, and the alarm is disarmed.
func (c *Cluster) Fill(member uint64, needed bool) {
	c.Raise(NoSpace, member)
	c.filled, c.freedAt = needed, 0
	for _, p := range c.procs {
		p.disk.bloated = !needed
	}
}

// Crowd makes old revisions take three quarters of the quota, until they are compacted.
func (c *Cluster) Crowd() { c.crowdedAt = c.history.Last() - 1 }

// isFull reports whether the next write raises the alarm NOSPACE again.
func (c *Cluster) isFull() bool { return c.filled || c.bloatedMember() != nil }

// bloatedMember returns a server that applies writes to a full database; nil if there is none. Each
// checks only its own quota (server/etcdserver/apply/quota.go), so one that applies nothing raises no alarm.
func (c *Cluster) bloatedMember() *process {
	for _, p := range c.procs {
		if p.disk.bloated && p.synced && p.works() && !p.lags {
			return p
		}
	}
	return nil
}

// checkQuotas raises the alarm for a member that has returned with a full database. A real one does
// that when it applies the first write that it has missed, so this does not wait for a new one.
func (c *Cluster) checkQuotas() {
	if p := c.bloatedMember(); p != nil && c.writable && !c.Alarmed(NoSpace) {
		c.Raise(NoSpace, p.disk.member)
	}
}

// Defragment frees what old revisions have taken.
func (c *client) Defragment(_ context.Context, endpoint string) error {
	return c.change(Defragment, []string{endpoint}, func(p *process) error {
		if p.learner() {
			return errLearner
		}
		p.disk.bloated = false
		return nil
	})
}

// Disarm ends an alarm. The next write raises NOSPACE again if a database is still full.
func (c *client) Disarm(_ context.Context, endpoints []string, alarm string) error {
	return c.change(Disarm, endpoints, func(p *process) error {
		if err := p.serves(); err != nil {
			return err
		}
		if cluster := p.disk.cluster; Alarm(alarm) != NoSpace || !cluster.isFull() {
			cluster.Disarm(Alarm(alarm))
		}
		return nil
	})
}

// DeleteData is one request that deletes the keys with which clients have filled the database. It
// reports whether they are gone. The keys take their space until that revision is
// compacted, and the files stay as large until they are defragmented.
func (c *Cluster) DeleteData() bool {
	c.world.Advance()
	if c.filled && c.freedAt == 0 && c.writable && !c.Alarmed(CorruptAlarm) {
		c.write(deletion("bulk"))
		c.freedAt = c.history.Last()
	}
	return !c.filled || c.freedAt != 0
}

// free frees the space of deleted keys after a compaction.
func (c *Cluster) free() {
	if c.freedAt == 0 || c.compacted < c.freedAt {
		return
	}
	for _, p := range c.procs {
		p.disk.bloated = p.disk.bloated || c.filled
	}
	c.filled, c.freedAt = false, 0
}
