package states

import (
	"cmp"
	"slices"
)

// Precedes reports whether these voters are more than the others, or as many with lower IDs.
//
// Deprecated: no decision depends on it.
func (s VoterSet) Precedes(other VoterSet) bool {
	if len(s) != len(other) {
		return len(s) > len(other)
	}
	return slices.CompareFunc(s, other, func(a, b Voter) int { return cmp.Compare(a.ID, b.ID) }) < 0
}

// SurvivesRemoval reports whether n voters, of which some are healthy, keep their quorum after one
// is removed.
//
// Deprecated: compare the healthy voters that remain with [Quorum].
func SurvivesRemoval(n, healthy int, removedHealthy bool) bool {
	if removedHealthy {
		healthy--
	}
	return healthy >= Quorum(n-1)
}

// Defragments reports whether the server is only restarted, to defragment its database.
//
// Deprecated: use [UpgradeLock.Change].
func (l *UpgradeLock) Defragments() bool { return l.Change() == Defragmentation }
