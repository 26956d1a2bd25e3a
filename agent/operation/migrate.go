package operation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Migrate has the commands that end a migration. They keep no state but the cluster's record of
// it, so each resumes if it is run again.
type Migrate struct {
	Cluster *effects.Migration
	Join    []string       // the hosts of --join
	Group   MigratingGroup // nil if it no longer exists, or was not named
	// Serves reports whether a member with a leader responds at a host.
	Serves  func(ctx context.Context, host string) bool
	Metrics func(ctx context.Context, clientURL string) (effects.EtcdMetrics, error)
	// ReadClaim is nil if the claim's location is unknown.
	ReadClaim func(ctx context.Context) (states.Claim, error)
	Archived  bool // the group has an archive, whose writer watches a member

	Person   Asked
	Show     func(Line) // adds a line to the plan; nil: Person says its text
	Clock    archive.Clock
	Parallel func(n int, f func(int))

	Yes bool // the plan is confirmed in advance
	// OnConfirmed is called before a change that Yes has confirmed. It may be nil.
	OnConfirmed func()
	Force       bool          // continue although clients use the members that go
	Observe     time.Duration // how long their requests are counted

	removedLast bool // this command has removed the last old member through a quorum
}

// Asked is the part of [Person] that a migration needs.
type Asked interface {
	Say(line string)
	Confirm(ctx context.Context, question string) bool
}

// MigratingGroup is the auto-scaling group of a migration.
type MigratingGroup interface {
	Describe(ctx context.Context) (GroupSize, error)
	// Shrink lowers its minimum size and its desired capacity.
	Shrink(ctx context.Context, size int) error
	// MayServe reports false only if no instance in service runs a server.
	MayServe(ctx context.Context) bool
}

// GroupSize is what Auto Scaling says of a group.
type GroupSize struct {
	Name      string
	Desired   int
	Instances []string // also those that launch or terminate
}

const resume = "the cluster keeps its other members; run the command again to continue"

// observe reads both sides, and makes sure that the group does not serve another cluster.
func (m *Migrate) observe(ctx context.Context) (s effects.Sides, g GroupSize, err error) {
	if s, err = m.Cluster.Look(ctx); err != nil {
		return s, g, &Refusal{Err: err, Hint: "run this on a machine that reaches all members; without a quorum, see " + docs.Pages + "migrate.md#if-the-quorum-is-lost"}
	}
	if m.Group == nil {
		return s, g, nil
	}
	if g, err = m.Group.Describe(ctx); err != nil {
		return s, g, err
	}
	isMember := slices.ContainsFunc(s.Group, func(member states.Member) bool { return slices.Contains(g.Instances, member.Name) })
	if !isMember && m.Group.MayServe(ctx) {
		return s, g, refuse(fmt.Sprintf("no instance of %s is a member of this cluster, and they may serve another one", g.Name), "check --join and --endpoints")
	}
	return s, g, nil
}

func (m *Migrate) confirm(ctx context.Context, question string) bool {
	if m.Yes && m.OnConfirmed != nil {
		m.OnConfirmed()
	}
	return m.Yes || m.Person.Confirm(ctx, question)
}

func (m *Migrate) show(label, format string, args ...any) {
	line := Line{Label: label, Text: fmt.Sprintf(format, args...), Continues: label == ""}
	if m.Show == nil {
		m.Person.Say(line.String())
		return
	}
	m.Show(line)
}

// Commit lets every instance become a voter.
func (m *Migrate) Commit(ctx context.Context) (Outcome, error) {
	s, g, err := m.observe(ctx)
	if err != nil {
		return Outcome{}, err
	}
	if len(s.External) == 0 {
		return Outcome{}, m.explainEnd(ctx, &s, &g)
	}
	if err := m.checkMovesIn(&s, &g); err != nil {
		return Outcome{}, err
	}
	if s.Record.Phase != states.MigrationCommitted {
		old, _ := states.ExternalVoters(s.External)
		m.show("Promotes", "all %d instances to voters. The quorum is then %d of %d, of which the old machines have %d.",
			g.Desired, states.Quorum(old+g.Desired), old+g.Desired, old)
		m.show(Warning, "from then on, deleting the group, its stack or the route to it can stop the cluster.\n"+
			"To go back, run etcd-appliance migrate leave first.")
		if !m.confirm(ctx, "Commit to the migration?") {
			return Outcome{Declined: true}, nil
		}
	}
	if err := m.commit(ctx); err != nil {
		return Outcome{}, err
	}
	if err = m.awaitVoters(ctx); err == nil {
		m.Person.Say("All instances are voters. Point the clients at the group, then run etcd-appliance migrate finish.")
	}
	return Outcome{Changed: s.Record.Phase != states.MigrationCommitted}, err
}

// restartLimit is how long an old member may be unhealthy before it needs an operator.
const restartLimit = 2 * time.Minute

// awaitVoters waits until all instances vote. None joins beside an unhealthy member, and no daemon
// repairs an old one.
func (m *Migrate) awaitVoters(ctx context.Context) error {
	lastHealthyAt := m.Clock.Now()
	return m.repeat(ctx, joinLimit, func() (string, error) {
		s, err := m.Cluster.Look(ctx)
		g, failed := m.Group.Describe(ctx) // its size can change meanwhile
		if err = cmp.Or(err, failed); err != nil {
			return "", err
		}
		incomplete, down := s.CanFinish(g.Desired), slices.DeleteFunc(s.External, isHealthy)
		if incomplete == nil || len(down) == 0 {
			lastHealthyAt = m.Clock.Now()
			return "", incomplete
		}
		blocked := fmt.Errorf("no instance can join while the old member %s is unhealthy", names(down[:1]))
		if m.Clock.Now().Sub(lastHealthyAt) < restartLimit {
			return "", blocked
		}
		return "", finalError{fmt.Errorf("%w: restart it, or remove it with etcd-appliance migrate finish", blocked)}
	})
}

// joinLimit is how long an instance may take to receive gigabytes, or to leave DNS and its group.
const joinLimit = 30 * time.Minute

// checkMovesIn refuses what the record and the settings do not show to be a move into this group.
func (m *Migrate) checkMovesIn(s *effects.Sides, g *GroupSize) error {
	switch {
	case m.Group == nil:
		return refuse("no group is given", "name it with --stack or --group")
	case g.Desired == 0:
		return refuse("the desired capacity of "+g.Name+" is 0", "scale it up first")
	}
	for _, member := range slices.Concat(s.External, s.Group) {
		if member.Alarm != "" {
			return refuse(fmt.Sprintf("member %s has the alarm %s", member.Key(), member.Alarm),
				"clear it on the old members, as you would without the group, or run etcd-appliance migrate leave")
		}
	}
	return nil
}

// commit records the decision. The leader's daemon may record the phase before it at the same time.
func (m *Migrate) commit(ctx context.Context) error {
	if err := m.record(ctx, states.MigrationCommitted, func(s *effects.Sides) bool { return len(s.External) > 0 }); err != nil {
		// etcd can apply a write whose request times out, and the one that exceeds the quota.
		return fmt.Errorf("it is unknown whether the migration is committed: %w", err)
	}
	return nil
}

// record stores a phase, if it is still due.
func (m *Migrate) record(ctx context.Context, phase states.MigrationPhase, isDue func(*effects.Sides) bool) error {
	return m.repeat(ctx, time.Minute, func() (string, error) {
		s, err := m.Cluster.Look(ctx)
		if err != nil || s.Record.Phase == phase || !isDue(&s) {
			return "", err
		}
		return "", m.Cluster.Record(ctx, &s, phase, m.Join)
	})
}

// Finish commits, waits for the other instances, and removes the old members.
func (m *Migrate) Finish(ctx context.Context) (Outcome, error) {
	s, g, err := m.observe(ctx)
	if err != nil {
		return Outcome{}, err
	}
	if len(s.External) == 0 {
		return Outcome{}, m.explainEnd(ctx, &s, &g)
	}
	if err := m.checkMovesIn(&s, &g); err != nil {
		return Outcome{}, err
	}
	if err := s.GroupServes(); err != nil {
		hint := "etcd-appliance status shows what the instances wait for"
		if len(s.External) == 1 && s.Record.Phase != states.MigrationCommitted {
			hint = "with a single old member, run etcd-appliance migrate commit before you move the clients"
		}
		return Outcome{}, &Refusal{Err: err, Hint: hint}
	}
	hint := "point them at the group; if their endpoints include it already, add --force"
	if err := m.checkClients(ctx, "the external members", s.External, 0, hint); err != nil {
		return Outcome{}, err
	}
	m.show("Removes", "%s from the cluster, after all %d instances have become voters", names(s.External), g.Desired)
	if !m.confirm(ctx, fmt.Sprintf("Let all %d instances vote, and remove %s? This cannot be undone.", g.Desired, names(s.External))) {
		return Outcome{Declined: true}, nil
	}
	if err := m.commit(ctx); err != nil {
		return Outcome{}, err
	}
	if err := m.repeat(ctx, joinLimit, func() (string, error) { return m.removeExternal(ctx, s.External) }); err != nil {
		return Outcome{Changed: true}, err
	}
	if s, g, err = m.observe(ctx); err == nil { // the group's size can have changed
		err = m.explainEnd(ctx, &s, &g)
	}
	return Outcome{Changed: true}, err
}

// removeExternal removes the next of the confirmed members, while the migration is committed.
func (m *Migrate) removeExternal(ctx context.Context, confirmed []states.Member) (done string, err error) {
	s, err := m.Cluster.Look(ctx)
	if err != nil || len(s.External) == 0 {
		return "", err
	}
	isNew := func(now states.Member) bool {
		return !slices.ContainsFunc(confirmed, func(then states.Member) bool { return then.ID == now.ID })
	}
	if s.Record.Phase != states.MigrationCommitted || slices.ContainsFunc(s.External, isNew) {
		return "", finalError{errors.New("the migration was canceled, or an external member was added, in the meantime")}
	}
	g, err := m.Group.Describe(ctx)
	if err != nil {
		return "", err
	}
	removed, err := m.Cluster.RemoveExternal(ctx, g.Desired)
	m.removedLast = removed != nil && len(s.External) == 1
	return removal(removed, err)
}

var afterMigration = `The migration is finished. Next:
  1. Disable etcd on the old machines. Keep their disks until the group has a verified backup.
  2. Give the clients certificates of the group's CA, and restart those that read them only once.
  3. Only then remove the setting --join, after which the old certificates stop working.
See ` + docs.Pages + `migrate.md#after-the-migration`

// explainEnd tells a finished migration from a cluster that never had the old members. Only the
// first may lead an operator to disable the old machines.
func (m *Migrate) explainEnd(ctx context.Context, s *effects.Sides, g *GroupSize) error {
	const hint = "keep the old machines running; to migrate, create a new group with --join"
	if !s.Record.IsOpen() && (s.Record.Phase == "" || len(m.Join) > 0 && !s.Record.IsFrom(m.Join)) {
		return refuse("this group has its own cluster, and has not migrated from the old machines", hint)
	}
	if len(s.Group) < states.Quorum(g.Desired) { // --force-new-cluster removes the old members too
		return refuse(fmt.Sprintf("the cluster that responds has only %d of the %d instances", len(s.Group), g.Desired),
			"keep the old machines running, and see etcd-appliance status")
	}
	if s.Record.IsOpen() {
		if err := m.recordFinished(ctx); err != nil {
			return err
		}
	}
	// A removed server ends within seconds, unless it has been restored or forced since.
	err := m.repeat(ctx, 15*time.Second, func() (string, error) {
		for _, host := range s.Record.Hosts {
			if m.Serves(ctx, host) {
				return "", fmt.Errorf("%s still serves a cluster, which this group is not part of", host)
			}
		}
		return "", nil
	})
	if err != nil {
		return &Refusal{Err: err, Hint: "find out which clients use it before you disable it"}
	}
	m.awaitClaim(ctx)
	m.Person.Say(afterMigration)
	return nil
}

const unseenRemoval = "this command has not removed the last old member; " +
	"if --force-new-cluster has dropped it, the old machines may have writes that the cluster lacks"

// recordFinished closes the record, which ends the leader's report of writes on the old machines. A
// script cannot judge those, so --yes leaves the record to the leader, which closes it if it is safe.
func (m *Migrate) recordFinished(ctx context.Context) error {
	if !m.removedLast {
		m.show(Warning, unseenRemoval)
		if m.Yes {
			return nil
		}
		if !m.Person.Confirm(ctx, "Give up writes that only the old machines have?") {
			return refuse("the migration is not finished", "copy the writes that you need, and run the command again")
		}
	}
	return m.record(ctx, states.MigrationFinished, func(s *effects.Sides) bool { return len(s.External) == 0 })
}

// awaitClaim waits for the leader to take the old members off the claim. Until then no daemon
// restores the cluster.
func (m *Migrate) awaitClaim(ctx context.Context) {
	if m.ReadClaim == nil {
		return
	}
	err := m.repeat(ctx, time.Minute, func() (string, error) {
		switch claim, err := m.ReadClaim(ctx); {
		case err != nil:
			return "", finalError{err}
		case !claim.IsGroupOnly():
			return "", errors.New("the claim still lists the old members")
		}
		return "", nil
	})
	if err != nil {
		m.Person.Say("warning: a total loss may not be restored automatically yet: " + err.Error() + "; " + checkStatus)
	}
}

// finalError is an error that waiting does not fix.
type finalError struct{ error }

// repeat repeats a step until it has nothing to do. Errors are normal for a while: etcd refuses a
// removal until the members have been connected for 5 s.
func (m *Migrate) repeat(ctx context.Context, limit time.Duration, step func() (done string, err error)) error {
	for deadline, shown := m.Clock.Now().Add(limit), ""; ; {
		switch done, err := step(); {
		case done != "":
			m.Person.Say(done)
			deadline = m.Clock.Now().Add(limit)
		case err == nil:
			return nil
		case errors.As(err, new(finalError)) || m.Clock.Now().After(deadline):
			return &Refusal{Err: err, Hint: resume}
		case err.Error() != shown:
			shown = err.Error()
			m.Person.Say("waiting: " + shown)
		}
		if m.Clock.Sleep(ctx, time.Second); ctx.Err() != nil {
			return refuse("interrupted", resume)
		}
	}
}

func removal(removed *states.Member, err error) (string, error) {
	if removed == nil {
		return "", err
	}
	return "removed " + cmp.Or(removed.Name, removed.Address), nil
}

func names(members []states.Member) (text string) {
	for i := range members {
		if text += cmp.Or(members[i].Name, members[i].Address); i < len(members)-1 {
			text += ", "
		}
	}
	return text
}
