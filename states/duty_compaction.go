package states

import "fmt"

// compact deletes old revisions of keys. With an archive that is everything old that is archived;
// without one, etcd deletes it by itself. A database that is nearly full needs the space of younger
// revisions too, and in the end of those that are not archived: a cluster that refuses all writes
// is worse than a gap in the archive.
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
	if t.isMigrating() {
		c.Revision = min(t.retainedFrom(), archived)
	}
	if used >= quotaReported && (full || t.Now.Sub(t.Upkeep.CompactedAt) >= compactPause) {
		c = Compact{Revision: archived, Why: fmt.Sprintf("they are archived, and the database uses %d %% of its quota", used)}
		switch {
		case !a.Configured:
			c = Compact{Revision: local.Revision, Why: fmt.Sprintf("the database uses %d %% of its quota", used)}
		case (full || used >= quotaSpent) && a.behind(t.Now) > archiveDelay:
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
	t.revisions.advance(t.Now, t.ExistingRetention, t.Local().Revision)
	return max(t.revisions.previous, t.Archive.Old)
}
