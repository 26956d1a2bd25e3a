package states

import (
	"slices"
	"time"
)

// A learner's data is a copy of the leader's, and so no witness for it. As a voter it would make a
// majority of damaged data. So it is first compared with a follower.

// compareRetry is how long a comparison without a result is repeated. Then the learner is promoted
// without one, because the cluster may need the voter.
const compareRetry = 10 * time.Second

const wrongCopy = "the data that this learner has received differs from the voters'"

// promoteCopy requests the promotion of a learner that has the data.
func (t *turn) promoteCopy(v *verdict, me *Member) {
	witness := t.witness()
	switch {
	case t.Cluster.isCorrupt():
		v.why, v.commands = "waiting for the leader to repair the alarm CORRUPT", nil // etcd renews no lock
	case t.votersDiffer() && t.isMigrating(): // they may have served like that for years
		v.why = "the members of the existing cluster have different data: run etcd-appliance preflight, and replace the one that is wrong"
		v.report(JoinBlocked, v.why)
	case t.votersDiffer():
		v.why, v.commands = "the voters have different data: raising the alarm CORRUPT", []Command{RaiseCorrupt{}}
	case t.hasWrongCopy():
		v.why, v.commands = wrongCopy+": stopping etcd", []Command{StopEtcd{Why: "its copy differs"}}
	case t.HasNoRoom(t.Existing) && t.Cluster.Upgrade.Known == Yes: // another instance has taken it while this daemon was paused
		// The wait can last for days, and a learner cannot defragment: it would keep the alarm NOSPACE raised.
		v.why = "the migration has no room for another voter: removing this learner"
		v.commands = append(v.commands, RemoveMember{ID: me.ID, Name: me.Name, Address: me.Address, Why: "learner for which the migration has no room"})
	case t.voteBlocked() != "":
		v.why, v.needs.Peers, v.needs.Cluster = t.voteBlocked(), slow, restMembers
	case witness != nil && t.mustCompare(me):
		v.why = "comparing the received data with that of " + witness.Key()
		v.commands = append(v.commands, CompareCopy{With: witness.ID})
	default:
		v.why = "requesting promotion from learner to voter"
		v.commands = append(v.commands, PromoteMember{ID: me.ID})
	}
}

// witness returns a healthy follower; nil if there is none.
func (t *turn) witness() *Member {
	i := slices.IndexFunc(t.Cluster.Members, func(m Member) bool { return !m.Learner && m.Health != No && m.ID != t.Local().Leader })
	if i < 0 {
		return nil
	}
	return &t.Cluster.Members[i]
}

// mustCompare reports whether a comparison of this learner is due.
func (t *turn) mustCompare(me *Member) bool {
	c := &t.Upkeep.Compared
	if c.At.Before(t.Process.Started) {
		return true
	}
	isConfirmed := t.comparesAs(me.ID, Yes) && !t.comparesAs(me.ID, No)
	return !isConfirmed && (t.comparesAs(me.ID, No) || c.At.Sub(t.Local().Since) < compareRetry)
}

// hasWrongCopy reports whether this learner's data differs from the voters', which agree.
func (t *turn) hasWrongCopy() bool {
	me, listed := t.Cluster.Member(t.Disk.Member)
	if isCopy := listed && me.Learner && !t.Disk.Joined; !isCopy {
		return false
	}
	return t.hasComparison() && t.comparesAs(me.ID, No) && !t.votersDiffer()
}
