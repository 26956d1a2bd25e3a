package operator

import (
	"errors"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// migrator follows docs/migrate.md. He is interrupted, and repeats a command until it succeeds.
type migrator struct {
	world  *world.World
	random *plan.Random
	gaveUp bool // finish has failed beside a forced member, after whose end the old cluster can return
}

// Migrate has an operator cancel and finish the migration at the times of the plan.
func Migrate(w *world.World) {
	m := &migrator{world: w, random: plan.NewRandom(w.Plan.Seed, "migrator")}
	m.tend()
	finish := func() {
		w.At(max(0, time.Duration(w.Plan.Finish)-w.Now), func() {
			if w.Plan.External > 1 && m.random.Chance(0.8) {
				m.run("finish", nil)
				return
			}
			m.run("commit", func() { w.At(m.random.Between(0, 3*time.Minute), func() { m.run("finish", nil) }) })
		})
	}
	if w.Plan.Cancel == 0 {
		finish()
		return
	}
	w.At(time.Duration(w.Plan.Cancel), func() {
		m.run("leave", func() {
			_ = w.Resize(w.Plan.Nodes) // within its limits
			finish()
		})
	})
}

// tend answers the alarms of the old members, as he did before the migration. While no instance is
// a member, no daemon replaces one that hangs: he sees that in status, and terminates it.
func (m *migrator) tend() {
	m.world.At(actAfter, func() {
		if m.world.IsMigrating() {
			m.world.TendOldMembers()
			m.replaceHung()
			if slices.ContainsFunc(m.world.Running(), reportsLostQuorum) { // the report says to start the failed members
				m.world.RestartOldMembers()
			}
			if m.gaveUp {
				m.run("finish", nil)
			}
		}
		m.tend()
	})
}

func reportsLostQuorum(n *world.Node) bool {
	return slices.ContainsFunc(shown(n), func(r states.Report) bool { return r.Code == states.QuorumLost })
}

// run calls then, which may be nil, once the command has succeeded.
func (m *migrator) run(command string, then func()) {
	w := m.world
	m.gaveUp = false
	e := w.Migrate(command, func(e *world.Errand) {
		switch {
		case e.Err != nil && w.IsMigrating():
			if _, isRefused := errors.AsType[*operation.Refusal](e.Err); isRefused && command == "commit" { // the others work beside a dead member
				w.RestartOldMembers()
			}
			w.At(lookEvery, func() { m.run(command, then) })
		case then != nil:
			then()
		default:
			m.gaveUp = e.Err != nil
		}
	})
	if m.random.Chance(0.3) {
		w.At(m.random.Between(0, time.Minute), e.Kill)
	}
}

func (m *migrator) replaceHung() {
	w := m.world
	if cluster := w.Served(); cluster == nil || slices.ContainsFunc(cluster.Members(), func(m states.Member) bool { return m.Ours() }) {
		return
	}
	for _, n := range w.Nodes {
		if n.Hung && !n.Terminated {
			terminate(w, n.ID)
		}
	}
}
