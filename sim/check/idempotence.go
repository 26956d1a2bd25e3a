package check

import (
	"context"
	"fmt"

	"github.com/etcd-appliance/etcd-appliance/agent"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// repeated is the part of the commands that changed something which is carried out a second time, as by a daemon that did not get the
// answer to the first.
const repeated = 1.0 / 16

// repetition is a command that was carried out a second time, with what was there before and after.
type repetition struct{ before, after snapshot }

// snapshot is what a command can change. A second command can make the log longer and a lease last longer. Neither counts as a change, because no
// client can observe it.
type snapshot struct {
	members *states.Member // the first of a list that is never changed: a new list is at another address
	count   int
	locks   locks
	process states.Process
	disk    states.Disk
	aside   int
	records string
}

func takeSnapshot(n *world.Node) snapshot {
	s := snapshot{
		locks:   locksOf(n.World),
		process: n.Etcd.Process().Inspect(),
		disk:    n.Etcd.Disk().Inspect(),
		aside:   n.Etcd.SetAsideCopies(),
		records: fmt.Sprint(n.World.Cloud.Records(n.World.ZoneID)),
	}
	s.disk.Snapshot = 0
	if c := s.locks.cluster; c != nil {
		if list := c.Members(); len(list) > 0 {
			s.members = &list[0]
			s.count = len(list)
		}
	}
	return s
}

// changesNothingTwice is C10.
func changesNothingTwice(c *Command) error {
	r := c.repeated
	if r == nil || r.after == r.before {
		return nil
	}
	return fmt.Errorf("%s: repeating %s changes %s", c.daemon.node.ID, c.name, r.difference())
}

// difference names what has changed.
func (r *repetition) difference() string {
	a, b := &r.before, &r.after
	switch {
	case a.members != b.members || a.count != b.count:
		return "the members"
	case a.locks != b.locks:
		return fmt.Sprintf("the locks from %+v to %+v", a.locks, b.locks)
	case a.process != b.process:
		return fmt.Sprintf("its server from %+v to %+v", a.process, b.process)
	case a.disk != b.disk || a.aside != b.aside:
		return fmt.Sprintf("its disk from %+v to %+v", a.disk, b.disk)
	default:
		return "the zone from " + a.records + " to " + b.records
	}
}

// repeat carries out a command a second time, now and then.
func (d *daemon) repeat(name string, do func()) {
	w := d.world
	if !d.process.Changed || w.Result.Violation != nil || len(w.Plan.Script) > 0 || !d.seen.repeats.Chance(repeated) {
		return
	}
	r := &repetition{before: takeSnapshot(d.node)}
	w.Repeating = true
	do()
	w.Repeating = false
	r.after = takeSnapshot(d.node)
	if d.excuses(joinLockLost, r.before.locks.join == "" && r.after.locks.join == d.node.ID) {
		r.after.locks.join = "" // its lease had run out, or an operator had deleted it, and the daemon took it again
	}
	ask(d.check, &Command{daemon: d, name: name, repeated: r}, func(k *Check) func(*Command) error { return k.After })
}

// executor carries out the commands of a daemon.
type executor struct {
	effects *effects.Effects
	daemon  *daemon
}

// Executor returns the executor of a daemon.
func (c *Checker) Executor(p *world.Daemon) agent.Executor { return executor{p.Effects, c.daemons[p]} }

// Execute carries out the commands to the server and the disk by themselves, since they are done when it returns.
func (e executor) Execute(commands []states.Command) {
	var local, others []states.Command
	for _, c := range commands {
		if c.Lane() == states.LaneProcess {
			local = append(local, c)
		} else {
			others = append(others, c)
		}
	}
	if len(local) > 0 {
		e.daemon.process.Changed = false
		for i, c := range local {
			after := e.daemon.world.Faults.Execute(e.daemon.process, c)
			e.effects.Execute(local[i : i+1])
			after()
		}
		e.daemon.repeat("a command to its server or its disk", func() { e.effects.Execute(local) })
	}
	for _, c := range others {
		if claim, ok := c.(states.UpdateClaim); ok {
			e.daemon.replacesCluster(&claim)
		}
	}
	if len(others) > 0 {
		e.effects.Execute(others)
	}
}

// Work carries out a question, or commands that take time.
func (c *Checker) Work(p *world.Daemon, work func(context.Context) func()) (deliver func()) {
	p.Changed = false
	deliver = work(context.Background())
	d := c.daemons[p]
	deliver = d.answers.holdUntil(deliver)
	d.repeat("a command", func() { work(context.Background()) })
	return deliver
}
