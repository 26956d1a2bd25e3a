package archive

import (
	"context"
	"math"
	"time"
)

const (
	// revisionRate is twice the 50,000 writes a second of etcd's own benchmark, which has 1,000
	// clients on all members. A transaction takes one revision, however many keys it changes.
	revisionRate = 100_000
	// revisionEpoch is 2025-01-01 in Unix time.
	revisionEpoch = 1_735_689_600
	// roundedRevision is the first with 15 digits. Lua and its cjson print 14, so a client such as
	// APISIX then watches from another revision than it means.
	roundedRevision = 100_000_000_000_000
)

// RevisionClock returns a revision that no cluster reaches by writing. It has 14 digits at most
// until September 2056.
func RevisionClock(now time.Time) int64 { return (now.Unix() - revisionEpoch) * revisionRate }

// Lead returns how far a cluster that had a revision at some time may be ahead of [RevisionClock].
//
// Earlier releases counted from 1970, which gave 15 digits. Where one has restored a cluster, it
// may have done so again without leaving a trace, so only its clock is above all that clients saw.
func Lead(revision int64, at time.Time) int64 {
	lead := revision - RevisionClock(at)
	if revision >= roundedRevision {
		return max(lead, revisionEpoch*revisionRate)
	}
	return lead
}

// Ahead returns the greatest [Lead] of the clusters in a store. It is negative if none was ahead.
// Every history counts: clients have also seen those that began after the point to restore.
func Ahead(ctx context.Context, store Store) (int64, error) {
	list, bare, err := survey(ctx, store, "")
	ahead := int64(math.MinInt64)
	for _, h := range list {
		for _, s := range h.Snapshots {
			ahead = max(ahead, Lead(s.Revision, s.Time))
		}
	}
	for _, folder := range bare { // of a cluster that was lost before its first snapshot
		rounded, err := store.List(ctx, eventsDir+folder+"/", eventsName(folder, roundedRevision-1), "")
		if err != nil {
			return ahead, err
		}
		if len(rounded) > 0 {
			ahead = max(ahead, revisionEpoch*revisionRate)
		}
	}
	return ahead, err
}
