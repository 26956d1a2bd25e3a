package states

import (
	"slices"
	"time"
)

// defragmentInterval is the minimum time between two restarts of a server for its database. What a
// compaction frees is often needed again within the hour.
const defragmentInterval = 24 * time.Hour

// firstDefragmentingStart is the first minor that can defragment its database before it serves.
var firstDefragmentingStart = MinorVersion{3, 5}

// restartFrees reports whether a restart of the server of a database would free enough of it. It
// would free nothing below a threshold of the operator. All members should have the same one.
func (t *turn) restartFrees(d *Database) bool { return d.wasteful() && d.free() >= t.DefragmentFrom }

// defragments reports whether the server of this member is to be restarted for its database, which
// it defragments before it serves. A server that defragments while it serves leaves its clients
// without an answer for seconds, and for as long as a client reads a snapshot from it. After a
// restart they continue with another member at once. So this is an upgrade to the same version,
// with the same lock and conditions.
func (t *turn) defragments() bool {
	d := &t.Local().Database
	n, _ := t.Cluster.Voters()
	hasRoom := t.Disk.Free > uint64(d.Size+1<<30) //nolint:gosec // sizes are positive
	isPossible := n >= 3 && hasRoom && !t.Process.Minor.Less(firstDefragmentingStart)
	return isPossible && t.restartFrees(d) && t.Now.Sub(t.Process.Started) >= defragmentInterval
}

// othersDefragment reports whether the server of another member is still to be restarted for its
// database.
func (t *turn) othersDefragment() bool {
	return slices.ContainsFunc(t.Cluster.Members, func(m Member) bool { return m.ID != t.Local().MemberID && t.restartFrees(&m.Database) })
}

// mostUsed returns the largest share of its quota that a member's data takes. The same keys can fill
// a different number of pages on each.
func (t *turn) mostUsed() int64 {
	most := t.Local().Database.used()
	for i := range t.Cluster.Members {
		most = max(most, t.Cluster.Members[i].Database.used())
	}
	return most
}

// compactPause is the time between two compactions because of a nearly full database. The server
// needs some of it to free the space.
const compactPause = 5 * time.Minute

// freeingTime is how long after a compaction the servers may still count the space of the history.
const freeingTime = 30 * time.Second

// liveDataTakes reports whether the data takes a share of a member's quota even without its
// history. Only the leader can tell, because it compacts.
func (t *turn) liveDataTakes(share int64, c *crowding) bool {
	if t.mostUsed() < share {
		*c = crowding{}
		return false
	}
	if c.since.IsZero() || c.since.Before(t.entered) { // it may have had room under another leader
		*c = crowding{since: t.Now, revision: t.Local().Revision}
	}
	c.compacted.advance(t.Now, t.Upkeep.Compacted >= c.revision-1) // the archive's writer needs the last one
	return c.compacted.hasLasted(t.Now, freeingTime)
}
