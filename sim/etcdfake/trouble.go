package etcdfake

import (
	"errors"
	"fmt"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Damage is a form of damage to a data directory: the text with which a server exits that reads it. Package etcdproc treats all of them as
// damage too, and no restart repairs them.
type Damage string

// The kinds of damage.
const (
	// BadLog is a write-ahead log with bytes changed (storage/wal).
	BadLog Damage = "failed to read WAL, cannot be repaired: wal: crc mismatch"
	// BadDatabase is a db file whose pages make no sense (storage/backend, bbolt Open).
	BadDatabase Damage = "panic: failed to open database: invalid database"
	// NoDatabase is a log that points at a snapshot whose database is not there: a power loss while a server received it, before 3.5.35,
	// 3.6.16 and 3.7.3 (api/snap/db.go SaveDBFrom), or a copy of the log alone.
	NoDatabase Damage = "failed to recover v3 backend from snapshot: failed to find database snapshot file"

	intact Damage = ""
)

// Corrupt damages the data so that no server can read it; a running server crashes. The directory still looks like a member's.
func (w *World) Corrupt(instanceID string) { w.Spoil(instanceID, BadLog) }

// Spoil is Corrupt with another form of damage.
func (w *World) Spoil(instanceID string, damage Damage) {
	w.Crash(instanceID)
	if n := w.find(instanceID); n != nil && n.disk.state == states.DiskMember {
		n.destroys(n.disk)
		n.disk.damage = damage
		w.settle()
	}
}

// Tear removes the write-ahead log from the data directory; a running server crashes.
func (w *World) Tear(instanceID string) {
	w.Crash(instanceID)
	if n := w.find(instanceID); n != nil && n.disk.state == states.DiskMember {
		n.destroys(n.disk)
		n.disk.state, n.disk.damage = states.DiskBroken, BadLog
		w.settle()
	}
}

// Forget lets a cluster lose an acknowledged write without a cause, as no etcd does.
func (w *World) Forget(c *Cluster) {
	w.report(LostWrites, c, 0, "")
	w.settle()
}

// LoseDisk replaces the disk by an empty one, without the record and the data that was set aside; a running server crashes.
func (w *World) LoseDisk(instanceID string) {
	w.Crash(instanceID)
	if n := w.find(instanceID); n != nil {
		n.destroys(append(n.allAside(), n.disk)...)
		n.disk, n.aside, n.kept = &disk{state: states.DiskEmpty}, nil, nil
		n.volumes++
		w.settle()
	}
}

// CopyDisk replaces the data directory of an instance by a copy of another's, like a volume that was made from a snapshot of the wrong
// instance, or an image that contains data. A running server crashes. A server on a copy reports its cluster on the peer port, and
// leads only if it is the only voter.
func (w *World) CopyDisk(from, to string) {
	w.Crash(to)
	source, target := w.find(from), w.find(to)
	if source == nil || target == nil {
		return
	}
	d := source.copyData()
	target.destroys(target.disk)
	target.disk = &d
	w.settle()
}

// The errors of a disk that refuses writes.
var (
	DiskFull     = errors.New("no space left on device")
	DiskReadOnly = errors.New("read-only file system")
)

// FailDisk lets every write to the disk of the instance fail, until it is called with nil. A running server exits at its first write, which
// is soon, and so does every server that starts (etcdserver/raft.go, Fatal).
func (w *World) FailDisk(instanceID string, err error) {
	w.Advance()
	n := w.find(instanceID)
	if n == nil {
		return
	}
	n.DiskError = err
	if err != nil && n.proc != nil {
		n.proc.exit(states.ExitCrash, n.writeFails())
	}
	w.settle()
}

func (n *Node) writeFails() string {
	return fmt.Sprintf("exit status 1: failed to save Raft hard state and entries: %v", n.DiskError)
}

// Stall lets the client port of the process accept connections and answer nothing, as defragmentation and a long compaction do, or ends that.
// Its peers notice nothing.
func (w *World) Stall(instanceID string, stall bool) {
	w.change(instanceID, func(p *process) { p.stalled = stall })
}

// Lag lets the process fall behind: it receives entries from its leader and applies none, as with a disk that is too slow. Up to 3.4 it then
// returns an old member list. A leader does not lag.
func (w *World) Lag(instanceID string, lag bool) {
	w.change(instanceID, func(p *process) { p.lags = lag })
}

// StallDisk lets writes to the disk of the instance hang, or ends that. A server still reports what it reported before, its peers stay
// connected to it, and it does nothing else.
func (w *World) StallDisk(instanceID string, stall bool) {
	w.Advance()
	if n := w.find(instanceID); n != nil {
		n.stalled = stall
		w.settle()
	}
}

// Distrust lets TLS to and from the instance fail, as after its certificate has expired, or ends that. Open connections are cut too, which is
// worse than in reality.
func (w *World) Distrust(instanceID string, distrust bool) {
	w.Advance()
	if n := w.find(instanceID); n != nil {
		n.distrusted = distrust
		n.reconnect()
		w.settle()
	}
}

// change changes the process of an instance, if there is one.
func (w *World) change(instanceID string, edit func(*process)) {
	w.Advance()
	if n := w.find(instanceID); n != nil && n.proc != nil {
		edit(n.proc)
		w.settle()
	}
}

// reconnect notes that the peers of the process connect to it now.
func (n *Node) reconnect() {
	if n.proc != nil && !n.proc.up.IsZero() {
		n.proc.up = n.world.Now()
	}
}

// Depose makes the leader step down, as late heartbeats do. Another member is elected, if one can be.
func (c *Cluster) Depose() {
	c.world.Advance()
	if c.leader == nil {
		return
	}
	c.deposed = c.leader.disk.member
	c.stepDown(c.world.Now())
	c.world.settle()
}
