package states

import "slices"

// History is the list of the clusters that a cluster has replaced, and itself. The cluster stores it
// among its keys, so each restore carries it to the next cluster. The claim names replaced clusters
// too, but people delete it, or put an old one back (docs/decisions/0017-one-history.md).
//
// A cluster adds itself once the claim is its own. So a copy of it, with which somebody rehearses a
// restore, has the same list, but not its own ID at the end.
type History struct {
	Clusters []uint64 // their IDs, the oldest first
	Revision int64    // of the key; 0: there is none
	Name     string   // of the clusters: a copy of their data can be archived beside them
}

// maxHistory is how many clusters the list has at most: it is read every second.
const maxHistory = 100

// EndsWith reports whether a cluster has had the claim of its group, and no other had it after.
func (h *History) EndsWith(cluster uint64) bool {
	return slices.Equal(last(h.Clusters, 1), []uint64{cluster})
}

// Replaces reports whether the cluster at the end of the list has replaced another one.
func (h *History) Replaces(cluster uint64) bool {
	return !h.EndsWith(cluster) && slices.Contains(h.Clusters, cluster)
}

// Continues reports whether the data with this list is that of a cluster which has replaced one of
// the others, and had their name.
func (h *History) Continues(name string, cluster uint64, others []uint64) bool {
	return h.Name == name && h.EndsWith(cluster) && slices.ContainsFunc(others, h.Replaces)
}

// last returns the newest entries of a list.
func last(list []uint64, n int) []uint64 { return list[max(0, len(list)-n):] }
