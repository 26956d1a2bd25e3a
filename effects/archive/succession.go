package archive

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// The history that began last has the newest data, with two exceptions. Replication is unordered,
// so a later cluster can have events and no snapshot yet. And after a failover, the old region can
// restore its stale archive while another cluster has continued the replica.

// overlap is how long a replaced cluster can still write snapshots, with time to spare.
const overlap = time.Hour

// lacksElsewhere returns what other folders show to be missing from the end of a history, which was
// chosen as the last of the folders with a prefix.
func lacksElsewhere(ctx context.Context, store Store, folder, prefix string) (list []lack, err error) {
	histories, bare, err := survey(ctx, store, "")
	if err != nil {
		return nil, err
	}
	n := slices.IndexFunc(histories, func(h *History) bool { return h.Folder == folder })
	if n < 0 {
		return nil, fmt.Errorf("the snapshots of %s have disappeared", folder)
	}
	chosen := histories[n]
	forks, err := forksOf(ctx, store, chosen, histories[:n])
	if err != nil {
		return nil, err
	}
	for _, h := range forks {
		list = append(list, lack{folder: h.Folder, text: describeFork(h, chosen) + ", so its writes are not restored"})
	}
	for _, h := range histories[n+1:] {
		if strings.HasPrefix(h.Folder, prefix) { // it had no snapshot when the choice was made
			text := fmt.Sprintf("the snapshot of the later cluster %s has only just arrived, so its data is not restored, and %s has the state from before it", h.Folder, folder)
			list = append(list, lack{folder: h.Folder, text: text, awaited: true})
		}
	}
	for _, other := range bare {
		last, _, err := lastReadable(ctx, store, &History{Folder: other}, math.MaxInt64)
		switch {
		case err != nil:
			return nil, err
		case last == nil:
			list = append(list, lack{folder: other, text: fmt.Sprintf("cluster %s may be later than %s, but has neither a snapshot nor readable changes", other, folder)})
		case chosen.isFollowedBy(other, last.end()):
			text := fmt.Sprintf("the later cluster %s has no snapshot, so its data up to %s UTC is not restored, and %s has the state from before it",
				other, utc(last.end()), folder)
			list = append(list, lack{folder: other, text: text, awaited: true})
		}
	}
	return list, nil
}

// isFollowedBy reports whether a folder that ends at a moment may have replaced the history.
func (h *History) isFollowedBy(folder string, end time.Time) bool {
	if clusterOf(folder) == clusterOf(h.Folder) { // the clock of a writer can be wrong
		return folder > h.Folder
	}
	return end.After(h.begin()) && end.Add(overlap).After(h.end())
}

// forksOf returns the earlier histories that were copied into the archive after one had begun,
// although they follow a history that it knew. Both continue the same past, and neither has the
// writes of the other.
func forksOf(ctx context.Context, store Store, h *History, earlier []*History) (forks []*History, err error) {
	if len(earlier) < 2 {
		return nil, nil
	}
	var first SnapshotHeader
	if _, err := header(ctx, store, h.Snapshots[0].Name, &first); isUnreadable(err) {
		return nil, nil // a later snapshot may still be restored
	} else if err != nil {
		return nil, err
	}
	known, followsKnown := strings.Fields(first.Known), false
	for _, other := range earlier {
		if slices.Contains(known, other.Folder) {
			followsKnown = true
		} else if followsKnown {
			forks = append(forks, other)
		}
	}
	return forks, nil
}

func describeFork(copied, h *History) string {
	return fmt.Sprintf("cluster %s was copied into this archive after %s had begun without it", fullName(copied.Folder), fullName(h.Folder))
}
