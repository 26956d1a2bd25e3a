package states

import (
	"fmt"
	"slices"
	"time"
)

// comparisonAge is how long a comparison is used. Each server reads its whole database for it.
const comparisonAge = time.Minute

// clearCorrupt ends the alarm CORRUPT, which etcd raises when members have different data. The leader compares the data of
// all voters itself, because 3.5 does not say which member is wrong. If a majority has the same data, the leader removes a
// member with other data. Its own daemon then sets that data aside and joins again with an empty disk, as after any
// removal. This is faster than to replace the instance, and needs no AWS.
//
// One member is removed at a time, and the next only when all that remain are healthy. Once all voters have the same data,
// the leader disarms the alarm. Under the alarm etcd writes no keys, so no instance can acquire the join lock. This is
// needed: a new member copies the data of the leader, which may be wrong, and could make a majority of it.
//
// The upgrade lock cannot be released under the alarm either. While it is held, no member is removed. Instead the leader
// disarms the alarm, so that the upgrade can end. etcd raises it again with its next check.
func (t *turn) clearCorrupt(v *verdict) {
	local := t.Local()
	if !local.leads() || local.Alarm != corrupt {
		return
	}
	command, why := t.nextRepair()
	if _, moves := command.(MoveLeader); moves { // an announcement of AWS may have moved it already, to the same member
		v.commands = slices.DeleteFunc(v.commands, func(c Command) bool { _, same := c.(MoveLeader); return same })
	}
	if command != nil {
		v.commands = slices.Insert(v.commands, 0, command) // a lane stops at the first failure, and under the alarm most others fail
		atMost(&v.needs.Cluster, fast)
	}
	v.needs.Wide = true
	v.why += "; " + why
	v.report(DatabaseCorrupt, "members have different data (alarm CORRUPT), and clients cannot write: "+why)
}

// nextRepair returns the next command against the alarm CORRUPT, if there is one, and what it does or what prevents it.
func (t *turn) nextRepair() (Command, string) {
	n, healthy := t.Cluster.Voters()
	hash, unclear := t.Upkeep.Compared.majority(t.Cluster.Members)
	owner := t.Cluster.Upgrade.Lock.Owner
	switch {
	case t.Cluster.Known != Yes || t.Cluster.Upgrade.Known != Yes || !t.hasFreshMembers():
		return nil, "checking the members"
	case healthy < n:
		return nil, fmt.Sprintf("waiting for all members to be healthy: %d of %d are", healthy, n)
	case t.Now.Sub(t.Upkeep.Compared.At) >= comparisonAge:
		return CompareData{}, "comparing the data of the members"
	case unclear != "":
		return nil, unclear
	}
	wrong := t.wrongMember(hash)
	switch {
	case wrong == nil:
		return Disarm{Alarm: corrupt}, "all members have the same data: disarming the alarm"
	case owner != "":
		return Disarm{Alarm: corrupt}, fmt.Sprintf("the data of %s is wrong: disarming the alarm until %s has released the upgrade lock", wrong.Key(), owner)
	case wrong.ID == t.Local().MemberID:
		to := t.successor(wrong.ID)
		return MoveLeader{To: to.ID}, fmt.Sprintf("the data of this member is wrong: moving leadership to %s", to.Key())
	case !wrong.Ours():
		return nil, fmt.Sprintf("the data of %s is wrong, and no daemon would join it again: replace it, then run etcdctl alarm disarm", wrong.Key())
	}
	return RemoveMember{ID: wrong.ID, Name: wrong.Name, Address: wrong.Address, Why: "its data differs from that of the majority"},
		fmt.Sprintf("the data of %s is wrong: removing it, so that it joins again", wrong.Key())
}

// wrongMember returns a voter whose data has another hash; nil if there is none. The leader comes last: then the data of all
// others is right, and each of them can lead.
func (t *turn) wrongMember(hash uint32) *Member {
	var leader *Member
	for i := range t.Cluster.Members {
		switch m := &t.Cluster.Members[i]; {
		case m.Learner || t.Upkeep.Compared.of(m.ID).Hash == hash:
		case m.ID == t.Local().MemberID:
			leader = m
		default:
			return m
		}
	}
	return leader
}
