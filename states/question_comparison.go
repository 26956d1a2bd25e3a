package states

import (
	"slices"
	"time"
)

// comparisonAge is how long a comparison is used. Each server reads its whole database for it.
const comparisonAge = time.Minute

// hasComparison reports whether the last comparison can still be used.
func (t *turn) hasComparison() bool { return t.Now.Sub(t.Upkeep.Compared.At) < comparisonAge }

// covers reports whether the data of all these voters was compared.
func (c *Comparison) covers(voters VoterSet) bool {
	return !slices.ContainsFunc(voters, func(v Voter) bool {
		d := c.of(v.ID)
		return d == nil || d.Compacted != c.of(voters[0].ID).Compacted
	})
}

// majority returns the hash that a quorum of the voters has, all of which were compared.
func (c *Comparison) majority(voters VoterSet) (hash uint32, exists bool) {
	for _, candidate := range voters {
		hash = c.of(candidate.ID).Hash
		if voters.IsQuorum(func(v Voter) bool { return c.of(v.ID).Hash == hash }) {
			return hash, true
		}
	}
	return 0, false
}

// same reports whether two members have the same data.
func (c *Comparison) same(a, b uint64) Fact {
	x, y := c.of(a), c.of(b)
	if x == nil || y == nil || x.Compacted != y.Compacted {
		return Unknown
	}
	return Is(x.Hash == y.Hash)
}

// comparesAs reports whether a voter besides this member was found to have the same data, or other data.
func (t *turn) comparesAs(member uint64, same Fact) bool {
	return slices.ContainsFunc(t.Cluster.Members, func(m Member) bool {
		return !m.Learner && m.ID != member && t.Upkeep.Compared.same(member, m.ID) == same
	})
}

// votersDiffer reports whether a current comparison shows two voters with different data.
func (t *turn) votersDiffer() bool {
	return t.hasComparison() && slices.ContainsFunc(t.Cluster.Members, func(m Member) bool {
		return !m.Learner && t.comparesAs(m.ID, No)
	})
}

// isCorrupt reports whether the alarm CORRUPT is raised.
func (c *Cluster) isCorrupt() bool {
	return c.Local.Alarm == corrupt || slices.ContainsFunc(c.Members, func(m Member) bool { return m.Alarm == corrupt })
}
