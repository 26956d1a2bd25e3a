package world

import (
	"context"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// lockOut runs the wait of the real command on an instance, and confirms the removals if that succeeds.
func (w *World) lockOut(n *Node, c *etcdfake.Cluster, removed []*Removal) {
	e := &Errand{Order: &Order{}, Node: n, Begun: w.Now}
	w.errands = append(w.errands, e)
	now, etcd := c.Users().State(), lockoutEtcd{n.Etcd.Etcd(), n.Etcd.V3()}
	l := operation.Lockout{
		Etcd: etcd, Endpoints: []string{n.clientURL(n.Address)}, Responding: etcd.responding,
		Archived: slices.Clone(w.History.Access.Archived), Waits: func(string) {}, WithTimeout: withoutTimeout,
	}
	for _, m := range c.Members() {
		if !m.Learner && m.Address != n.Address {
			l.Endpoints = append(l.Endpoints, n.clientURL(m.Address))
		}
	}
	e.launch(func(ctx context.Context) error {
		b := e.process.beside
		l.Clock, l.Both = besideClock{b, n.Clock.now(w)}, b.both
		if w.Plan.Archive > 0 {
			l.Archive = b.store()
		}
		down, err := l.Await(ctx, now)
		for _, r := range removed {
			r.IsConfirmed, r.Down = err == nil && !stopped(ctx), down
		}
		return err
	})
}

// lockoutEtcd implements [operation.Receipts].
type lockoutEtcd struct {
	effects.Etcd
	users effects.Users
}

func (c lockoutEtcd) Records(ctx context.Context, endpoints []string) (grants.Records, error) {
	state, err := c.users.Grants(ctx, endpoints)
	if err != nil {
		return nil, err
	}
	return state.Records(), nil
}

func (c lockoutEtcd) responding(ctx context.Context, members []states.Member) []states.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m states.Member) bool {
		return !m.Started() || effects.CheckHealth(ctx, c, withoutTimeout, m.ClientURL, m.ID).MemberID == 0
	})
}
