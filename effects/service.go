package effects

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// The source "service" finds out which members serve clients. It is separate from the source "etcd",
// whose queries take all their 4 s exactly when clients wait.

// refreshService probes the members every second, unless the local server is known to serve.
func (e *Effects) refreshService() {
	f := &e.facts
	hangs := e.cluster.busy && f.Now.Sub(e.cluster.asked) > quorumReadTimeout/2
	doubtful := hangs || !e.probe.since.IsZero() || !f.Service.Stuck.IsZero()
	if f.Local().Serves() && !doubtful || !f.HasFormed() {
		f.Service = states.Service{}
		return
	}
	every := time.Second
	if f.Local().Serves() && !f.Service.Stuck.IsZero() { // it may just have recovered
		every /= 10
	}
	e.refresh(&e.service, every)
}

// serviceQuery is one round of probes.
type serviceQuery struct {
	*Options
	local   string // client URL; empty while no server runs
	others  []states.Member
	applied uint64 // by the local server, as last known
	before  states.Service
	now     states.Service
	health  []Health // of the others
}

func (e *Effects) askService() task {
	f, pid := &e.facts, e.facts.Process.PID
	q := &serviceQuery{Options: &e.Options, others: e.otherVoters(), before: f.Service, now: states.Service{At: e.Now()}}
	if f.Process.Running == states.Yes {
		q.local, q.applied = e.clientURL(f.Self.Address), cmp.Or(f.Service.Applied, f.Local().Applied)
	}
	return func(ctx context.Context) (func(), error) {
		q.run(ctx)
		return func() {
			if f.Process.PID == pid {
				f.Service = q.now
			}
			e.noteRefusals(q)
		}, nil
	}
}

// otherVoters returns the voters that may still run. The member list of an isolated
// server lacks later voters, which the claim has.
func (e *Effects) otherVoters() (list []states.Member) {
	f := &e.facts
	add := func(m *states.Member) {
		known := slices.ContainsFunc(list, func(o states.Member) bool { return o.Address == m.Address })
		if !known && !m.Learner && m.Address != f.Self.Address && !f.Group.IsDown(m) {
			list = append(list, states.Member{Address: m.Address, ClientURL: cmp.Or(m.ClientURL, e.clientURL(m.Address))})
		}
	}
	members := f.Cluster.Listed()
	for i := range members {
		add(&members[i])
	}
	for _, m := range f.Claim.Record.Members {
		add(&states.Member{Name: m.ID, Address: m.Address})
	}
	return list
}

func (q *serviceQuery) run(ctx context.Context) {
	s, responds := &q.now, false
	if q.local != "" {
		h := CheckHealth(ctx, q.Etcd, q.WithTimeout, q.local, 0)
		s.Applied, s.Leaderless = cmp.Or(h.Applied, q.applied), errors.Is(h.Err, errNoLeader)
		overloaded := errors.Is(h.Err, errStalled) && h.Applied > q.applied
		// A server that rejects this daemon may serve others.
		if s.Here = h.Err == nil || overloaded; s.Here || forOperator(h.Err) != nil {
			return
		}
		s.Stuck, responds = cmp.Or(q.before.Stuck, s.At), h.MemberID != 0
	}
	s.Others = make([]states.Probe, len(q.others))
	q.health = make([]Health, len(q.others))
	q.Parallel(len(q.others), func(i int) {
		m := &q.others[i]
		q.health[i] = CheckHealth(ctx, q.Etcd, q.WithTimeout, m.ClientURL, 0)
		s.Others[i] = states.Probe{Address: m.Address, Serves: q.health[i].serves()}
	})
	s.Alone = responds && !slices.ContainsFunc(q.health, func(h Health) bool { return h.MemberID != 0 })
	if !s.Elsewhere() {
		s.Unserved = cmp.Or(q.before.Unserved, s.At)
	}
}

// serves is Unknown for a silent member: clients may reach it, although this instance does not.
func (h Health) serves() states.Fact {
	switch {
	case h.Err == nil:
		return states.Yes
	case errors.Is(h.Err, errNoLeader), errors.Is(h.Err, ErrRefused):
		return states.No
	}
	return states.Unknown
}

func (e *Effects) shedClients() (err error) {
	if e.stopShedding == nil {
		e.stopShedding, err = e.Process.ShedClients(e.facts.Self.Address)
	}
	e.facts.Shedding = e.stopShedding != nil
	return err
}

func (e *Effects) admitClients() {
	if e.stopShedding != nil {
		e.stopShedding()
	}
	e.stopShedding, e.facts.Shedding = nil, false
}
