package etcdfake

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Node is one instance: an address, a data directory, and a process that runs on when the daemon dies.
type Node struct {
	ID, Address                    string
	StartDelay, StopDelay, CatchUp time.Duration // can be changed at any time
	// DiskError, if set, is the error of every change to the data directory, and of every server that starts on it.
	DiskError error
	// Release, when set, is the patch of each minor that is installed here, instead of the world's.
	Release func(states.MinorVersion) states.Version
	// Unfit, if set, is the minor whose servers exit at once here.
	Unfit states.MinorVersion
	// UnfitAfter is how long such a server runs: one that first reads gigabytes fails late.
	UnfitAfter time.Duration

	epoch states.Epoch // in the file beside the data

	// Exhausted says that its server is out of file descriptors: only open connections work.
	Exhausted bool

	// Key has the authority keys of the instance; empty: it has no certificates.
	Key string
	// trust is which of them the certificates on its disk trust.
	trust states.Trust

	world   *World
	disk    *disk
	aside   []*disk
	kept    []*disk           // that are not deleted when the member has joined again
	asides  int               // how often data was set aside
	former  *disk             // what was reviewed last: somebody can have a copy
	proc    *process          // nil if none runs
	last    states.Process    // what Inspect answers
	exits   [supervisors]int  // exits in a row, as each daemon counts them
	sheds   [supervisors]bool // by supervisor
	off     bool
	volumes int // how often its disk was replaced
	boots   int // how often it was powered off
	// stalled says that writes to the disk hang.
	stalled bool
	// slow says that they take long; writes are those up to measured.
	slow     bool
	writes   effects.Timing
	measured time.Time
	// distrusted says that TLS to and from it fails: its certificate has expired.
	distrusted bool
	fails      []states.ExitReason // how the next starts end
}

func (n *Node) settle(now time.Time) bool {
	p := n.proc
	switch {
	case p == nil, n.stalled: // a server that waits for its disk neither exits nor begins to listen
		return false
	case !p.exits.IsZero() && n.world.due(p.exits, now):
		p.exit(p.reason, p.detail)
		return true
	case p.up.IsZero() && n.world.due(p.listens, now):
		p.boot()
		return true
	}
	return false
}

// Crash ends the process at once, as SIGKILL or a panic does. The data remains.
func (w *World) Crash(instanceID string) {
	w.Advance()
	if n := w.find(instanceID); n != nil && n.proc != nil {
		n.proc.exit(states.ExitCrash, "signal: killed")
		w.settle()
	}
}

// Expel ends the process as if its member was removed, which need not be true: a server concludes that from any answer with status 403 at the
// address of a peer (rafthttp/util.go checkPostResponse), such as a proxy's.
func (w *World) Expel(instanceID string) {
	w.Advance()
	if n := w.find(instanceID); n != nil && n.proc != nil {
		n.proc.exit(states.ExitRemoved, "the member has been permanently removed from the cluster")
		w.settle()
	}
}

// Hang makes the process accept connections and do nothing else, or ends that.
func (w *World) Hang(instanceID string, hang bool) {
	w.Advance()
	if n := w.find(instanceID); n != nil && n.proc != nil {
		n.proc.hung = hang
		if !hang {
			n.reconnect()
		}
		w.settle()
	}
}

// PowerOff stops the instance: its process ends and its address does not answer. The data remains.
func (w *World) PowerOff(instanceID string) {
	w.Crash(instanceID)
	if n := w.find(instanceID); n != nil {
		n.off = true
		n.boots++
		w.settle()
	}
}

// PowerOn ends PowerOff. The process is not started.
func (w *World) PowerOn(instanceID string) {
	if n := w.find(instanceID); n != nil {
		n.off = false
		w.settle()
	}
}

// Kill terminates the instance: its process, disk and address do not exist any more.
func (w *World) Kill(instanceID string) {
	w.PowerOff(instanceID)
	for i, n := range w.nodes {
		if n.ID == instanceID {
			w.vacate(n)
			n.disk, n.aside, n.kept = &disk{state: states.DiskEmpty}, nil, nil
			w.nodes = append(w.nodes[:i:i], w.nodes[i+1:]...)
			break
		}
	}
	w.settle()
}

// FailStarts makes the next starts end at once, one for each reason given.
func (n *Node) FailStarts(reasons ...states.ExitReason) { n.fails = append(n.fails, reasons...) }

// Running reports whether a process exists, listening or not.
func (n *Node) Running() bool { return n.proc != nil }

// Hangs reports whether the process accepts connections and does nothing else.
func (n *Node) Hangs() bool { return n.proc != nil && n.proc.hung }

// MemberID is the member that the data directory belongs to, and the cluster; zero if it is empty or broken.
func (n *Node) MemberID() (cluster, member uint64) {
	if n.disk.state != states.DiskMember {
		return 0, 0
	}
	return n.disk.cluster.id, n.disk.member
}

// DiskState is what the data directory holds.
func (n *Node) DiskState() states.DiskState { return n.disk.state }

// SetAsideCopies counts the data directories that were set aside and not deleted.
func (n *Node) SetAsideCopies() int { return len(n.aside) }
