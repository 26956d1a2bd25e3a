package fault

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// Command strikes a daemon right before a command takes effect, and after it.
func (f *Injector) Command(d *world.Daemon, command string) (after func()) {
	if e, ok := f.strikes(d.Node, atCommand, command); ok {
		f.interrupts(d, &e)
	}
	return func() { f.crashAfter(d) }
}

// interrupts makes a fault that can strike at every call and command. It returns false if the fault is another one.
func (f *Injector) interrupts(d *world.Daemon, e *plan.Fault) bool {
	switch e.Kind {
	case DaemonCrash:
		panic(world.Crashed{})
	case CrashAfter:
		dieAfter(d, time.Duration(e.For))
	case PauseAtCall:
		d.PauseHere(time.Duration(e.For))
	case LockDeleted:
		f.deleteLock()
	case HookCut:
		f.completeHook(d.Node)
	case EndAtCall:
		f.world.At(0, d.Node.Terminate)
		panic(world.Crashed{})
	default:
		return false
	}
	return true
}

// dieAfter lets a daemon die after the command that it is about to carry out: at once, without the answer, or later, when it has acted on
// the answer.
func dieAfter(d *world.Daemon, delay time.Duration) {
	d.DiesAfter = delay == 0
	if d.DiesAfter {
		return
	}
	life := d.Life
	d.Node.World.At(delay, func() {
		if d.Life == life {
			d.Kill()
		}
	})
}

// crashAfter is called after every command.
func (f *Injector) crashAfter(d *world.Daemon) {
	if d.DiesAfter && f.active {
		d.DiesAfter = false
		panic(world.Crashed{})
	}
}

func restartDaemon(f *Injector, n *world.Node, e plan.Fault) {
	if n.Daemon.Effects == nil || n.Daemon.Paused { // a stopped process does not handle SIGTERM
		return
	}
	f.record(e)
	n.Daemon.Terminate()
}

func cutShutdown(f *Injector, n *world.Node, e plan.Fault) {
	d := n.Daemon
	if d.Effects == nil || d.Paused {
		return
	}
	f.record(e)
	life := d.Life
	f.world.At(time.Duration(e.For), func() {
		if d.Life == life {
			d.Kill()
		}
	})
	d.Terminate()
}

// pauseDaemon is SIGSTOP, or a hypervisor that runs something else.
func pauseDaemon(f *Injector, n *world.Node, e plan.Fault) {
	if n.Daemon.Agent == nil || n.Daemon.Paused {
		return
	}
	f.record(e)
	n.Daemon.Pause(time.Duration(e.For), func() {})
}

// addSecondDaemon starts a second daemon, as two systemd units would. The lock on the data directory prevents that, but not against an old
// daemon without it, or on a filesystem without locks.
func addSecondDaemon(f *Injector, n *world.Node, e plan.Fault) {
	if n.Second != nil {
		return
	}
	f.record(e)
	second := &world.Daemon{Node: n}
	n.Second = second
	f.world.Lasts(time.Duration(e.For), func() {
		if n.Second == second {
			n.Second = nil
			second.End()
			f.world.Trace.Node(n, "the second daemon is killed")
		}
	})
	second.Start()
}

// rollBackConfig restarts a daemon with the configuration from before an upgrade, while the others have the new one.
func rollBackConfig(f *Injector, n *world.Node, e plan.Fault) {
	d := n.Daemon
	correct := func() {
		n.RolledBack = false
		if d.Effects != nil && !d.Paused {
			d.Terminate()
		}
	}
	if d.Effects == nil || d.Paused || !f.begin(n, e, correct) {
		return
	}
	n.RolledBack = true
	d.Terminate()
}

// loseRecord damages the record beside the data, and restarts the daemon. It keeps the record of another instance's data, because only that record
// shows whose data it is.
func loseRecord(f *Injector, n *world.Node, e plan.Fault) {
	if name := n.Etcd.Disk().Inspect().Name; name != "" && name != n.ID {
		return
	}
	f.record(e)
	if e.Size > 0 {
		f.world.Etcd.Crash(n.ID)
	}
	n.LoseRecord(etcdfake.Loss(e.What))
}

func drawRecordLoss(_ *Injector, s *plan.Random, e *plan.Fault) bool {
	e.What = string([]etcdfake.Loss{etcdfake.Absent, etcdfake.NotJoined, etcdfake.Stale}[s.Below(3)])
	e.Size = s.Below(2)
	return true
}

// jumpClock sets the clock wrong, and restarts the daemon, which otherwise relies on its monotonic clock.
func jumpClock(f *Injector, n *world.Node, e plan.Fault) {
	f.record(e)
	n.Clock.Offset = time.Duration(e.For)
	if e.What == backward {
		n.Clock.Offset = -n.Clock.Offset
	}
	n.Daemon.Kill()
}

const (
	forward  = "forward"
	backward = "backward"
)

func drawDirection(_ *Injector, s *plan.Random, e *plan.Fault) bool {
	e.What = []string{forward, backward}[s.Below(2)]
	return true
}

func driftClock(f *Injector, n *world.Node, e plan.Fault) {
	if n.Clock.Drifts() {
		return
	}
	f.record(e)
	rate := float64(e.Size) / 1000
	if e.What == backward {
		rate = -rate
	}
	n.Clock.SetRate(rate, f.world.Now)
	f.world.Lasts(time.Duration(e.For), func() { n.Clock.SetRate(0, f.world.Now) })
}

func drawDrift(f *Injector, s *plan.Random, e *plan.Fault) bool {
	e.Size = 1 + s.Below(100)
	return drawDirection(f, s, e)
}
