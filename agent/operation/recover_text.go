package operation

import (
	"fmt"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// write completes a plan with its lines and its warnings.
func (r *recovery) write(p *Plan) {
	s := r.seen
	responding := 0
	for i := range s.members {
		m := &s.members[i]
		p.add("Member", "%s  %s", m.ID, m)
		if m.IsRanked() && m.ID != s.On.ID && (m.Log == states.LogEnd{} || s.On.Log == states.LogEnd{}) {
			p.Missing = append(p.Missing, "the log of "+m.ID+" cannot be compared, and may have later writes: run curl http://127.0.0.1:2381/copies on both instances, and compare term and index")
		}
		if m.Responds && m.Votes {
			responding++
		}
	}
	old := "the cluster"
	if r.old != r.claimed() { // the warning below names another one
		old = fmt.Sprintf("cluster %016x", r.old)
	}
	p.add("Replaces", "%s with a new one on %s, using %s", old, p.On.ID, s.source(p))
	p.add("Compared", "%s", s.compared)
	if p.On.ID == r.here {
		p.add("Keeps", "all writes up to revision %d", p.Revision)
	}
	p.add("Loses", "writes that only the lost members had, if there are any")
	if p.On.ID != r.here {
		p.add("Unchecked", "whether %s can restore the data: to check that first, run the command there", p.On.ID)
	}
	p.addMissing()
	if s.HasQuorum {
		p.requirePerson("%d of %d members respond, which is a quorum. Restore connectivity on the peer port\ninstead, which loses no data.", responding, len(s.members))
	} else if len(s.Unknown) > 0 {
		p.requirePerson("not all lost members are terminated. Bring them back if you can: then the cluster\nmay need no recovery. If only this host is cut off from them, they still serve clients,\nand all their later writes would be lost.")
	}
	if s.archiveError != nil {
		p.requirePerson("writes that only the archive has would be lost. Wait for S3 if you can.")
	}
	if r.old != r.claimed() {
		p.requirePerson("the claim belongs to cluster %016x. Continue only if this cluster replaced that one\nand the old claim was restored afterwards.", r.claimed())
	}
}

// source says which data the new cluster starts with.
func (s *remains) source(p *Plan) string {
	switch {
	case !s.On.IsRanked() && s.archived > 0:
		return "that member's data, or the archive if that has later changes"
	case p.Revision > s.On.Revision && s.archived >= p.Revision:
		return fmt.Sprintf("the archive, which has later changes, up to revision %d", p.Revision)
	}
	return "that member's data"
}

// String returns what is left of the member.
func (m remnant) String() string {
	switch {
	case m.Lost:
		return "is terminated"
	case m.Revision > 0:
		return fmt.Sprintf("has the data up to revision %d", m.Revision)
	case m.Responds:
		return "has data of an unknown revision: etcd before 3.4 does not report it after a restart without a quorum"
	case !states.IsInstanceID(m.ID):
		return "UNREACHABLE, and may have later changes: it is an external member"
	case m.instance == "":
		return "UNREACHABLE, and EC2 does not list it in this region"
	}
	return "UNREACHABLE, and may have later changes: its instance is " + string(m.instance)
}
