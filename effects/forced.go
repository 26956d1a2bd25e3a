package effects

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Reading the log takes up to half a second, and blocks the control loop. So it is read only when
// another program can have opened the data.

// quickRestart is too short for anyone to run another server on the data.
const quickRestart = 2 * time.Second

// forcedWatch is what the log has shown of --force-new-cluster.
type forcedWatch struct {
	known    int       // the last process that this daemon has started, or whose log it has read
	run      serverRun // as last seen
	isForced bool
}

// serverRun is what must change before the log of a running server is read again.
type serverRun struct {
	pid    int
	voters string // of the record
	// isAlone is set if the server lists only itself. It can be adopted before it has written the
	// removals, but it lists members only afterwards.
	isAlone bool
}

// observeForced reports whether the log shows that a voter of the record was dropped by force.
func (e *Effects) observeForced() bool {
	f, w := &e.facts, &e.forced
	switch {
	case f.Disk.State != states.DiskMember:
		w.isForced = false
	case f.Process.Running == states.Yes:
		isListed := f.Cluster.Known == states.Yes && f.Cluster.At.After(f.Process.Started)
		run := serverRun{f.Process.PID, f.Disk.KnownVoters, isListed && len(f.Cluster.Members) == 1}
		if run != w.run {
			mayBeForced := run.pid != w.known || run.isAlone || w.isForced
			*w = forcedWatch{known: run.pid, run: run, isForced: mayBeForced && e.Disk.IsForced()}
		}
	case w.isForced || e.wasIdle():
		w.isForced = e.Disk.IsForced()
	}
	return w.isForced
}

// wasIdle reports whether the data has been without a server for a while, or will stay so.
func (e *Effects) wasIdle() bool {
	p := &e.facts.Process
	// No restart follows this stop, and the terminating hook would be completed before the answer.
	isFinal := p.Reason == states.ExitStopped && e.isTerminating()
	return p.Running == states.No && (isFinal || e.facts.Now.Sub(p.Exited) > quickRestart)
}

// isTerminating reports whether the instance is being terminated, and the daemon still has time.
func (e *Effects) isTerminating() bool {
	return e.facts.Ending.Terminating == states.Yes && e.facts.Ending.Shutdown != states.Yes
}

// isLogDamaged does not rely on the exit of the server, which can fail before it reads the log.
func (e *Effects) isLogDamaged() bool {
	isStopped := e.facts.Process.Running == states.No && e.facts.Disk.State == states.DiskMember
	return isStopped && e.isTerminating() && e.Disk.IsLogDamaged()
}
