package operation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archiver"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Recover replaces a cluster that has lost its quorum by one with the newest data that is left. With
// yes, a plan without a warning is confirmed in advance.
func Recover(ctx context.Context, p Ports, yes bool) (Outcome, error) {
	r := &recovery{session: session{Ports: p, yes: yes}, disk: p.Host.Disk()}
	if err := r.identify(ctx); err != nil {
		return Outcome{}, err
	}
	plan := &Plan{}
	switch c := &r.claim; {
	case !r.isInProgress(ctx):
		var err error
		if r.seen, err = r.observe(ctx); err != nil {
			return Outcome{}, err
		}
		on := r.seen.On.ClaimMember
		plan = &Plan{On: on, Replaces: r.old, Source: r.old, From: states.Restore{Cluster: r.old, Kept: true}}
		if begun, err := r.begin(ctx, r, plan, on.ID == r.here); !begun || err != nil {
			return Outcome{Declined: err == nil}, err
		}
	case c.Restore.Kept && !c.Restore.Review && slices.Contains(c.Replaced, c.Restore.Cluster):
		r.Person.Say("Continuing the recovery that is in progress.")
	default:
		return Outcome{}, refuse("a restore is in progress on "+c.Members[0].ID, checkStatus+" there")
	}
	return Outcome{Changed: true, Missing: plan.Missing}, r.verify(ctx)
}

type recovery struct {
	session
	disk    states.Disk
	old     uint64           // the cluster that is replaced
	members []states.Remnant // of that cluster, before they are asked
	here    string           // the member whose data is on this host, if there is one
	seen    *remains         // from which the plan was made
}

// identify finds out which cluster is replaced: the claim's, or the one whose data is on this
// instance. They differ if an old claim was put back, because only a leader corrects that.
func (r *recovery) identify(ctx context.Context) error {
	if err := r.readClaim(ctx); err != nil {
		return err
	}
	if r.claimed() == 0 {
		return refuse("no cluster has been formed yet, or its claim was deleted", checkStatus).then(states.RestoreLatest, "")
	}
	r.old = r.current(r.disk.Cluster)
	listed, err := r.listedHere(ctx)
	if err != nil && r.old != r.claimed() {
		return &Refusal{Hint: checkStatus, Err: fmt.Errorf(
			"the claim belongs to cluster %016x, but this instance's data belongs to %016x, whose server is not responding: %w", r.claimed(), r.old, err)}
	}
	r.members = listed
	for _, m := range r.claim.Members { // each list can have a member that the other lacks
		if r.old == r.claimed() && !slices.ContainsFunc(listed, func(l states.Remnant) bool { return l.ID == m.ID }) {
			r.members = append(r.members, states.Remnant{ClaimMember: m, Votes: len(listed) == 0})
		}
	}
	r.addListedElsewhere(ctx)
	slices.SortFunc(r.members, func(a, b states.Remnant) int { return strings.Compare(a.ID, b.ID) })
	if r.disk.Cluster == r.old && slices.ContainsFunc(r.members, func(m states.Remnant) bool { return m.ID == r.disk.Name }) {
		r.here = r.disk.Name
	}
	return nil
}

// listedHere returns the members that the server of this host lists, if it is in the old cluster.
func (r *recovery) listedHere(ctx context.Context) (list []states.Remnant, err error) {
	if r.disk.Cluster != r.old {
		return nil, nil
	}
	answer, err := r.Peers.Ask(ctx, r.disk.Address)
	return r.remnantsIn(&answer), err
}

// addListedElsewhere adds the members that only other survivors list. The claim lacks a new voter
// until the leader's daemon has written it, and this host's server can be behind or down.
func (r *recovery) addListedElsewhere(ctx context.Context) {
	answers := make([]effects.PeerAnswer, len(r.members))
	r.Parallel(len(answers), func(i int) {
		if address := r.members[i].Address; address != r.disk.Address {
			answers[i], _ = r.Peers.Ask(ctx, address) // the plan names those that do not respond
		}
	})
	for i := range answers {
		for _, m := range r.remnantsIn(&answers[i]) {
			isKnown := func(known states.Remnant) bool { return known.ID == m.ID }
			if answers[i].ClusterID == r.old && !slices.ContainsFunc(r.members, isKnown) {
				r.members = append(r.members, m)
			}
		}
	}
}

// remnantsIn returns the members of a server's list that can have data.
func (r *recovery) remnantsIn(answer *effects.PeerAnswer) (list []states.Remnant) {
	for i := range answer.Members {
		m := &answer.Members[i]
		name := m.Key()
		if known := slices.IndexFunc(r.claim.Members, func(c states.ClaimMember) bool { return c.Address == m.Address }); known >= 0 && !m.Started() {
			name = r.claim.Members[known].ID
		}
		if !m.Learner || m.Started() { // a learner that was only added has no data
			list = append(list, states.Remnant{ClaimMember: states.ClaimMember{ID: name, Address: m.Address}, Votes: !m.Learner})
		}
	}
	return list
}

// isInProgress reports whether the claim replaces the cluster by one that has not started yet. A
// claim can also stay pending after its cluster has served and lost its quorum.
func (r *recovery) isInProgress(ctx context.Context) bool {
	c := &r.claim
	if c.State != states.ClaimPending || c.Restore.Cluster == 0 || r.old != r.claimed() {
		return false
	}
	if hasServed := r.disk.Cluster == r.old && r.disk.Joined; hasServed {
		return false
	}
	on := c.Members[0]
	if s, err := r.Etcd.Status(ctx, r.ClientURL(on.Address)); err == nil && !slices.Contains(c.Replaced, s.ClusterID) {
		return false
	}
	found, err := r.describe(ctx, []string{on.ID})
	return err == nil && found[on.ID] == types.InstanceStateNameRunning
}

// stage prepares the data if it is on this instance, as a daemon does that recovers by itself.
func (r *recovery) stage(ctx context.Context, p *Plan) error {
	if err := r.checkSilent(ctx, r.old, r.voters()); err != nil {
		return err
	}
	// Fewer than a quorum can serve too, if they have removed the members that respond.
	if len(r.silence.ids) > 0 {
		if err := r.checkArchiveIsIdle(ctx, r.old); err != nil {
			return err
		}
	}
	p.Token = r.newToken(p.On.ID)
	p.Revision, p.Unknown = max(r.seen.On.Revision, r.seen.archived), r.seen.Unknown
	p.Missing = slices.Clone(r.seen.lacks)
	if r.seen.archiveError != nil {
		p.Missing = append(p.Missing, "the archive cannot be read, and may have later changes: "+r.seen.archiveError.Error())
	}
	var err error
	if p.On.ID == r.here {
		err = r.stageHere(ctx, p)
	} else if err = r.checkServers(p); err == nil && r.seen.archived > r.seen.On.Revision {
		err = r.checkArchive(ctx, p)
	}
	if err == nil {
		r.write(p)
	}
	return err
}

func (r *recovery) voters() (list []states.ClaimMember) {
	for _, m := range r.members {
		if m.Votes {
			list = append(list, m.ClaimMember)
		}
	}
	return list
}

// checkServers refuses a plan for another instance if this one has no server that opens restored
// data. A group's instances have the same servers, and the members would stop before that is noticed.
func (r *recovery) checkServers(p *Plan) error {
	installed, _ := r.Host.Servers() // a host that is no instance has none, and its plan says what is unchecked
	if _, err := archiver.ServerFor(states.MinorVersion{}, states.MinorVersion{}, installed); err != nil && len(installed) > 0 {
		return &Refusal{Err: err, Hint: "install one on " + p.On.ID + ", and run the command there"}
	}
	return nil
}

// checkArchive limits a plan for another instance to what is intact of the archive's later changes.
func (r *recovery) checkArchive(ctx context.Context, p *Plan) error {
	r.Person.Progress("check the archive", 0, 0)
	intact, err := archiver.LastIntactPlan(ctx, r.Archive, r.old)
	if err != nil {
		return err
	}
	if p.Revision = r.seen.On.Revision; intact == nil {
		p.Missing = append(p.Missing, fmt.Sprintf("the archive reaches revision %d, but none of its snapshots is intact", r.seen.archived))
		return nil
	}
	p.Revision, p.Missing = max(p.Revision, intact.Revision), intact.Missing()
	return nil
}

func (r *recovery) stageHere(ctx context.Context, p *Plan) error {
	r.Person.Progress("copy and check the data", 0, 0)
	note := func(_ *zerolog.Event, _ zerolog.Level, text string) {
		if !slices.Contains(p.Missing, text) {
			p.Missing = append(p.Missing, text)
		}
	}
	ports := archiver.Ports{
		Config:  archive.Config{Store: r.Archive, Clock: r.Clock, Log: zerolog.New(io.Discard).Level(zerolog.WarnLevel).Hook(zerolog.HookFunc(note))},
		Staging: func(token string) archiver.Databases { return r.Host.Staging(token) },
		Servers: r.Host.Servers, Archived: r.Archive != nil && r.seen.archiveError == nil,
	}
	next := r.claim.RestoredOn(p.On, p.Token, p.From, r.claimed(), r.old)
	revision, err := archiver.Stage(ctx, ports, states.RestoreData{
		Clusters: []uint64{r.old}, Kept: true, Of: r.Name, Replaced: next.Replaced,
		Minor: r.disk.Minor, Name: p.On.ID, Address: p.On.Address, Token: p.Token,
	}, r.Person.Progress)
	p.Revision = revision
	return err
}

// recheck observes everything again: the quorum may have returned during the prompt.
func (r *recovery) recheck(ctx context.Context, _ *Plan) error {
	now, err := r.observe(ctx)
	if err == nil && now.equals(r.seen) {
		return r.checkSilent(ctx, r.old, r.voters())
	}
	return errors.Join(refuse("something has changed since the plan was printed: nothing was done", runAgain), err)
}

// verify returns when the cluster of the claim serves.
func (r *recovery) verify(ctx context.Context) error {
	r.Person.Say(r.claim.Members[0].ID + " is starting the new cluster. This takes about half a minute, and longer for a large database.")
	if err := r.await(ctx, r.isFormed); err != nil {
		return err
	}
	r.Person.Say("The new cluster is serving. Other instances join as soon as they can.")
	r.Person.Say(watchStatus)
	return nil
}
