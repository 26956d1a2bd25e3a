package status

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Disk is the file system that holds the data, in bytes.
type Disk struct {
	// Its free space.
	Free uint64 `json:"free"`
	// Its size.
	Size uint64 `json:"size"`
}

// Database is the database of the own member, in bytes. etcd refuses writes when the size reaches the quota, even if most of it is not in use.
type Database struct {
	// The size of the database file.
	Size int64 `json:"size"`
	// The part that holds data, with etcd 3.4 or later. Defragmentation frees the rest.
	InUse int64 `json:"inUse,omitempty"`
	// The file size at which etcd refuses writes. Omitted if there is no limit.
	Quota int64 `json:"quota,omitempty"`
	// When it was last compacted, if the daemon knows.
	Compacted *time.Time `json:"compacted,omitempty"`
	// When it was last defragmented, if the daemon knows.
	Defragmented *time.Time `json:"defragmented,omitempty"`
}

// The limits for warnings about space. The alerts use the same ones.
const (
	diskRunsLow = 0.2  // of the disk is free
	diskIsFull  = 0.05 // etcd exits if there are no 64 MB for the next file of its log (server/storage/wal)
	quotaNears  = 0.7  // of the quota is in use
)

func (s *Snapshot) disk() *Disk {
	if d := &s.Facts.Disk; d.Size != 0 {
		return &Disk{Free: d.Free, Size: d.Size}
	}
	return nil
}

func (s *Snapshot) database() *Database {
	if l := &s.Facts.Cluster.Local; l.Database.Size != 0 {
		return &Database{
			Size: l.Database.Size, InUse: l.Database.InUse, Quota: max(l.Database.Quota, 0), Compacted: known(l.Compacted), Defragmented: known(l.Defragmented),
		}
	}
	return nil
}

func (d *Disk) free() float64 { return float64(d.Free) / float64(d.Size) }

// Mark returns a warning if the disk is full or nearly full.
func (d *Disk) Mark() string { return mark(d.free() < diskRunsLow, d.full()) }

func (d *Disk) full() bool { return d.free() < diskIsFull }

func (d *Disk) String() string {
	return fmt.Sprintf("%s of %s free", Size(d.Free), Size(d.Size))
}

// Mark returns a warning if the database has reached its quota or nearly so.
func (d *Database) Mark() string {
	used := cmp.Or(d.InUse, d.Size)
	return mark(d.Quota != 0 && float64(used) > quotaNears*float64(d.Quota), d.Quota != 0 && d.Size >= d.Quota)
}

func (d *Database) String() string {
	size := Size(uint64(d.Size)) //nolint:gosec // sizes are positive
	if d.Quota == 0 {
		return size + ", no quota"
	}
	return fmt.Sprintf("%s of the %s quota", size, Size(uint64(d.Quota))) //nolint:gosec // as above
}

// upkeep returns when the database was last compacted and defragmented, as far as this is known.
func (d *Database) upkeep(now time.Time) (text string) {
	if d.Compacted != nil {
		text += ", compacted " + ago(now, *d.Compacted) + " ago"
	}
	if d.Defragmented != nil {
		text += ", defragmented " + ago(now, *d.Defragmented) + " ago"
	}
	return text
}

func mark(low, full bool) string {
	switch {
	case full:
		return "FULL"
	case low:
		return "NEARLY FULL"
	default:
		return ""
	}
}

// judgeSpace reports a disk with so little space that etcd can exit at any moment.
func judgeSpace(s *Status, bad func(string, ...any)) {
	const plenty = 16 << 30 // for a snapshot and a kept copy of the largest database that etcd recommends
	switch d := s.Disk; {
	case d == nil:
	case d.full():
		bad("the disk of %s is full: %s; enlarge it or free space", s.Instance, d)
	case d.free() < diskRunsLow && d.Free < plenty:
		bad("the disk of %s is nearly full: %s; enlarge it or free space", s.Instance, d)
	}
}

// alarmKind is an alarm of etcd, what to do about it, and the report with which the leader's daemon reports it.
type alarmKind struct {
	kind, remedy string
	report       states.Code
}

// The alarms that etcd has (api/etcdserverpb AlarmType).
var alarms = []alarmKind{
	{"NOSPACE", "the database has reached its quota; the daemons free space automatically, but if the data itself is too large, delete keys, or raise the quota", states.DatabaseFull},
	{"CORRUPT", "members have different data; the daemons replace the data of any member that differs from the majority", states.DatabaseCorrupt},
}

// alarmed returns the reason why a member with an alarm is not ready.
func alarmed(kind string) string { return "etcd has raised the alarm " + kind }

// Size formats a size with a unit and at most three digits.
func Size(n uint64) string {
	size, units := float64(n), []string{"B", "KiB", "MiB", "GiB", "TiB"}
	for size >= 1000 && len(units) > 1 {
		size, units = size/1024, units[1:]
	}
	if size < 9.95 && units[0] != "B" {
		return strings.TrimSuffix(fmt.Sprintf("%.1f", size), ".0") + " " + units[0]
	}
	return fmt.Sprintf("%.0f %s", size, units[0])
}
