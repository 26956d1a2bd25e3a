package states

import (
	"cmp"
	"slices"
	"time"
)

// Database is the database file of a member, in bytes. etcd rejects writes once Size reaches Quota,
// however much of it is in use. Zero stands for unknown, and a negative quota for no limit.
type Database struct{ Size, InUse, Quota int64 }

const noSpace = "NOSPACE"

const corrupt = "CORRUPT"

// Shares of the quota, in percent.
const (
	quotaReported = 70 // from here on all history is compacted, and a report warns of what remains
	quotaShort    = 80 // with more data, a defragmentation frees too little to end the alarm NOSPACE
	quotaSpent    = 90 // a file that is larger is soon full
)

// percent returns 0 if there is no limit.
func percent(used, of int64) int64 {
	if of <= 0 {
		return 0
	}
	return used * 100 / of
}

// used returns how much of the quota the data takes. The rest of the file is reused.
func (d *Database) used() int64 { return percent(cmp.Or(d.InUse, d.Size), d.Quota) }

// spent reports whether the file is near its quota or beyond.
func (d *Database) spent() bool { return percent(d.Size, d.Quota) >= quotaSpent }

// free returns how much a defragmentation would free. Servers before 3.4 do not report it.
func (d *Database) free() int64 { return d.Size - cmp.Or(d.InUse, d.Size) }

// FreeToDefragment returns how much of a database file must be free for a defragmentation: a
// quarter, and at least 100 MiB. It reads and writes the rest, which takes seconds for a GiB.
func FreeToDefragment(size int64) int64 { return max(100<<20, size/4) }

// wasteful reports whether most of the file is free, or so much that it could soon reach its quota
// for nothing.
func (d *Database) wasteful() bool {
	free := d.free()
	return free >= FreeToDefragment(d.Size) && (2*free >= d.Size || percent(d.Size, d.Quota) >= quotaReported)
}

// Upkeep is what this daemon has last done for a healthy cluster, since it was started.
type Upkeep struct {
	Compacted      int64 // the revision; 0 if there was no compaction
	CompactedAt    time.Time
	DefragmentedAt time.Time // when etcd was last asked to defragment the database while it serves
	FutileSince    time.Time // the first of those requests since the file last became smaller
	Helped         uint64    // the last member that this daemon has defragmented for that member's daemon
	HelpedAt       time.Time
	DisarmedAt     time.Time // when an alarm was last disarmed
	YieldedAt      time.Time // when this member last moved its leadership, or tried to
	Compared       Comparison
	CachedAt       time.Time // when the last [CacheDatabase] began
}

// Comparison is what the databases of the voters contained when this daemon last compared them.
type Comparison struct {
	At      time.Time    // when the last of them answered; zero if they were never compared
	Members []MemberData // empty if a member did not answer
}

// MemberData identifies the data of a member at the last revision that all of them had. Members
// that have compacted the same revision have the same data if the hash is the same, and different
// data if it is not.
type MemberData struct {
	ID        uint64
	Compacted int64
	Hash      uint32
}

// of returns the data of a member; nil if it is not known.
func (c *Comparison) of(id uint64) *MemberData {
	i := slices.IndexFunc(c.Members, func(d MemberData) bool { return d.ID == id })
	if i < 0 {
		return nil
	}
	return &c.Members[i]
}

// FitsQuota reports whether a new member with this quota has room for the database. It receives the
// whole file, including the free pages.
func (d *Database) FitsQuota(quota int64) bool { return d.Size <= quota/100*quotaReported }
