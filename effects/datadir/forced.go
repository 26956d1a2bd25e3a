package datadir

import (
	"errors"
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
	damaged  bool
}

// IsForced reports whether --force-new-cluster has dropped a voter of the record. It reads the last
// two files of the log, and so at least its last 64 MB, unless they are unchanged.
func (d *Dir) IsForced() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	rec, _ := d.readRecord() // without one no voter is known
	voters := states.ParseVoters(rec.VoterIDs)
	return len(voters) >= 2 && slices.ContainsFunc(d.readDropped().members, voters.Has)
}

// IsLogDamaged reports whether [Dir.IsForced] cannot read the log to its end.
func (d *Dir) IsLogDamaged() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.readDropped().damaged
}

func (d *Dir) readDropped() dropped {
	files, err := logFiles(d.etcd)
	if len(files) == 0 {
		return dropped{damaged: err != nil}
	}
	last := files[len(files)-1]
	info, err := os.Stat(last)
	if err != nil {
		return dropped{damaged: true}
	}
	if d.dropped.file != last || !d.dropped.modified.Equal(info.ModTime()) {
		l := &Log{after: math.MaxUint64}
		err := l.read(files[max(0, len(files)-2):]) // the entries before any damage count
		d.dropped = dropped{last, info.ModTime(), l.dropped, err != nil && !errors.Is(err, errUnfinished)}
	}
	return d.dropped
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
