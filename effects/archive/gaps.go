package archive

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"
)

// Gap is a range of revisions that etcd compacted before a writer could archive them.
type Gap struct {
	Folder      string // the folder that continues after the gap
	First, Last int64
	From, Until time.Time // the revisions were written between these times; From is zero if unknown
}

// String describes the revisions.
func (g Gap) String() string {
	when := "before " + utc(g.Until)
	if !g.From.IsZero() {
		when = "between " + utc(g.From) + " and " + utc(g.Until)
	}
	return fmt.Sprintf("revisions %d to %d, which were written %s UTC", g.First, g.Last, when)
}

// DescribeGaps returns a sentence about gaps, or nothing if there is none.
func DescribeGaps(gaps []Gap) string {
	if len(gaps) == 0 {
		return ""
	}
	var texts []string
	for _, g := range gaps {
		texts = append(texts, g.String())
	}
	if len(gaps) == mostGaps {
		texts = append(texts, "perhaps earlier ones")
	}
	return "the archive lacks the changes of " + strings.Join(texts, ", and ")
}

// mostGaps ends the search for gaps, each of which costs several requests.
const mostGaps = 5

// hasGap reports whether a snapshot precedes the events that are unbroken since a revision. The
// revisions before the first snapshot were never promised.
func hasGap(snapshots []Snapshot, since int64) bool {
	return len(snapshots) > 0 && snapshots[0].Revision+1 < since
}

// Gaps returns the gaps of a folder that no operator has accepted, the newest first, and the gaps
// of its predecessors. A gap also ends when its object expires.
func Gaps(ctx context.Context, store Store, folder string) ([]Gap, error) {
	snapshots, err := snapshotsOf(ctx, store, folder)
	if err != nil {
		return nil, err
	}
	end, err := headOf(ctx, store, folder, snapshots)
	if err != nil {
		return nil, err
	}
	return gapsBefore(ctx, store, folder, snapshots, end.since)
}

// gapsBefore is [Gaps] up to the revision since which the events are unbroken. It leaves damaged
// objects to [Verify].
func gapsBefore(ctx context.Context, store Store, folder string, snapshots []Snapshot, since int64) (gaps []Gap, err error) {
	before := func(revision int64) (*EventsHeader, error) {
		h, _, err := eventsBefore(ctx, store, folder, snapshots, revision)
		if isDamage(err) {
			return nil, nil
		}
		return h, err
	}
	for len(gaps) < mostGaps {
		follows, err := followsAnother(ctx, store, folder)
		if err != nil || (!follows && !hasGap(snapshots, since)) {
			return gaps, err
		}
		if accepted, err := isAccepted(ctx, store, folder, since-1); accepted || err != nil {
			return gaps, err
		}
		h, err := before(since)
		if h == nil || err != nil || !h.Gap || (h.First == 1 && !follows) {
			return gaps, err
		}
		gap := Gap{Folder: folder, First: h.First, Last: h.Last, Until: h.end()}
		end, isBetween := gap.First, h.First == 1
		if isBetween {
			folder, end, gap.First = previousFolder(folder), math.MaxInt64, h.Follows+1
			if snapshots, err = snapshotsOf(ctx, store, folder); err != nil {
				return gaps, err
			}
		}
		if h, err = before(end); h != nil && err == nil {
			gap.First = max(gap.First, h.Last+1) // the writer of the earlier folder may have added more
			gap.From, since = time.Unix(h.complete(), 0).UTC(), h.Since
		}
		if !isBetween || gap.First <= gap.Last {
			gaps = append(gaps, gap)
		}
		if h == nil || err != nil {
			return gaps, err
		}
	}
	return gaps, nil
}

// followsAnother reports whether a folder begins with [EventsHeader.Follows]. All of its revisions
// are then promised, also those before its first snapshot.
func followsAnother(ctx context.Context, store Store, folder string) (bool, error) {
	if folder == clusterOf(folder) {
		return false, nil
	}
	var h EventsHeader
	_, err := header(ctx, store, eventsName(folder, 1), &h)
	if isUnreadable(err) {
		return false, nil
	}
	return h.Follows > 0, err
}

// gapNotice is the name under which the gap that ends with a revision is dismissed.
func gapNotice(folder string, last int64) string {
	return fmt.Sprintf("gap-%s-%020d", fullName(folder), last)
}

// AcceptGap ends the report of a gap and of all earlier gaps.
func AcceptGap(ctx context.Context, store Store, g Gap) error {
	return Dismiss(ctx, store, gapNotice(g.Folder, g.Last))
}

func isAccepted(ctx context.Context, store Store, folder string, last int64) (bool, error) {
	object, err := store.Get(ctx, noticesDir+gapNotice(folder, last)+dismissedSuffix)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, object.Close()
}

// gapWatch holds what a writer knows about the gaps of its folder.
type gapWatch struct {
	since     int64     // the value of [Facts.Since] at readAt
	readAt    time.Time // when the gaps were last read
	compacted int64     // a revision that etcd compacted before a snapshot could be taken
	follows   bool      // the result of [followsAnother]
}

// rereadGaps is how soon a writer notices that a gap has expired.
const rereadGaps = time.Hour

// lookAtGaps updates [Facts.Gaps]. It ignores errors: the snapshot after a gap matters more, and the
// other requests report a store that fails.
func (w *Writer) lookAtGaps(ctx context.Context) {
	w.mu.Lock()
	f, snapshots, now := w.facts, w.newest.all, w.Clock.Now()
	isKnown := w.gaps.since == f.Since && now.Sub(w.gaps.readAt) < rereadGaps
	w.mu.Unlock()
	isLater := f.Since > 0 && f.Folder != clusterOf(f.Folder)
	if (!isLater && !hasGap(snapshots, f.Since)) || (isKnown && len(f.Gaps) == 0) {
		return
	}
	if isKnown {
		if accepted, _ := isAccepted(ctx, w.Store, f.Gaps[0].Folder, f.Gaps[0].Last); !accepted {
			return
		}
	}
	follows, err := followsAnother(ctx, w.Store, f.Folder)
	if err != nil {
		return
	}
	gaps, err := gapsBefore(ctx, w.Store, f.Folder, snapshots, f.Since)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil && w.facts.Folder == f.Folder {
		w.facts.Gaps, w.gaps.since, w.gaps.readAt = gaps, f.Since, now
		w.gaps.follows = follows
	}
}

// takeAtGap writes a snapshot of the last revision of a gap, or of the next one if the compaction
// ends there. Without that snapshot, the events up to the next snapshot could not be restored. It
// reports whether it has tried to.
func (w *Writer) takeAtGap(ctx context.Context, state State) (tried bool, err error) {
	w.mu.Lock()
	folder, since := w.facts.Folder, w.facts.Since
	revision := max(since-1, w.gaps.compacted+1)
	next := w.newest.firstFrom(revision)
	isOwn := state.Cluster == w.cluster && w.phase.permitsSnapshot()
	isPromised := w.gaps.follows || hasGap(w.newest.all, since)
	isDue := isOwn && isPromised && next.Revision > revision && revision <= since
	w.mu.Unlock()
	if !isDue {
		return false, nil
	}
	// It gets the time of the next snapshot, so that times and revisions have the same order.
	u := upload{before: state, folder: folder, dir: keptDir, why: "the changes after a gap need one", began: w.Clock.Now(), at: next.Time}
	if _, err = w.Etcd.KeyAt(ctx, "\x00", revision); err == nil { // much cheaper than an unusable snapshot
		u.Database, err = w.Etcd.SnapshotAt(ctx, revision)
	}
	if errors.Is(err, ErrCompacted) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.gaps.compacted = revision
		return false, nil
	}
	if err != nil {
		return true, fmt.Errorf("take a snapshot of revision %d: %w", revision, err)
	}
	defer u.File.Close()
	return true, w.store(ctx, u)
}
