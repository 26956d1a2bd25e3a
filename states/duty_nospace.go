package states

import "time"

// defragmentTimeout is how long a member that does not answer may be defragmenting its database.
const defragmentTimeout = time.Minute

// defragmentPause is the time after which a server is asked again. A large database takes longer than the first request
// may, and some versions report the old size meanwhile. By then the daemon has noticed that they answer no reads.
const defragmentPause = 10 * time.Second

// helpAfter is how long the leader leaves a follower's database to that follower's daemon, which
// reads its size every second.
const helpAfter = 4 * time.Second

// disarmPause is the time after which the alarm is disarmed again, if etcd has raised it again at once.
const disarmPause = 2 * time.Second

// countPause is how long the leader waits after a compaction, so that etcd can delete what was compacted.
const countPause = time.Second

// isRecountDue reports whether etcd is to count the space that the last compaction has freed. It frees
// none before it has finished, or while a snapshot is read. So this is repeated, and the pause doubles.
func (u *Upkeep) isRecountDue(now time.Time) bool {
	last := later(u.CompactedAt, u.DisarmedAt)
	return !u.CompactedAt.IsZero() && now.Sub(last) >= max(countPause, last.Sub(u.CompactedAt))
}

// clearNoSpace ends the alarm NOSPACE: after the leader has compacted, each member defragments its database, and the
// leader disarms the alarm.
//
// Under the alarm etcd grants no lock, because it writes no keys and no leases. None is needed: a server that defragments
// applies nothing and answers no reads, but it still votes and writes its log, so no number of them costs the quorum or
// data (server/etcdserver/raft.go applies in another goroutine). The followers do it at the same time, because clients
// cannot write before the last one is done. The leader waits until one answers reads again. Then it moves the
// leadership and follows: up to 3.5.22 and 3.6.4, a snapshot that a leader sends to a member while it defragments can
// damage that member's data (etcd issue 20650).
//
// Only a member that applies a write raises the alarm (server/etcdserver/apply/quota.go). So one that
// is down, frozen or cut off is not waited for: it raises the alarm again when it returns, and has
// its turn then. One that runs without its daemon does raise it, so the leader defragments that one.
//
// A learner cannot defragment. If it raises the alarm again, that ends when it is a voter.
func (t *turn) clearNoSpace(v *verdict) {
	local := t.Local()
	leads := t.State == LeadingHousekeeping
	isFull := local.Alarm == noSpace && local.Serves() && t.Cluster.Known == Yes
	idle := t.idleFollower()
	t.followerFull.advance(t.Now, isFull && leads && idle != nil)
	if !isFull {
		return
	}
	u, d, pause := &t.Upkeep, &local.Database, defragmentPause
	if d.InUse == 0 && local.Defragmented.Before(u.DefragmentedAt) { // a server before 3.4 does not report that, and all of the file was in use
		// The leader may have compacted just afterwards, which a follower cannot see. So the pause doubles.
		pause = min(compactPause, max(pause, u.DefragmentedAt.Sub(u.FutileSince)))
	}
	switch {
	case leads && u.isRecountDue(t.Now):
		// etcd counts the space that its last write has freed only with the next one (seen with 3.7.4, for as long as
		// no client wrote). To disarm the alarm is a write. If a database is still full, its next client raises it again.
		v.commands = append(v.commands, Disarm{Alarm: noSpace})
	case t.followerFull.hasLasted(t.Now, helpAfter) && (idle.ID != u.Helped || t.Now.Sub(u.HelpedAt) >= defragmentPause):
		v.commands = append(v.commands, Defragment{Member: idle.ID, URL: idle.ClientURL})
	case leads && (t.Cluster.Asked.Before(t.entered) || t.followersWork()):
	case hasCommand[MoveLeader](v.commands): // because of a warning
	case d.spent() && (d.used() < quotaShort || d.InUse == 0):
		if next := t.successor(local.MemberID); leads && next != nil && t.Process.Minor.MovesLeader() {
			v.commands = append(v.commands, MoveLeader{To: next.ID})
		} else if t.Now.Sub(u.DefragmentedAt) >= pause {
			v.commands = append(v.commands, Defragment{})
		}
	case leads && !d.spent() && t.Now.Sub(u.DisarmedAt) >= disarmPause:
		v.commands = append(v.commands, Disarm{Alarm: noSpace})
	}
}

// idleFollower returns another voter that serves, although it should defragment its database; nil if
// there is none. An external member is left to its operator, and before 3.4 the whole file counts
// as used.
func (t *turn) idleFollower() *Member {
	for i := range t.Cluster.Members {
		m := &t.Cluster.Members[i]
		isOwnVoter := m.ID != t.Local().MemberID && m.isVoter() && m.Ours()
		if d := &m.Database; isOwnVoter && m.Health == Yes && d.spent() && d.used() < quotaShort {
			return m
		}
	}
	return nil
}

// followersWork reports whether the leader waits for another voter: one that serves is still to
// defragment its database, or none serves. Then they may all be doing it, and only the leader
// answers reads.
func (t *turn) followersWork() bool {
	var serves, mayDefragment bool
	for i := range t.Cluster.Members {
		switch m := &t.Cluster.Members[i]; {
		case m.ID == t.Local().MemberID || !m.isVoter():
		case m.Health == Yes && m.Database.spent():
			return true
		case m.Health == Yes:
			serves = true
		case t.Now.Sub(m.Unhealthy) < defragmentTimeout:
			mayDefragment = true
		}
	}
	return mayDefragment && !serves
}
