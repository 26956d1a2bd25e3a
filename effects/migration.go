package effects

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Migration ends the time in which a cluster has both members of the group and external ones. It
// keeps no state: each step reads the cluster again, so an interrupted migration can be resumed.
type Migration struct {
	ports     Options
	endpoints []string
	known     []string // all endpoints that were used, the latest first
}

// NewMigration uses Etcd, Now, WithTimeout and Parallel of the options.
func NewMigration(ports Options, endpoints []string) *Migration {
	return &Migration{ports: ports, endpoints: endpoints}
}

// Sides are the members of a cluster, with their health.
type Sides struct {
	Group, External []states.Member
	Record          states.Migration
}

// Look reads the members through quorum, and checks their health.
func (g *Migration) Look(ctx context.Context) (s Sides, err error) {
	isCurrent := func(url string) bool { return slices.Contains(g.endpoints, url) }
	g.known = slices.Concat(g.endpoints, slices.DeleteFunc(g.known, isCurrent))
	list, err := g.ports.Etcd.Members(ctx, g.endpoints)
	if err != nil {
		g.endpoints = slices.Clone(g.known) // a forced member lists only itself, and stops when the others return
		return s, fmt.Errorf("read the member list: %w", err)
	}
	keys, err := g.ports.Etcd.Keys(ctx, g.endpoints, MigrationKey)
	if err != nil {
		return s, fmt.Errorf("read the state of the migration: %w", err)
	}
	s.Record = migrationIn(keys)
	err = g.ports.askHealth(ctx, list.Members, states.Local{})
	g.endpoints = clientURLsOf(healthyFirst(list.Members)) // the given ones may all leave
	for _, m := range list.Members {
		if m.Ours() {
			s.Group = append(s.Group, m)
		} else {
			s.External = append(s.External, m)
		}
	}
	if !fromEtcd(err) { // a member that rejects this client may serve others
		return s, err
	}
	return s, nil
}

// CanFinish returns an error unless the group alone is a complete, healthy cluster.
func (s *Sides) CanFinish(desired int) error {
	if desired == 0 || len(s.Group) != desired {
		return fmt.Errorf("the group has %d members, and its desired capacity is %d", len(s.Group), desired)
	}
	return allServe(s.Group)
}

// CanLeave returns an error unless the external members alone have a quorum.
func (s *Sides) CanLeave() error {
	if len(s.External) == 0 {
		return errors.New("the cluster has no external members")
	}
	old := states.Cluster{Members: s.External}
	if n, healthy := old.Voters(); healthy < states.Quorum(n) {
		return fmt.Errorf("only %d of %d external voters are healthy, which is not a quorum", healthy, n)
	}
	return nil
}

// CanLoseGroup reports whether the healthy external members are a quorum of all voters.
func (s *Sides) CanLoseGroup() bool {
	old, group := states.Cluster{Members: s.External}, states.Cluster{Members: s.Group}
	n, healthy := old.Voters()
	more, _ := group.Voters()
	return healthy >= states.Quorum(n+more)
}

// GroupServes returns an error unless the group has a voter, and all its voters serve.
func (s *Sides) GroupServes() error {
	voters := slices.DeleteFunc(slices.Clone(s.Group), func(m states.Member) bool { return m.Learner })
	if len(voters) == 0 {
		return errors.New("no instance is a voter")
	}
	return allServe(voters)
}

func allServe(members []states.Member) error {
	for i := range members {
		switch m := &members[i]; {
		case m.Learner || !m.Started():
			return fmt.Errorf("member %s is not a voter yet", m.Key())
		case m.Health != states.Yes:
			return fmt.Errorf("member %s is unhealthy", m.Key())
		case m.Alarm != "":
			return fmt.Errorf("member %s has the alarm %s", m.Key(), m.Alarm)
		}
	}
	return nil
}

// Record stores another phase, unless the record has changed since it was read.
func (g *Migration) Record(ctx context.Context, s *Sides, phase states.MigrationPhase, join []string) error {
	return g.ports.recordMigration(ctx, new(s.Record.In(phase, join, s.External)), g.endpoints)
}

// RemoveExternal removes one external member, and returns it; nil if none is left. A healthy voter
// waits for the group to be complete. Any other member would keep the missing instances out.
func (g *Migration) RemoveExternal(ctx context.Context, desired int) (*states.Member, error) {
	s, err := g.Look(ctx)
	if err != nil || len(s.External) == 0 {
		return nil, err
	}
	if err = s.CanFinish(desired); slices.ContainsFunc(s.External, hasNoVote) {
		err = s.GroupServes()
	}
	if err != nil {
		return nil, err
	}
	return g.removeOne(ctx, &s.External[max(0, slices.IndexFunc(s.External, hasNoVote))], s.Group, s.External)
}

// RemoveLeftover removes one member of the group, and returns it; nil if none is left. It is for
// instances that were terminated before they could leave.
func (g *Migration) RemoveLeftover(ctx context.Context) (*states.Member, error) {
	s, err := g.Look(ctx)
	if err != nil || len(s.Group) == 0 {
		return nil, err
	}
	if err := s.CanLeave(); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(s.Group, isUnhealthy)
	if i < 0 {
		return nil, fmt.Errorf("the group still has %d of the members", len(s.Group))
	}
	return g.removeOne(ctx, &s.Group[i], s.External, s.Group)
}

func isUnhealthy(m states.Member) bool { return m.Health != states.Yes }

func hasNoVote(m states.Member) bool { return m.Learner || isUnhealthy(m) }

// healthyFirst returns the members with the healthy voters first: a request waits for a silent one.
func healthyFirst(members []states.Member) []states.Member {
	voting := slices.DeleteFunc(slices.Clone(members), hasNoVote)
	return append(voting, slices.DeleteFunc(slices.Clone(members), func(m states.Member) bool { return !hasNoVote(m) })...)
}

// removeOne removes a member of the side that goes. It ignores the upgrade lock, which no daemon
// releases once the group is deleted.
func (g *Migration) removeOne(ctx context.Context, m *states.Member, staying, going []states.Member) (*states.Member, error) {
	staying = healthyFirst(staying)
	g.endpoints = clientURLsOf(staying)
	if m.Health == states.Yes {
		if s, err := g.ports.Etcd.Status(ctx, m.ClientURL); err == nil && s.Leader == m.ID {
			if err := g.ports.Etcd.MoveLeader(ctx, m.ClientURL, staying[0].ID); err != nil {
				return nil, fmt.Errorf("move the leadership to %s: %w", staying[0].Key(), err)
			}
		}
	}
	if !m.Learner {
		if err := g.ports.checkRemoveVoter(ctx, slices.Concat(staying, going), m, false); err != nil {
			return nil, err
		}
	}
	if err := g.ports.Etcd.RemoveMember(ctx, g.endpoints, m.ID); err != nil && !errors.Is(err, ErrNotFound) {
		return nil, err
	}
	return m, nil
}

func clientURLsOf(members []states.Member) (urls []string) {
	for i := range members {
		if members[i].Started() {
			urls = append(urls, members[i].ClientURL)
		}
	}
	return urls
}

// HasKeys reports whether [Migration.DeleteKeys] would delete any.
func (g *Migration) HasKeys(ctx context.Context) (bool, error) {
	keys, err := g.ports.Etcd.Keys(ctx, g.endpoints, KeyPrefix)
	return len(keys) > 0, err
}

// DeleteKeys deletes what the daemons have written to a cluster that the group has left.
func (g *Migration) DeleteKeys(ctx context.Context) error {
	keys, err := g.ports.Etcd.Keys(ctx, g.endpoints, KeyPrefix)
	for _, key := range keys {
		if _, err := g.ports.Etcd.Swap(ctx, g.endpoints, EtcdKey{Key: key.Key, Revision: key.Revision}); err != nil {
			return fmt.Errorf("delete %q: %w", key.Key, err)
		}
	}
	return err
}
