package etcdfake

import (
	"errors"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// process is one run of a server.
type process struct {
	clients   []Right // the applications' open watches
	node      *Node
	disk      *disk
	start     states.StartEtcd
	version   states.Version
	keyed     bool // it has an authority key
	trust     states.Trust
	began     time.Time
	listens   time.Time // when it will
	up        time.Time // since when it listens; zero before
	exits     time.Time // when it will exit; zero: it does not
	reason    states.ExitReason
	detail    string
	byHand    bool // an operator has started it
	stopping  bool
	stoppedBy [supervisors]bool
	hung      bool
	stalled   bool // its client port does not answer
	lags      bool // it applies no entries
	lingers   bool // it was removed, and does nothing more, but its peer port answers

	// flagged are the members that a joining server lists until it has data. They come from
	// --initial-cluster, all as voters, with the IDs of its peer's list
	// (membership.ValidateClusterAndAssignIDs).
	flagged []states.Member

	// As part of its cluster, see raft.go.
	lead      uint64    // the leader that it reports
	leadless  time.Time // when it stops to report that leader; zero while it is connected to it
	first     uint64    // the last snapshot at its start: it does not have the log before
	read      uint64    // how much of the log it has read
	goesBack  bool      // it has read a cluster version older than the one it knew, see snapshotBack
	synced    bool      // it follows the leader: its log is the cluster's
	syncs     time.Time // when it will follow the leader, if it is catching up
	caughtUp  time.Time // when it has applied what was written while it received a snapshot
	published bool      // it has published its name and client URL
	ready     bool      // it serves clients: from then on, quorum or not
}

// answers reports whether the server does anything.
func (p *process) answers() bool { return !p.up.IsZero() && !p.hung && p.node.proc == p }

// works reports whether the server exchanges messages with others.
func (p *process) works() bool { return p.answers() && !p.lingers }

// index is the length of its log.
func (p *process) index() uint64 {
	if p.synced {
		return p.disk.cluster.index
	}
	return p.disk.index
}

// detach ends following the leader, and keeps on disk what the server has received.
func (p *process) detach() {
	p.snapshots()
	p.disk.index = p.index()
	if p.synced {
		p.disk.content = p.disk.cluster.history
	}
	p.synced, p.syncs = false, time.Time{}
}

// exit ends the process now.
func (p *process) exit(reason states.ExitReason, detail string) {
	n, now := p.node, p.node.world.Now()
	n.last.Killed = detail == "signal: killed"
	if c := p.disk.cluster; c != nil {
		p.detach()
		c.left(p)
		if reason == states.ExitCrash || n.last.Killed {
			p.disk.applied = c.flushed(now)
		}
	}
	n.proc = nil
	n.last.Running, n.last.Stopping, n.last.Exited = states.No, false, now
	n.last.Reason, n.last.Detail = reason, detail
	for s := range n.exits {
		n.exits[s]++
		if reason == states.ExitStopped && p.stoppedBy[s] {
			n.exits[s] = 0
		}
	}
}

// exitIn ends the process later. The first reason counts.
func (p *process) exitIn(d time.Duration, reason states.ExitReason, detail string) {
	if p.exits.IsZero() {
		p.exits, p.reason, p.detail = p.node.world.Now().Add(d), reason, detail
	}
}

// supervisors is how many daemons can watch one server. Each counts the exits by itself, and to the real
// supervisor a stop by the other one is an exit like any other.
const supervisors = 2

type processView struct {
	*Node
	supervisor int
}

// Process returns the etcd process for the daemon of this instance. It runs on when the daemon dies, and the next daemon finds it.
func (n *Node) Process() effects.Process { return processView{n, 0} }

// SecondProcess returns the same process for a second daemon on this instance.
func (n *Node) SecondProcess() effects.Process { return processView{n, 1} }

func (v processView) Inspect() states.Process {
	v.world.Advance()
	p := v.last
	p.Exits = v.exits[v.supervisor]
	if p.Running == states.Unknown {
		p.Running = states.No
	}
	return p
}

func (v processView) Kill() error {
	v.world.Crash(v.ID)
	return nil
}

func (v processView) Settle() { v.exits[v.supervisor] = 0 }

func (v processView) Start(start states.StartEtcd) error {
	n, w := v.Node, v.world
	w.Advance()
	switch empty := n.disk.state == states.DiskEmpty; {
	case n.proc != nil:
		return errors.New("a server runs already")
	case n.off:
		return errors.New("the instance is off")
	case (start.State == states.ClusterRestart) == empty:
		return errors.New("the data directory does not fit the start")
	}
	now := w.Now()
	if err := n.refusesStart(&start); err != nil {
		n.last = states.Process{Running: states.No, Minor: start.Minor, Exited: now, Reason: states.ExitUnstarted}
		n.exits[v.supervisor]++
		return err
	}
	if start.State != states.ClusterRestart { // also if the disk was replaced after the start was recorded
		n.disk.encryption, n.disk.keyed = start.Encryption, n.Key != ""
	}
	w.lastPID++
	n.proc = &process{
		node: n, disk: n.disk, start: start, version: n.release(start.Minor), keyed: n.Key != "", trust: n.trust, began: now, listens: now.Add(n.StartDelay + w.opens(n.disk)),
	}
	n.last = states.Process{Running: states.Yes, PID: w.lastPID, Minor: start.Minor, Started: now, Quota: defaultQuota}
	switch {
	case len(n.fails) > 0:
		n.proc.exitIn(0, n.fails[0], "made to fail")
		n.fails = n.fails[1:]
	case start.Minor.Known() && start.Minor == n.Unfit:
		n.proc.exitIn(n.UnfitAfter, states.ExitCrash, "this server does not run here")
	}
	w.settle()
	return nil
}

// refusesStart returns why the supervisor starts no server.
func (n *Node) refusesStart(start *states.StartEtcd) error {
	switch {
	case len(n.fails) > 0 && n.fails[0] == states.ExitUnstarted:
		n.fails = n.fails[1:]
		return errors.New("no such server")
	case n.Key != "" && n.trust == "" && start.Encryption.HasCertificates(): // etcd would exit with 1 (seen with 3.5 and 3.7)
		return errors.New("waiting for its certificates")
	}
	return nil
}

// killAfter is when the supervisor kills a server that does not react to SIGTERM.
const killAfter = 40 * time.Second

func (v processView) Stop() error {
	w := v.world
	w.Advance()
	p := v.proc
	if p == nil {
		return nil
	}
	p.stoppedBy[v.supervisor] = true
	if p.stopping {
		return nil
	}
	p.stopping, v.last.Stopping = true, true
	p.exits = time.Time{}
	switch {
	case !p.ready: // etcd installs its signal handler only when the member is ready (pkg/osutil), so SIGTERM kills at once
		p.exitIn(0, states.ExitStopped, "signal: terminated")
	case p.hung:
		p.exitIn(max(v.StopDelay, killAfter), states.ExitStopped, "signal: killed")
	default:
		p.disk.cluster.handOver(p)
		p.exitIn(v.StopDelay, states.ExitStopped, "signal: terminated")
	}
	w.settle()
	return nil
}
