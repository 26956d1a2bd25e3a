package etcdfake

import (
	"context"
	"errors"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Serves reports whether a client that reaches the node gets a response to a quorum read.
func (n *Node) Serves() bool { return n.responds() && n.proc.serves() == nil }

// IsLeaderless reports whether the server responds to clients, and knows no leader.
func (n *Node) IsLeaderless() bool { return n.responds() && n.proc.lead == 0 }

// IsOnLoopback reports whether the server accepts clients only from its own instance.
func (n *Node) IsOnLoopback() bool { return n.proc != nil && n.proc.start.Unapproved }

// Token returns the token with which the cluster of the node's data was formed; empty without data.
func (n *Node) Token() string {
	if n.disk.cluster == nil {
		return ""
	}
	return n.disk.cluster.token
}

// Listed returns the members that the running server shows to its peers.
func (n *Node) Listed() []states.Member {
	if n.proc == nil {
		return nil
	}
	return n.proc.answer()
}

func (n *Node) responds() bool {
	if n.proc == nil {
		return false
	}
	_, err := n.world.route(n.Address, n.proc.clientAddress(), ClientPort)
	return err == nil
}

// Reaches reports whether the network and the certificates let a daemon query another node's server.
func (n *Node) Reaches(other *Node) bool {
	return !n.IsCutFrom(other) && other.proc != nil && n.proc != nil && understand(n.proc, other.proc)
}

// IsCutFrom reports whether a partition cuts the client port between two nodes, in either direction.
func (n *Node) IsCutFrom(other *Node) bool {
	return n.world.isCut(n.Address, other.Address, ClientPort) || n.world.isCut(other.Address, n.Address, ClientPort)
}

// SeesDown reports whether another node refuses this one's connections, or tells it that it has no leader.
func (n *Node) SeesDown(other *Node) bool {
	_, err := n.world.route(n.Address, other.Address, ClientPort)
	return errors.Is(err, effects.ErrRefused) || n.Reaches(other) && other.IsLeaderless()
}

// Connect implements [effects.V3].
func (c *client) Connect(_ context.Context, endpoint string) error {
	p, err := c.node.world.route(c.node.Address, host(endpoint), ClientPort)
	switch {
	case err != nil:
		return err
	case p.node.Exhausted:
		return Timeout
	case p.node.Sheds():
		return effects.ErrRefused
	}
	return nil
}

// ShedClients implements [effects.Process].
func (v processView) ShedClients(string) (stop func(), err error) {
	v.sheds[v.supervisor] = true
	_ = v.ResetClients(nil) // the fake's reset cannot fail
	return func() { v.sheds[v.supervisor] = false }, nil
}

// Sheds reports whether the instance's first daemon sheds the clients of its server.
func (n *Node) Sheds() bool { return n.sheds[0] }

// StopShedding is the end of that daemon.
func (n *Node) StopShedding() { n.sheds[0] = false }

// Probe returns why a client gets no response at an address, or else why its write would fail. It writes nothing.
func (w *World) Probe(address string) (connect, write error) {
	p, err := w.route(address, address, ClientPort)
	if err != nil {
		return err, err
	}
	return nil, p.writes(false)
}
