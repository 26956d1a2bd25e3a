package states

import "slices"

// quorumBesides reports whether the healthy voters without the named one are a quorum. Their health
// must have been checked since this state was entered.
func (t *turn) quorumBesides(name string) bool {
	there := slices.ContainsFunc(t.Cluster.Members, func(m Member) bool { return m.Name == name && !m.Learner && m.Health == Yes })
	return t.Cluster.Known == Yes && t.Cluster.Asked.After(t.entered) && t.Cluster.Votes().Stopped(there).Quorum()
}

// quorumTerminated reports whether the quorum cannot return, because too many voters are provably
// terminated.
func (t *turn) quorumTerminated() bool {
	var v Votes
	for i := range t.Cluster.Remaining {
		m := &t.Cluster.Remaining[i]
		if m.Learner {
			continue
		}
		v.All++
		if t.Group.Terminated(m.Key()) != Yes {
			v.There++
		}
	}
	return v.All > 0 && !v.Quorum()
}

// claimFailed reports whether this instance is listed in a claim that cannot form a cluster any
// more, because most of its instances were terminated first. Once this one is terminated too, the
// others replace the claim.
func (t *turn) claimFailed() bool {
	if !t.inPendingClaim() || t.Disk.Joined {
		return false
	}
	v := Votes{All: len(t.Claim.Record.Members)}
	for _, m := range t.Claim.Record.Members {
		if t.Group.Terminated(m.ID) != Yes {
			v.There++
		}
	}
	return !v.Quorum()
}

const tooFewLeft = "most instances of the bootstrap claim were terminated before the cluster had formed"

// majority returns the hash that the majority of the voters has, or why there is none.
func (c *Comparison) majority(members []Member) (hash uint32, why string) {
	var hashes []uint32
	compacted := int64(0)
	for i := range members {
		if members[i].Learner {
			continue
		}
		d := c.of(members[i].ID)
		if d == nil || len(hashes) > 0 && d.Compacted != compacted {
			return 0, "their data could not be compared, which is repeated every minute"
		}
		hashes, compacted = append(hashes, d.Hash), d.Compacted
	}
	slices.Sort(hashes)
	same := 0
	for _, h := range hashes {
		if hash = hashes[len(hashes)/2]; h == hash { // what more than half of them have is in the middle
			same++
		}
	}
	if same < Quorum(len(hashes)) {
		return 0, "no majority has the same data: replace the instance of the member that is wrong, then run etcdctl alarm disarm"
	}
	return hash, ""
}
