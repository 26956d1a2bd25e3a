package etcdfake

import (
	"context"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
)

// A server writes its log ten times a second.
const (
	writesPerSecond = 10
	fastWrite       = time.Millisecond
	slowWrite       = 50 * time.Millisecond
)

// SlowDisk makes writes to the disk of the instance slow, or ends that. Unlike one that has stalled, it does all its work.
func (w *World) SlowDisk(instanceID string, slow bool) {
	if n := w.find(instanceID); n != nil {
		n.measure()
		n.slow = slow
	}
}

// measure counts the writes since the last time.
func (n *Node) measure() {
	now, each := n.world.Now(), fastWrite
	if n.slow {
		each = slowWrite
	}
	if !n.measured.IsZero() {
		count := now.Sub(n.measured).Seconds() * writesPerSecond
		n.writes.Count += count
		n.writes.Seconds += count * each.Seconds()
	}
	n.measured = now
}

// Metrics implements [effects.V3].
func (c *client) Metrics(_ context.Context, endpoint string) (effects.EtcdMetrics, error) {
	p, err := c.node.world.route(c.node.Address, host(endpoint), ClientPort)
	if err != nil {
		return effects.EtcdMetrics{}, err
	}
	p.node.measure()
	return effects.EtcdMetrics{Writes: p.node.writes, AuthRevision: p.disk.cluster.auth, PutBytes: p.disk.cluster.putBytes}, nil
}
