package operation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Leave leaves the cluster to the external members. Without a group, it removes what that has left.
func (m *Migrate) Leave(ctx context.Context) (Outcome, error) {
	s, g, err := m.observe(ctx)
	if err != nil {
		return Outcome{}, err
	}
	if len(s.External) == 0 {
		return Outcome{}, refuse("the cluster has no external members", "add some first: "+docs.Pages+"migrate.md#move-out")
	}
	if len(s.Group) == 0 && g.Desired == 0 && len(g.Instances) == 0 {
		if hasKeys, err := m.Cluster.HasKeys(ctx); err == nil && !hasKeys {
			m.Person.Say("Nothing to change: the group has left the cluster. You can delete its stack.")
			return Outcome{}, nil
		}
	}
	if err := s.CanLeave(); err != nil {
		return Outcome{}, &Refusal{Err: err, Hint: "the external members must have a quorum without the group: " + docs.Pages + "migrate.md#cancel"}
	}
	if i := slices.IndexFunc(s.Group, isHealthy); i >= 0 && m.Group == nil {
		return Outcome{}, refuse(s.Group[i].Key()+" still runs, and would join again", "name its group with --stack or --group")
	}
	own := 0
	if m.Archived {
		own = 1
	}
	hint := "point them at the external members; if their endpoints include those already, add --force"
	if err := m.checkClients(ctx, "the instances", s.Group, own, hint); err != nil {
		return Outcome{}, err
	}
	m.show("Keeps", "these members. Clients must use their addresses, and the backup to S3 stops:")
	for i := range s.External {
		m.show("", "%s %s%s", s.External[i].Name, s.External[i].ClientURL, map[bool]string{false: " (unhealthy)"}[isHealthy(s.External[i])])
	}
	question := "Terminate all instances of " + g.Name + "?"
	if m.Group == nil {
		question = "Remove " + cmp.Or(names(s.Group), "no member") + ", and delete the daemons' keys?"
		m.show("Removes", "%s, and the daemons' keys", cmp.Or(names(s.Group), "no member"))
	} else {
		m.show("Terminates", "all instances of %s, and deletes the daemons' keys", g.Name)
	}
	if !m.confirm(ctx, question) {
		return Outcome{Declined: true}, nil
	}
	if s.Record.Phase == states.MigrationCommitted {
		// A finish that still runs then stops. Under an alarm etcd writes no key, but none can run either.
		_ = m.Cluster.Record(ctx, &s, states.MigrationJoined, m.Join)
	}
	if err := m.repeat(ctx, joinLimit, func() (string, error) { return m.shrink(ctx) }); err != nil {
		return Outcome{Changed: true}, err
	}
	if err := m.Cluster.DeleteKeys(ctx); err != nil {
		return Outcome{Changed: true}, &Refusal{Err: fmt.Errorf("the group has left the cluster, but its keys remain: %w", err),
			Hint: "run the command again; under the alarm CORRUPT, etcd deletes no keys"}
	}
	m.Person.Say("The group has left the cluster. You can delete its stack.")
	return Outcome{Changed: true}, nil
}

func isHealthy(m states.Member) bool { return m.Health == states.Yes }

// shrink has the group terminate instances, whose daemons remove their own members, and removes
// the members of those that could not.
func (m *Migrate) shrink(ctx context.Context) (done string, err error) {
	var g GroupSize
	if m.Group != nil { // first, because an instance can join until it is terminated
		if g, err = m.Group.Describe(ctx); err != nil {
			return "", err
		}
	}
	s, err := m.Cluster.Look(ctx)
	if err != nil {
		return "", err
	}
	if len(s.External) == 0 {
		return "", finalError{errors.New("the external members were removed in the meantime")}
	}
	if err := s.CanLeave(); err != nil {
		return "", err
	}
	if size := nextSize(&s, &g); size < g.Desired {
		if err := m.Group.Shrink(ctx, size); err != nil {
			return "", finalError{err}
		}
		return fmt.Sprintf("scaled the group to %d", size), nil
	}
	if done, err = removal(m.Cluster.RemoveLeftover(ctx)); done == "" && err == nil && len(g.Instances)+g.Desired > 0 {
		err = errors.New("the group still has instances")
	}
	return done, err
}

// nextSize returns the capacity to which the group can shrink now. Unless the others are a quorum,
// instances go one at a time: any of them can be terminated before it has left.
func nextSize(s *effects.Sides, g *GroupSize) int {
	switch {
	case s.CanLoseGroup():
		return 0
	case len(g.Instances) > g.Desired || len(s.Group) > g.Desired || !canLoseOne(s):
		return g.Desired
	}
	return g.Desired - 1
}

// canLoseOne reports whether every member of the group is healthy. An unhealthy one is removed first.
func canLoseOne(s *effects.Sides) bool {
	return !slices.ContainsFunc(s.Group, func(m states.Member) bool { return !isHealthy(m) })
}
