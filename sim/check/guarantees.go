package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/internal/guarantee"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/ledger"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// The checks in this file measure what docs/guarantees.md promises, in the tier of that name.

// promises is what they remember.
type promises struct {
	client   client
	isJudged bool    // the cluster has been whole, or a migration has begun
	seen     int     // failures of the history
	open     episode // zero while the cluster is settled

	loadTime time.Duration // of a large database, which the limits do not include
	lookedAt time.Duration
	now      writeTime
	acked    []writeTime  // of each write of the ledger
	cluster  uint64       // that serves
	before   ledger.Write // the last write of the clusters before it
}

// writeTime is a time by a clock that runs only while a client can write, so that an outage is no loss.
type writeTime struct {
	at        time.Duration
	withoutS3 time.Duration // for how long S3 had failed then
}

// lookAtGuarantees is called each second.
func (c *Checker) lookAtGuarantees() {
	p, w := &c.promises, c.world
	if w.Plan.Tier != plan.Guarantees {
		return
	}
	if !p.isJudged && c.hasBegunMigration() {
		p.isJudged, w.History.IsSettled = true, true
		c.addFailure(&plan.Fault{Kind: guarantee.Migration})
	}
	for ; p.seen < len(w.History.Failures); p.seen++ {
		c.addFailure(&w.History.Failures[p.seen])
	}
	c.followRollout()
	if p.open.mayLackS3(w.Now) && !w.Served().HasQuorum() { // only a leader archives the backlog
		p.open.s3ReturnsAt = max(p.open.s3ReturnsAt, w.Now)
	}
	c.noteWrites()
	if p.isJudged {
		p.client.advance()
		ask(c, c, func(k *Check) func(*Checker) error { return k.Promised })
	}
	if (!w.History.IsSettled || len(p.open.rows) > 0) && c.isSettled() {
		p.isJudged, p.open, w.History.IsSettled = true, episode{}, true
	}
}

// hasBegunMigration reports whether an instance has joined the existing cluster, and archives it.
func (c *Checker) hasBegunMigration() bool {
	return c.world.IsMigrating() && c.newestFolder(c.world.Served()) != nil && c.isArchived()
}

func (c *Checker) isArchived() bool {
	behind, _ := c.behindArchive()
	return behind < guarantee.Lag/2
}

// noteWrites gives the new writes of the ledger their times.
func (c *Checker) noteWrites() {
	p, w := &c.promises, c.world
	var elapsed time.Duration
	servesInside := func(n *world.Node) bool { return w.Network.IsIsolated(n) && n.Serves() }
	if p.client.waitingSince == 0 || slices.ContainsFunc(w.Nodes, servesInside) {
		elapsed = w.Now - p.lookedAt
	}
	p.lookedAt, p.now.at = w.Now, p.now.at+elapsed
	if p.now.withoutS3 += elapsed; !p.open.mayLackS3(w.Now) {
		p.now.withoutS3 = 0
	}
	for ledger.Write(len(p.acked)+1) < w.Ledger.Next() {
		p.acked = append(p.acked, p.now)
	}
}

// faultsShowWithin is how long a cluster can look whole after a fault, as while an instance shuts down.
const faultsShowWithin = 20 * time.Second

// isSettled reports whether the last failures are over, and the next can be judged by themselves.
func (c *Checker) isSettled() bool {
	p, w := &c.promises, c.world
	endsAt := min(p.open.endsAt, c.faultsEnd())
	if p.open.takes(guarantee.Archiver) { // a snapshot can make the archive current while an upload of events still hangs
		endsAt += world.StoreTimeout
	}
	isOver := w.Now >= endsAt && w.Now-p.open.lastAt >= faultsShowWithin
	isOperated := w.IsRefreshing() || len(w.Errands())+w.Typed > 0
	if !isOver || isOperated || p.open.mayLackS3(w.Now) || p.client.waitingSince != 0 {
		return false
	}
	return c.isArchived() && c.Pending() == ""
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
	e, last := &p.open, p.acked[p.before-1]
	span := last.at - p.acked[int(p.before)-lost].at + time.Second
	if span > e.Loss && c.excuses(archiveUnreachable, span <= e.Loss+last.withoutS3) {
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
	if e.WaitsOut {
		since = max(since, min(e.endsAt, c.faultsEnd()))
	}
	wait := c.world.Now - max(since, e.excusedAt)
	if exception := c.waitsByException(); exception != nil {
		if c.world.Now-since > e.Wait {
			c.excuses(exception, true)
		}
		e.excusedAt = c.world.Now
		return nil
	}
	if c.measured(result.Cost{Wait: plan.Span(wait)}); wait > e.Wait {
		return fmt.Errorf("after %s a client has waited for %s, and the guarantees permit %s", e, wait, e.Wait)
	}
	return nil
}

// lagsLittle is G3. It measures what a total loss would cost now.
func (c *Checker) lagsLittle() error {
	p, e := &c.promises, &c.promises.open
	archived := p.before
	for name := range c.archived.folders { // in any order: a maximum
		archived = max(archived, c.archived.heads[name])
	}
	if int(archived) >= len(p.acked) {
		return nil
	}
	lag, limit := p.acked[len(p.acked)-1].at-p.acked[archived].at+time.Second, guarantee.Lag
	switch {
	case len(e.rows) > 1 && !slices.ContainsFunc(e.rows, sparesWriter):
		limit = 2 * guarantee.LagAfterFailure // the second failure hits the successor of the first writer
	case e.s3ReturnsAt > 0 || e.takes(guarantee.Daemon) || e.takes(guarantee.Archiver) || len(e.rows) > 1:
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

func sparesWriter(r *guarantee.Row) bool {
	return r.Takes != guarantee.Daemon && r.Takes != guarantee.Archiver
}
