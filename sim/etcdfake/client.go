package etcdfake

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// client is the client of one daemon. Like the real one it only remembers the leases of its locks.
type client struct {
	node   *Node
	trust  states.Trust // what the daemon trusts, since its start
	v2     bool
	leases map[string]int64
}

// Etcd returns a new client for the daemon of this instance. A daemon that restarts needs another.
func (n *Node) Etcd() effects.Etcd {
	return &client{node: n, trust: n.trust, leases: map[string]int64{}}
}

var (
	noLeader  = []string{"etcdserver: no leader"}
	errFuture = errors.New("etcdserver: mvcc: required revision is a future revision")
)

func (c *client) Status(_ context.Context, endpoint string) (effects.EtcdStatus, error) {
	p, answer, err := c.reach(Status, endpoint)
	if err == nil {
		err = answer
	}
	if err != nil {
		return effects.EtcdStatus{}, err
	}
	s := effects.EtcdStatus{
		ClusterID: p.disk.cluster.id, MemberID: p.disk.member, Leader: p.lead, Learner: p.learner(),
		Applied: p.index(), Version: p.version, Errors: p.errors(), Trust: p.trust,
	}
	if !c.v2 {
		s.Revision = p.revision()
	}
	if !p.older(3, 6) {
		s.Storage, s.Downgrade = p.clusterVersion(), p.disk.cluster.downgrade // the storage version follows at once, see restart
	}
	if !c.v2 {
		s.Revision, s.Database = p.revision(), p.database()
	}
	return s, nil
}

func (c *client) Members(_ context.Context, endpoints []string) (effects.EtcdMembers, error) {
	last := errUnreachable
	for _, e := range endpoints {
		p, answer, err := c.reach(Members, e)
		if err == nil {
			err = p.serves() // before 3.5 the daemon's clients read a key first
		}
		if err == nil {
			err = answer
		}
		if err == nil {
			return effects.EtcdMembers{ClusterID: p.disk.cluster.id, By: p.disk.member, Members: p.answer()}, nil
		}
		last = err
	}
	return effects.EtcdMembers{}, last
}

func (c *client) AddMember(_ context.Context, endpoints []string, peerURL string, learner bool) (id uint64, err error) {
	if c.v2 && learner {
		return 0, errNotV2
	}
	err = c.change(AddMember, endpoints, func(p *process) (err error) { id, err = p.add(peerURL, learner); return c.v2Error(err) })
	if err != nil {
		id = 0
	}
	return id, err
}

func (c *client) UpdateMember(_ context.Context, endpoints []string, id uint64, peerURL string) error {
	return c.change(UpdateMember, endpoints, func(p *process) error { return p.update(id, peerURL) })
}

func (c *client) RemoveMember(_ context.Context, endpoints []string, id uint64) error {
	return c.change(RemoveMember, endpoints, func(p *process) error { return c.v2Error(p.remove(id)) })
}

func (c *client) PromoteMember(_ context.Context, endpoints []string, id uint64) error {
	return c.change(PromoteMember, endpoints, func(p *process) error { return p.promote(id) })
}

func (c *client) MoveLeader(_ context.Context, leaderEndpoint string, to uint64) error {
	return c.change(MoveLeader, []string{leaderEndpoint}, func(p *process) error { return p.move(to) })
}

func (c *client) HoldLock(_ context.Context, endpoints []string, key, owner string, ttl time.Duration, absent ...string) (l effects.EtcdLock, err error) {
	var lease int64
	err = c.change(HoldLock, endpoints, func(p *process) (err error) {
		l, lease, err = p.hold(c.name(key), owner, ttl, c.leases[key], c.names(absent))
		return err
	})
	if err != nil {
		return effects.EtcdLock{}, err
	}
	if !c.v2 {
		c.leases[key] = lease
	}
	return l, nil
}

func (c *client) ReleaseLock(_ context.Context, endpoints []string, key, owner string) error {
	return c.change(ReleaseLock, endpoints, func(p *process) error { return p.unlock(c.name(key), owner) })
}

func (c *client) Forget([]string) {}

func (c *client) reach(a Action, endpoint string) (*process, error, error) {
	p, answer, err := c.node.world.reach(c.node, a, host(endpoint), ClientPort)
	switch {
	case err != nil:
	case p.admitsTLS(endpoint, c) != nil:
		err = p.admitsTLS(endpoint, c)
	case c.v2:
		err = p.understands(a)
	default:
		err = p.admits(a)
	}
	return p, answer, err
}

// change tries the endpoints in order, and continues with the next only if the last has certainly changed nothing: it was unreachable, or it
// is a learner.
func (c *client) change(a Action, endpoints []string, do func(*process) error) error {
	last := errUnreachable
	for _, e := range endpoints {
		p, answer, err := c.reach(a, e)
		if err == nil {
			if err = do(p); answer != nil {
				err = answer
			}
		}
		if !errors.Is(err, errLearner) && !errors.Is(err, errUnreachable) && !errors.Is(err, effects.ErrRefused) {
			return err
		}
		last = err
	}
	return last
}

type peersView struct {
	node  *Node
	trust states.Trust // like that of client
}

// Peers asks other servers on their peer port.
func (n *Node) Peers() effects.Peers { return peersView{n, n.trust} }

// PermitHTTP implements [effects.Peers]. The fake always falls back to HTTP.
func (peersView) PermitHTTP(bool) {}

func (v peersView) Ask(_ context.Context, address string) (effects.PeerAnswer, error) {
	p, answer, err := v.node.world.reach(v.node, Ask, address, PeerPort)
	if err == nil {
		err = answer
	}
	if err == nil && !p.encryption().PlainPeers() && !p.accepts(v.node, v.trust) {
		err = errScheme
	}
	if err != nil {
		return effects.PeerAnswer{}, err
	}
	return effects.PeerAnswer{ClusterID: p.disk.cluster.id, ClusterVersion: p.clusterVersion(), Members: p.answer()}, nil
}

func (v peersView) Data(_ context.Context, address string, revision int64) (effects.EtcdData, error) {
	p, answer, err := v.node.world.reach(v.node, Ask, address, PeerPort)
	if err = cmp.Or(err, answer); err != nil {
		return effects.EtcdData{}, err
	}
	c := p.disk.cluster
	last := p.revision()
	switch {
	case p.older(3, 4):
		return effects.EtcdData{}, effects.ErrNoHash
	case revision == 0:
		revision = last
	case revision < c.compacted:
		return effects.EtcdData{}, effects.ErrIncomparable
	case revision > last:
		return effects.EtcdData{}, errFuture
	}
	hash := HashOf(c.history.Keys(revision)) + uint32(p.disk.wrong) //nolint:gosec // a small count
	return effects.EtcdData{Revision: last, Compacted: c.compacted, Hash: hash}, nil
}

// Write is a client's write through the server at an address. If the error is nil the write is acknowledged, and must never be lost.
func (w *World) Write(address string) error {
	c, err := w.writableAt(address)
	if err == nil {
		c.write(c.clientWrite()...)
		c.acked = c.index
	}
	return err
}

// writableAt returns the cluster that accepts a write at an address.
func (w *World) writableAt(address string) (*Cluster, error) {
	if w.byAddress[address] == nil {
		return nil, errUnreachable
	}
	w.Advance()
	p, err := w.route(address, address, ClientPort)
	if err == nil {
		err = p.writes(false)
	}
	if err != nil {
		return nil, err
	}
	return p.disk.cluster, nil
}
