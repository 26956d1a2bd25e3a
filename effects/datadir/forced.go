package datadir

import (
	"math"
	"os"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// dropped is what [Dir.IsForced] has last read from the log.
type dropped struct {
	file     string
	modified time.Time
	members  []uint64
}

// IsForced reports whether --force-new-cluster has dropped a voter of the record. It reads the last
// two files of the log, and so at least its last 64 MB, unless they are unchanged.
func (d *Dir) IsForced() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	rec, _ := d.readRecord() // without one no voter is known
	voters := states.ParseVoters(rec.VoterIDs)
	files, _ := logFiles(d.etcd)
	if len(voters) < 2 || len(files) == 0 {
		return false
	}
	last := files[len(files)-1]
	info, err := os.Stat(last)
	if err != nil {
		return false // no server can start either
	}
	if d.dropped.file != last || !d.dropped.modified.Equal(info.ModTime()) {
		l := &Log{after: math.MaxUint64}
		_ = l.read(files[max(0, len(files)-2):]) // the entries before any damage count
		d.dropped = dropped{last, info.ModTime(), l.dropped}
	}
	return slices.ContainsFunc(d.dropped.members, voters.Has)
}

// addConfChange adds a raftpb.ConfChange{id = 1, type = 2, node_id = 3}. A request has an ID, for
// which its caller waits. The removals that --force-new-cluster appends have none
// (storage/util.go CreateConfigChangeEnts).
func (l *Log) addConfChange(change []byte) {
	const removeNode = 1
	request, _ := field(change, 1)
	kind, _ := field(change, 2)
	if member, _ := field(change, 3); kind == removeNode && request == 0 {
		l.dropped = append(l.dropped, member)
	}
}
