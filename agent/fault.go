package agent

import (
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// panicked is a panic in package states, with the stack that a crash would have printed.
type panicked struct {
	value any
	stack string
}

func (p *panicked) Error() string { return fmt.Sprintf("panic: %v", p.value) }

// decide calls the state machine. Decisions are a pure function of the facts, so a panic leaves nothing half done, and is returned as an error.
func (a *Agent) decide() (d states.Decision, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = &panicked{r, string(debug.Stack())}
		}
	}()
	return a.step(&a.facts)
}

// afterFault completes a turn in which the decision failed. The daemon must not exit: all members see much the same facts, so the same fault is
// likely on all of them at once, and in a container, where the daemon is process 1, etcd would end with it. Instead etcd keeps running, the
// machine returns to Discovering as after a restart of the daemon, and the next turn decides again.
func (a *Agent) afterFault(fault error) states.Decision {
	a.machine.Reset()
	a.journal.fault(fault)
	a.decision = keepEtcd(&a.facts)
	a.decision.Why = "decision failed, etcd keeps running: " + fault.Error()
	a.decision.Reports = []states.Report{{Code: states.DecisionFailed, Text: a.decision.Why}}
	a.finish()
	return a.decision
}

// keepEtcd decides while the state machine fails: it restarts etcd on its own data after an exit, and stops it when the daemon must stop. It never
// changes the membership, the data or anything in AWS.
func keepEtcd(o *states.Observation) states.Decision {
	d := states.Decision{
		From: states.Discovering, To: states.Discovering,
		Needs: states.Needs{Group: 10 * time.Second, Zone: 10 * time.Second, Peers: time.Second, Cluster: time.Second}, // a decision may succeed with new facts
	}
	p, disk := &o.Process, &o.Disk
	stop := o.Ending.Shutdown == states.Yes
	own := o.Self.ID != "" && disk.Name == o.Self.ID && disk.State == states.DiskMember && disk.Minor.Known()
	switch {
	case stop && p.Running == states.No:
		d.Done = true
	case stop && p.Running == states.Yes && !p.Stopping:
		d.Commands = []states.Command{states.StopEtcd{Why: "the daemon was asked to stop"}}
	case !stop && p.Running == states.No && own && !o.Now.Before(p.Exited.Add(restartPause(p.Exits))):
		d.Commands = []states.Command{states.StartEtcd{Minor: disk.Minor, Name: o.Self.ID, Address: o.Self.Address, State: states.ClusterRestart}}
	}
	if o.Shedding {
		d.Commands = append(d.Commands, states.AdmitClients{})
	}
	return d
}

// restartPause returns a pause that grows by a second with each exit in a row, up to 30 s.
func restartPause(exits int) time.Duration {
	return time.Duration(min(max(exits-1, 0), 30)) * time.Second
}

// fault logs a failed decision, with the stack of a panic, unless it is the same as the last one. The next decision reports it.
func (j *Journal) fault(err error) {
	if err.Error() == j.lastFault {
		return
	}
	j.lastFault = err.Error()
	e := j.log.Error().Err(err)
	if p := (*panicked)(nil); errors.As(err, &p) {
		e = e.Str("stack", p.stack)
	}
	e.Msg("decision failed: etcd keeps running, and nothing else is decided until a decision succeeds; please report this line as a bug")
}
