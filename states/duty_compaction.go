package states

import (
	"fmt"
	"time"
)

// quotaLast is the share of the quota up to which a writer that works may catch up.
const quotaLast = 97

// compact deletes old revisions of keys. With an archive that is everything old that is archived. A
// database that is nearly full needs the space of younger revisions too, and in the end of those that
// are not archived: a cluster that refuses all writes is worse than a gap in the archive.
func (t *turn) compact(v *verdict) {
	a, local := &t.Archive, t.Local()
	if t.Cluster.Known != Yes {
		return
	}
	if !a.Running { // the facts of an ended writer are of an earlier leadership, perhaps of a replaced cluster
		a = &Archive{Configured: a.Configured, Started: t.entered}
	}
	archived := a.Revision - 1 // a writer that continues after the last one reads that again, to compare it
	c := Compact{Revision: min(a.Old, archived), Why: "they are old and archived"}
	full, used := local.Alarm == noSpace, t.mostUsed() // any member can raise the alarm
	switch {
	case !a.Configured:
		c = Compact{Revision: t.olderThan(t.Retention), Why: "they are old"}
	case t.isMigrating():
		c.Revision = min(t.retainedFrom(), archived)
	}
	isWriting := a.Running && a.Error == "" // a new leader's writer can need minutes for its backlog
	isAboutFull := full || used >= quotaLast || (used >= quotaSpent && !isWriting)
	pause := compactPause
	if used >= quotaShort { // only a compaction shows whether the live data is that large
		pause = 2 * freeingTime
	}
	if used >= quotaReported && (full || t.Now.Sub(t.Upkeep.CompactedAt) >= pause) {
		c = Compact{Revision: archived, Why: fmt.Sprintf("they are archived, and the database uses %d %% of its quota", used)}
		switch {
		case !a.Configured:
			c = Compact{Revision: local.Revision, Why: fmt.Sprintf("the database uses %d %% of its quota", used)}
		case isAboutFull && a.behind(t.Now) > archiveDelay:
			c = Compact{Revision: local.Revision, Why: fmt.Sprintf("the database uses %d %% of its quota, although the archive ends at revision %d", used, a.Revision)}
		case full: // the last revision may be the delete that frees the space, and no other can follow it
			c.Revision = a.Revision
		}
	}
	if c.Revision > t.Upkeep.Compacted {
		v.commands = append(v.commands, c)
	}
}

// retainedFrom returns the oldest revision that the old members would keep. Only etcd's leader runs
// --auto-compaction-retention, whose period can be much shorter than the time between two snapshots.
func (t *turn) retainedFrom() int64 {
	if t.ExistingRetention == 0 {
		return 0
	}
	return max(t.olderThan(t.ExistingRetention), t.Archive.Old)
}

// olderThan returns a revision that the cluster had at least some time ago; 0 if none is known, and
// for the age 0.
func (t *turn) olderThan(age time.Duration) int64 {
	if age == 0 {
		return 0
	}
	t.revisions.advance(t.Now, age, t.Local().Revision)
	return t.revisions.previous
}
