package states

import (
	"cmp"
	"slices"
)

// Remnant is what is known of a member whose cluster has no quorum. The zero value of each field
// means unknown.
type Remnant struct {
	ClaimMember
	Votes    bool // it counts for the quorum
	Lost     bool // its instance is provably terminated
	Responds bool // its server shows that it has data of the cluster
	// How much it has. A server that was started without a quorum does not report what it has
	// applied, and before 3.4 not its revision either.
	Log      LogEnd
	Revision int64
	Applied  uint64
}

// IsRanked reports whether the member's data can be compared with that of others.
func (m *Remnant) IsRanked() bool {
	return m.Responds && !m.Lost && (m.Revision > 0 || m.Applied > 0)
}

// Recovery says how a cluster without a quorum is replaced.
type Recovery struct {
	On        Remnant  // the member with the newest data; its ID is empty if none is known
	Unknown   []string // members that may have later changes than that
	HasQuorum bool     // enough voters respond, so they may only be cut off from each other
}

// PlanRecovery chooses the member whose data continues a cluster, for the daemon and for the command
// recover. An operator runs that on the member here, if on any: it wins among equals, because only
// there can the data be staged. Daemons name none, so that all of them choose the same.
func PlanRecovery(members []Remnant, here string) (r Recovery) {
	if on := cmp.Or(newestOf(members, here), unrankedOf(members, here)); on != nil {
		r.On = *on
	}
	voters, responding := 0, 0
	for i := range members {
		m := &members[i]
		if !m.Lost && !m.IsRanked() && m.ID != r.On.ID {
			r.Unknown = append(r.Unknown, m.ID)
		}
		if m.Votes {
			voters++
		}
		if m.Votes && m.Responds {
			responding++
		}
	}
	r.HasQuorum = responding >= Quorum(voters)
	return r
}

// newestOf returns the member that has all that the others have; nil if none is ranked. The log decides
// if all are known: it can have acknowledged writes that the member has not applied. Users and members
// can change without a new revision, so the applied index decides between equal ones. Then comes
// a voter: an instance that is joining replaces nothing.
func newestOf(members []Remnant, here string) (newest *Remnant) {
	knowsLogs := !slices.ContainsFunc(members, func(m Remnant) bool { return m.IsRanked() && m.Log == LogEnd{} })
	isNewer := func(m *Remnant) bool {
		order := cmp.Or(cmp.Compare(m.Revision, newest.Revision), cmp.Compare(m.Applied, newest.Applied))
		if knowsLogs {
			order = m.Log.Compare(newest.Log)
		}
		if order != 0 {
			return order > 0
		}
		return m.ID == here || newest.ID != here && m.Votes && !newest.Votes
	}
	for i := range members {
		if m := &members[i]; m.IsRanked() && (newest == nil || isNewer(m)) {
			newest = m
		}
	}
	return newest
}

// unrankedOf returns the member to continue with if none is ranked: the only one that is left, or
// the one that the operator chooses by running the command there.
func unrankedOf(members []Remnant, here string) *Remnant {
	left := slices.DeleteFunc(slices.Clone(members), func(m Remnant) bool { return m.Lost })
	for i := range members {
		if m := &members[i]; m.Responds && !m.Lost && (m.ID == here || len(left) == 1) {
			return m
		}
	}
	return nil
}

// remnants returns what this daemon knows of the members that a server or the claim lists.
func (t *turn) remnants() (list []Remnant) {
	listed := t.Cluster.Remaining
	isLost := func(id string) bool { return id != t.Self.ID && t.standingOf(id, listed).isLost() }
	for i := range listed {
		m := &listed[i]
		// This instance may have joined again, and its new member may not have received the data yet.
		isHere := m.Key() == t.Self.ID
		isFormer := isHere && t.Disk.Member != 0 && m.ID != t.Disk.Member
		hasData := isHere && (t.wasVoter() || t.Disk.Restored)
		list = append(list, Remnant{
			ClaimMember: ClaimMember{m.Key(), m.Address}, Votes: !m.Learner, Applied: m.Applied,
			Lost: isFormer || isLost(m.Key()), Responds: m.Applied > 0 || hasData,
		})
	}
	for _, m := range t.Claim.Record.Members {
		if !hasInstance(listed, m.ID) {
			list = append(list, Remnant{ClaimMember: m, Lost: isLost(m.ID)})
		}
	}
	return list
}
