package fault

import (
	"cmp"
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/defaultstack"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/guarantee"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// longRun is the part of the runs that have the time for a partition of hours.
const longRun = 0.02

// migrates is the part of the runs that begin with a migration.
const migrates = 0.1

// changesAccess is the part of the runs in which an operator changes access between and during the failures.
const changesAccess = 0.5

// drawGuarantees draws a plan of the first tier. [Injector.strikeWhenWhole] draws its failures,
// so only the changes of access have a rate.
func drawGuarantees(seed uint64) plan.Plan {
	s := plan.NewRandom(seed, "guarantees")
	p := plan.Plan{
		Seed: seed, Tier: plan.Guarantees, Nodes: 3, Recover: plan.Span(defaultstack.RecoverAfter),
		Chaos: plan.Span(s.Between(15*time.Minute, 30*time.Minute)), Quiet: plan.Span(3 * time.Minute),
		Latency: plan.Span(s.Between(20*time.Millisecond, 300*time.Millisecond)), Answers: drawAnswers(seed),
	}
	p.UseDefaultStack()
	if p.Answers.Unhealthy == awsfake.Immediately { // the stack's group waits for the replacement
		p.Answers.Unhealthy = awsfake.InTurn
	}
	p.Answers.RationsMarks = false // the guarantees assume that the group marks every failed instance
	p.ScaleInWaits = drawScaleInWaits(seed)
	if s.Chance(longRun) {
		p.Chaos = plan.Span(3 * time.Hour)
	}
	if s.Chance(0.5) {
		p.Newer = p.Chaos + plan.Span(1000*time.Hour) // until the fault "upgrade"
	}
	if s.Chance(migrates) {
		p.External, p.Finish = 3, plan.Span(s.Between(2*time.Minute, 6*time.Minute))
	}
	if plan.NewRandom(seed, "access").Chance(changesAccess) {
		p.Rates = []plan.Rate{{Kind: world.AccessChanges, Every: plan.Span(time.Minute)}}
	}
	return p
}

// strikeWhenWhole makes one failure of the guarantees, or two that overlap, whenever the cluster has
// recovered from the last ones.
func (f *Injector) strikeWhenWhole(s *plan.Random) {
	w := f.world
	w.At(s.Between(10*time.Second, time.Minute), func() {
		if !f.active {
			return
		}
		if w.History.IsSettled {
			first := f.strikeRow(s)
			if s.Chance(0.5) && !f.mayMigrate() { // a migration is the first of two failures
				w.At(overlap(s, &first), func() {
					if f.active && f.last() == first {
						f.strikeRow(s)
					}
				})
			}
		}
		f.strikeWhenWhole(s)
	})
}

// overlap draws how long after a fault the next one begins. Most repairs take seconds.
func overlap(s *plan.Random, first *plan.Fault) time.Duration {
	most := max(time.Duration(first.For), 5*time.Minute)
	return time.Duration(s.Rate(float64(100*time.Millisecond), float64(most)))
}

// last returns the newest failure; zero if there is none.
func (f *Injector) last() plan.Fault {
	failures := f.world.History.Failures
	if len(failures) == 0 {
		return plan.Fault{}
	}
	return failures[len(failures)-1]
}

// strikeRow makes a fault of a random row, unless it is impossible now. It returns the newest fault.
func (f *Injector) strikeRow(s *plan.Random) plan.Fault {
	rows := guarantee.Rows()
	row := &rows[s.Below(len(rows))]
	how := row.Faults[s.Below(len(row.Faults))]
	e, c := plan.Fault{Kind: how.Kind}, byName[how.Kind]
	n := f.someNode(s)
	if n == nil || c == nil || f.mayMigrate() && !guarantee.HoldsInMigration(row) {
		return f.last()
	}
	if row.Takes == guarantee.Archiver {
		n = cmp.Or(f.leader(), n)
	}
	if strikesNode(e.Kind) {
		e.Node = n.Number
	}
	if c.draw != nil {
		c.draw(f, s, &e) // only for the details: a second fault does not spare the quorum
	}
	if e.Reckless = true; how.What != "" {
		e.What = how.What
	}
	switch {
	case how.Lasts > 0:
		e.For = plan.Span(s.Rate(float64(max(c.least, 5*time.Second)), float64(min(how.Lasts, time.Duration(f.world.Plan.Chaos)))))
	case e.Kind != AllEnd: // which would terminate one instance after the other
		e.For = plan.Span(c.least)
	}
	f.happen(e)
	return f.last()
}

// mayMigrate reports whether the cluster or its claim has old members.
func (f *Injector) mayMigrate() bool { return f.world.IsMigrating() || f.world.ClaimsExternal() }

// leader returns the instance of the leader; nil if there is none.
func (f *Injector) leader() *world.Node {
	for _, n := range f.world.Running() {
		if n.Daemon.Agent != nil && n.Daemon.Agent.State() == states.LeadingHousekeeping {
			return n
		}
	}
	return nil
}

// stopDaemon is a crash after which systemd does not start the daemon for a while. Its etcd continues.
func stopDaemon(f *Injector, n *world.Node, e plan.Fault) {
	if n.Daemon.Agent != nil {
		f.record(e)
		n.Daemon.StopFor(1000 * time.Hour)
		life := n.Daemon.Life
		f.world.Lasts(time.Duration(e.For), func() {
			if n.Daemon.Life == life && n.On {
				n.Daemon.Start()
			}
		})
	}
}

// upgrade gives all daemons the newest minor, as a tag of the group does.
func upgrade(f *Injector, _ *world.Node, e plan.Fault) {
	if p := &f.world.Plan; f.world.Now < time.Duration(p.Newer) {
		f.record(e)
		p.Newer = plan.Span(f.world.Now)
		f.reconfigure()
	}
}

// rollOutWrongSetting starts a refresh whose instances would harm the cluster. Its rollback corrects the setting.
func rollOutWrongSetting(f *Injector, _ *world.Node, e plan.Fault) {
	group := aws.String(world.GroupName)
	rollBack := func() {
		f.world.Harm = ""
		for _, n := range f.world.Running() { // a rollback replaces every instance that has the setting
			if n.Daemon.Agent != nil && n.Daemon.Rules.Harm != "" {
				n.Daemon.Kill()
			}
		}
		_, _ = f.groups().CancelInstanceRefresh(context.Background(), &autoscaling.CancelInstanceRefreshInput{AutoScalingGroupName: group})
	}
	if f.world.Served() != nil && f.begin(nil, e, rollBack) {
		f.world.Harm = "--quota-backend-bytes=8 would stop all writes"
		_, _ = f.groups().StartInstanceRefresh(context.Background(), &autoscaling.StartInstanceRefreshInput{AutoScalingGroupName: group})
	}
}

// endOne is a host that fails: EC2 terminates the instance, and no hook delays that.
func endOne(f *Injector, n *world.Node, e plan.Fault) {
	if e.Reckless || f.keepsQuorum(n) {
		f.record(e)
		f.endInstance(n)
	}
}

// endMajority terminates all instances but this one.
func endMajority(f *Injector, survivor *world.Node, e plan.Fault) {
	f.record(e)
	for _, n := range f.world.Running() {
		if n != survivor {
			f.shutsDown(n)
			f.endInstance(n)
		}
	}
}

// killMajority cuts the power of all hosts but this one.
func killMajority(f *Injector, survivor *world.Node, e plan.Fault) {
	f.record(e)
	for _, n := range f.world.Running() {
		if n != survivor {
			breakInstance(n, awsfake.Dead, f.isNoticed(n))
		}
	}
}

// hangGuests lets all guests but this one hang.
func hangGuests(f *Injector, survivor *world.Node, e plan.Fault) {
	f.record(e)
	for _, n := range f.world.Running() {
		if n != survivor {
			HangInstance(n, f.isNoticed(n))
		}
	}
}
