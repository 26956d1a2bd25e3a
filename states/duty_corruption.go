package states

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// archiveMatchAge is how long the archive's answer is used. A whole database is built for it.
const archiveMatchAge = 5 * time.Minute

// clearCorrupt ends the alarm CORRUPT, which etcd raises when members have different data. The leader compares the data of
// all voters itself, because 3.5 does not say which member is wrong. The majority's data
// counts as correct; without a majority, the data that matches the archive does. The leader removes
// a member with other data, whose daemon sets it aside and joins again with an empty disk, as after
// any removal. This is faster than to replace the instance, and needs no AWS.
//
// One member is removed at a time, and the next only when all that remain are healthy. Once all voters have the same data,
// the leader disarms the alarm. Under the alarm etcd writes no keys, so no instance can acquire the join lock. This is
// needed: a new member copies the data of the leader, which may be wrong, and could make a majority of it.
//
// The upgrade lock cannot be released under the alarm either. While it is held, no member is removed. Instead the leader
// disarms the alarm, so that the upgrade can end. etcd raises it again with its next check.
func (t *turn) clearCorrupt(v *verdict) {
	local := t.Local()
	if !local.leads() || t.State == Leaving && !t.awaitsSuccessor() {
		return
	}
	if local.Alarm != corrupt {
		t.settleDispute(v)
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

// awaitsSuccessor reports whether the last voter is being terminated. No learner is promoted under
// the alarm, so it cannot leave the repair to the next leader.
func (t *turn) awaitsSuccessor() bool {
	n, _ := t.Cluster.Voters()
	return n == 1 && t.Ending.awaitsTermination() && !t.endsWithGroup()
}

// settleDispute raises the alarm if the archive writer has found that members differ. etcd itself
// compares them only after a compaction, and the archive is stalled until then.
func (t *turn) settleDispute(v *verdict) {
	switch {
	case !t.Archive.Running || !t.Archive.Disputed.After(t.Upkeep.DisarmedAt) || t.State != LeadingHousekeeping:
	case t.isMigrating(): // the old members would have gone on serving, and the stalled archive is reported
	case t.votersDiffer():
		v.commands = append(v.commands, RaiseCorrupt{})
	case !t.hasComparison():
		v.commands = append(v.commands, CompareData{})
	}
}

// nextRepair returns the next command against the alarm CORRUPT, if there is one, and what it does or what prevents it.
func (t *turn) nextRepair() (Command, string) {
	n, healthy := t.Cluster.Voters()
	voters, owner := votersIn(t.Cluster.Members), t.Cluster.Upgrade.Lock.Owner
	switch {
	case t.Cluster.Known != Yes || t.Cluster.Upgrade.Known != Yes || !t.hasFreshMembers():
		return nil, "checking the members"
	case healthy < n:
		return nil, fmt.Sprintf("waiting for all members to be healthy: %d of %d are", healthy, n)
	case !t.hasComparison():
		return CompareData{}, "comparing the data of the members"
	case !t.Upkeep.Compared.covers(voters):
		return nil, "their data could not be compared; retrying every minute"
	}
	hash, isKnown := t.Upkeep.Compared.majority(voters)
	if !isKnown {
		hash, isKnown = t.archivedHash(voters)
	}
	if !isKnown {
		return t.consultArchive()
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
	return RemoveMember{ID: wrong.ID, Name: wrong.Name, Address: wrong.Address, Why: "its data differs from that of the majority, or of the archive"},
		fmt.Sprintf("the data of %s is wrong: removing it, so that it joins again", wrong.Key())
}

// hasArchiveMatch reports whether the archive was asked during this alarm, and not long ago.
func (t *turn) hasArchiveMatch() bool {
	return t.ArchiveMatch.At.After(t.Upkeep.DisarmedAt) && t.Now.Sub(t.ArchiveMatch.At) < archiveMatchAge
}

// archivedHash returns the present hash of the voters that had the archive's data, if they have one.
// The archive is a little behind, so they may differ in a later revision.
func (t *turn) archivedHash(voters VoterSet) (hash uint32, exists bool) {
	var hashes []uint32
	for _, id := range t.ArchiveMatch.Right {
		if voters.Has(id) {
			hashes = append(hashes, t.Upkeep.Compared.of(id).Hash)
		}
	}
	if len(slices.Compact(hashes)) != 1 || !t.hasArchiveMatch() {
		return 0, false
	}
	return hashes[0], true
}

// consultArchive is the next step if no majority has the same data.
func (t *turn) consultArchive() (Command, string) {
	const undecided, advice = "no majority has the same data", "terminate the instance of the member that is wrong"
	switch {
	case !t.Archive.Configured:
		return nil, undecided + ": " + advice
	case t.ArchiveMatch.Running:
		return nil, undecided + ": comparing the members with the archive"
	case !t.hasArchiveMatch():
		return ConsultArchive{}, undecided + ": comparing the members with the archive"
	}
	return nil, fmt.Sprintf("%s, and the archive does not decide (%s): %s", undecided, cmp.Or(t.ArchiveMatch.Error, "they differ after its end"), advice)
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
