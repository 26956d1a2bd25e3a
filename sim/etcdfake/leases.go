package etcdfake

import (
	"context"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
)

// The calls for leases without keys.
const (
	Renew Action = "Renew"
	Age   Action = "Age"
)

// daemonLease is a lease without keys.
type daemonLease struct {
	renewed time.Time
	ttl     time.Duration
}

// V3 returns a new client for the daemon of this instance.
func (n *Node) V3() effects.V3 { return &client{node: n, trust: n.trust} }

// ageOf counts from the last election at most, because a new leader renews every lease.
func (c *Cluster) ageOf(id int64) (age time.Duration, exists bool) {
	p, exists := c.daemons[id]
	now := c.world.Now()
	age = min(now.Sub(p.renewed), now.Sub(c.led))
	if exists && age > p.ttl {
		delete(c.daemons, id)
		return 0, false
	}
	return age, exists
}

func (c *client) Renew(_ context.Context, endpoint string, id int64, ttl time.Duration) error {
	return c.change(Renew, []string{endpoint}, func(p *process) error {
		cluster := p.disk.cluster
		err := p.serves()
		if _, exists := cluster.ageOf(id); err == nil && !exists {
			err = p.writes(false)
		}
		if err != nil {
			return err
		}
		if cluster.daemons == nil {
			cluster.daemons = map[int64]daemonLease{}
		}
		cluster.daemons[id] = daemonLease{cluster.world.Now(), ttl}
		return nil
	})
}

func (c *client) Age(_ context.Context, endpoint string, id int64) (age time.Duration, exists bool, err error) {
	err = c.change(Age, []string{endpoint}, func(p *process) error {
		age, exists = p.disk.cluster.ageOf(id)
		return p.serves()
	})
	return age, exists, err
}
