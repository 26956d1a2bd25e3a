package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/guarantee"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/ledger"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// The checks in this file measure what docs/guarantees.md promises, in the tier of that name.

// promises is what they remember.
type promises struct {
	client       client
	hasBeenWhole bool
	seen         int     // failures of the history
	open         episode // zero while the cluster is settled

	lookedAt time.Duration
	writable time.Duration   // for how long the client could write in all, so that an outage is no loss
	ackedAt  []time.Duration // by that clock, of each write of the ledger
	cluster  uint64          // that serves
	before   ledger.Write    // the last write of the clusters before it
}

// episode is one failure or two, until the cluster is whole again.
type episode struct {
	name string
	guarantee.Limits
	rows        []*guarantee.Row
	lastAt      time.Duration // when the last of its faults began
	endsAt      time.Duration // when the last of them ends
	s3ReturnsAt time.Duration // when the last one ends that can cut the leader off from S3; zero if none does
	exception   *excuse       // why clients may wait for longer; nil if they may not
}

func (e *episode) add(f *plan.Fault, now time.Duration) {
	row, how := guarantee.RowOf(f.Kind)
	if row == nil {
		return
	}
	end := now
	if how.Lasts > 0 {
		end += time.Duration(f.For)
	}
	e.rows, e.endsAt, e.lastAt = append(e.rows, row), max(e.endsAt, end), now
	if e.name, e.Limits = row.Failure, row.Limits; len(e.rows) > 1 {
		e.name, e.Limits = guarantee.Of(e.rows[0], row)
	}
	if guarantee.CutsS3(f) {
		e.s3ReturnsAt = max(e.s3ReturnsAt, end)
	}
}

// mayLackS3 reports whether S3 fails, or the writer may still pause after that.
func (e *episode) mayLackS3(now time.Duration) bool {
	return e.s3ReturnsAt > 0 && now < e.s3ReturnsAt+guarantee.LagAfterFailure
}

func (e *episode) takes(what guarantee.Takes) bool {
	return slices.ContainsFunc(e.rows, func(r *guarantee.Row) bool { return r.Takes == what })
}

// lookAtGuarantees is called each second.
func (c *Checker) lookAtGuarantees() {
	p, w := &c.promises, c.world
	if w.Plan.Tier != plan.Guarantees {
		return
	}
	for ; p.seen < len(w.History.Failures); p.seen++ {
		f := &w.History.Failures[p.seen]
		switch p.open.add(f, w.Now); {
		case f.Kind == "zone isolated" && c.takesMostVoters(w.Network.IsIsolated):
			p.open.exception, p.open.s3ReturnsAt = sharedZone, max(p.open.s3ReturnsAt, p.open.endsAt)
		case f.Kind == "zone lost" && c.takesMostVoters(func(n *world.Node) bool { return n.Terminated }):
			p.open.exception, p.open.Loss = sharedZone, max(p.open.Loss, guarantee.Lag)
		}
	}
	if p.open.mayLackS3(w.Now) && !w.Served().HasQuorum() { // only a leader archives the backlog
		p.open.s3ReturnsAt = max(p.open.s3ReturnsAt, w.Now)
	}
	if p.client.waitingSince == 0 {
		p.writable += w.Now - p.lookedAt
	}
	for p.lookedAt = w.Now; ledger.Write(len(p.ackedAt)+1) < w.Ledger.Next(); {
		p.ackedAt = append(p.ackedAt, p.writable)
	}
	if p.hasBeenWhole {
		p.client.advance()
		ask(c, c, func(k *Check) func(*Checker) error { return k.Promised })
	}
	if !w.History.IsSettled && c.isSettled() {
		p.hasBeenWhole, p.open, w.History.IsSettled = true, episode{}, true
	}
}

// takesMostVoters reports whether the voters that a failure spares are no quorum.
func (c *Checker) takesMostVoters(isTaken func(*world.Node) bool) bool {
	var votes states.Votes
	for _, m := range c.world.Served().Members() {
		if n := c.world.Node(m.Key()); !m.Learner {
			if votes.All++; n == nil || !isTaken(n) {
				votes.There++
			}
		}
	}
	return !votes.Quorum()
}

// faultsShowWithin is how long a cluster can look whole after a fault, as while an instance shuts down.
const faultsShowWithin = 20 * time.Second

// isSettled reports whether the last failures are over, and the next can be judged by themselves.
func (c *Checker) isSettled() bool {
	p, w := &c.promises, c.world
	isOver := w.Now >= min(p.open.endsAt, c.faultsEnd()) && w.Now-p.open.lastAt >= faultsShowWithin
	isOperated := w.IsRefreshing() || len(w.Errands())+w.Typed > 0
	if !isOver || isOperated || p.open.mayLackS3(w.Now) || p.client.waitingSince != 0 {
		return false
	}
	behind, _ := c.behindArchive()
	return behind < guarantee.Lag/2 && c.Pending() == ""
}

func (c *Checker) faultsEnd() time.Duration { return time.Duration(c.world.Plan.Chaos) }

// measured adds a figure to the costs of the open episode.
func (c *Checker) measured(cost result.Cost) {
	name := c.promises.open.name
	if name == "" {
		name = "No failure"
	}
	c.world.Result.Costs.Add(name, cost)
}

func (e *episode) String() string {
	var names []string
	for _, r := range e.rows {
		names = append(names, r.Failure)
	}
	return fmt.Sprintf("%q", names)
}

// losesLittle is G1. Only a new cluster can lack a write: S2 checks each cluster by itself.
func (c *Checker) losesLittle() error {
	p, book := &c.promises, &c.world.Ledger
	served := c.world.Served()
	if !served.HasQuorum() || served.ID() == p.cluster {
		return nil
	}
	p.cluster, p.before = served.ID(), book.Next()-1
	for p.before > 0 && book.Cluster(p.before) == served.ID() {
		p.before--
	}
	lost := book.Lacks(ledger.Parse(served.Content().V3), p.before)
	if lost == 0 {
		return nil
	}
	e, span := &p.open, p.ackedAt[p.before-1]-p.ackedAt[int(p.before)-lost]+time.Second
	if span > e.Loss && c.excuses(archiveUnreachable, e.s3ReturnsAt > 0) {
		return nil
	}
	if c.measured(result.Cost{Lost: plan.Span(span)}); span > e.Loss {
		return fmt.Errorf("after %s the cluster lacks %d acknowledged writes of %s, and the guarantees permit %s", e, lost, span, e.Loss)
	}
	return nil
}

// waitsLittle is G2.
func (c *Checker) waitsLittle() error {
	e, since := &c.promises.open, c.promises.client.waitingSince
	if since == 0 {
		return nil
	}
	if e.exception == nil && len(e.rows) > 1 {
		e.exception = c.exceptionOfTwo()
	}
	if e.WaitsOut {
		since = max(since, min(e.endsAt, c.faultsEnd()))
	}
	wait := c.world.Now - since
	if e.exception != nil && (wait <= e.Wait || c.excuses(e.exception, true)) {
		return nil
	}
	if c.measured(result.Cost{Wait: plan.Span(wait)}); wait > e.Wait {
		return fmt.Errorf("after %s a client has waited for %s, and the guarantees permit %s", e, wait, e.Wait)
	}
	return nil
}

// exceptionOfTwo returns the exception that lets a client wait now; nil if none does.
func (c *Checker) exceptionOfTwo() *excuse {
	e, w := &c.promises.open, c.world
	member := c.nodeAt(c.promises.client.address)
	isAbandoned := func(in awsfake.Instance) bool {
		return in.Lifecycle == "Pending:Wait" && in.State == awsfake.Terminated
	}
	switch lost, _ := c.beyondRecovery(); {
	case lost != nil && e.WaitsOut:
		return awaitsOperator
	case len(w.Running()) == 0 && slices.ContainsFunc(w.Cloud.Instances(), isAbandoned):
		return launchHeld
	case e.takes(guarantee.Turns) && e.takes(guarantee.Voter) && !c.hasMostVoters():
		return failsDuringRollout
	case member != nil && member.On && member.Daemon.Agent == nil && e.takes(guarantee.Voter):
		return notShed
	}
	return nil
}

// hasMostVoters reports whether a quorum of the voters is healthy, so that only an election is missing.
func (c *Checker) hasMostVoters() bool {
	voters, healthy, _ := c.world.Served().Voters()
	return healthy >= states.Quorum(voters)
}

// lagsLittle is G3. It measures what a total loss would cost now.
func (c *Checker) lagsLittle() error {
	p, e := &c.promises, &c.promises.open
	archived := p.before
	for name := range c.archived.folders { // in any order: a maximum
		archived = max(archived, c.archived.heads[name])
	}
	if int(archived) >= len(p.ackedAt) {
		return nil
	}
	lag, limit := p.ackedAt[len(p.ackedAt)-1]-p.ackedAt[archived]+time.Second, guarantee.Lag
	switch {
	case e.s3ReturnsAt > 0 || e.takes(guarantee.Daemon) || len(e.rows) > 1:
		limit = guarantee.LagAfterFailure
	case len(e.rows) > 0:
		limit = guarantee.LagAfterLeader
	}
	if e.mayLackS3(c.world.Now) && (lag <= limit || c.excuses(archiveUnreachable, true)) {
		return nil
	}
	if c.measured(result.Cost{Lag: plan.Span(lag)}); lag > limit {
		return fmt.Errorf("after %s the archive lacks the writes of %s, and the guarantees permit %s", e, lag, limit)
	}
	return nil
}
