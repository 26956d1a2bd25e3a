package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// phase says what a writer knows about the cluster and its folder, and so what the writer may
// store.
//
//	locating ──> proven ──> streaming ──> verifying <──> advancing
//	    ^                       ^───────────┘ │
//	    └─────────────────────────────────────┘
//
// Events that a watch has delivered belong to the folder, so every phase may store such events.
type phase uint8

const (
	// locating: the cluster may belong to any folder, or to none.
	locating phase = iota
	// proven: a search has shown that the cluster has the history of the folder, and no watch has
	// begun since. It permits a snapshot, and it is the only phase that permits a gap.
	proven
	// streaming: a watch delivers the revisions that follow. It permits a snapshot.
	streaming
	// verifying: the watch has ended, so the cluster may have been replaced. It must show the last
	// revision again, and whatever other writers have added.
	verifying
	// advancing: other writers may have continued the folder, so its end is unknown.
	advancing
)

func (p phase) permitsSnapshot() bool { return p == proven || p == streaming }

// become changes the phase. Only the goroutine of the events does, so that one reads it without the lock.
func (w *Writer) become(next phase) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.phase = next; next == locating {
		w.cluster, w.others = 0, nil
	}
}

// reading is a state of the cluster, with the times of the read.
type reading struct {
	State
	requested, responded time.Time // when the read started and ended
}

func (w *Writer) readState(ctx context.Context) (reading, error) {
	asked := w.Clock.Now()
	state, err := w.Etcd.State(ctx)
	if err != nil {
		return reading{}, fmt.Errorf("read the state of the cluster: %w", err)
	}
	return reading{state, asked, w.Clock.Now()}, nil
}

// resume returns when a watch can continue the folder. It returns [io.EOF] if the archive has all of
// a stopped server.
func (w *Writer) resume(ctx context.Context) (reading, error) {
	for {
		r, err := w.readState(ctx) // again after each search, because others may have archived newer revisions
		if err != nil {
			return r, err
		}
		w.isFinal = r.Final
		if r.Cluster != w.cluster {
			if err := w.relocate(ctx, r.Cluster); err != nil {
				return r, err
			}
			continue
		}
		if err := w.verify(ctx, r); err != nil {
			return r, err
		}
		if w.phase != proven && w.comparesNothing(r) {
			w.become(locating)
		}
		if w.phase == locating {
			continue
		}
		if w.mayNeedGap() {
			if err := w.recordGap(ctx, r); err != nil {
				return r, err
			}
		}
		w.expect(r.Revision, r.requested, r.responded)
		w.publish(time.Time{})
		return r, nil
	}
}

// comparesNothing reports whether many revisions would be added or skipped without a comparison.
func (w *Writer) comparesNothing(r reading) bool {
	return w.mayNeedGap() || (w.tail() == "" && w.needsCopy(r, w.received()))
}

// relocate stores the events of the cluster before, and finds the folder of this one.
func (w *Writer) relocate(ctx context.Context, cluster uint64) error {
	w.become(locating)
	if err := w.flushAll(ctx); err != nil {
		return err
	}
	return w.locate(ctx, cluster)
}

// verify compares the cluster with what other writers have added, and with the end of the folder.
func (w *Writer) verify(ctx context.Context, r reading) error {
	if w.others != nil {
		same, err := w.others.sameEvents(ctx, w.Etcd, r.Revision)
		if err != nil {
			return err
		}
		if w.others = nil; same == 0 {
			w.become(locating)
			return nil
		}
	}
	w.observe(r.State, r.requested)
	switch last := w.received(); {
	case r.Final && r.Revision <= last:
		w.publish(time.Time{})
		return io.EOF
	case r.Revision < last:
		return fmt.Errorf("%w: it is at revision %d, and the archive ends at %d", errDiverged, r.Revision, last)
	}
	return nil
}

// mayNeedGap reports whether the folder begins, or a watch could not deliver the next revision.
func (w *Writer) mayNeedGap() bool {
	last := w.received()
	return last == 0 || last == w.gapAfter
}

// recordGap records the revisions that no watch will deliver, if there are any.
func (w *Writer) recordGap(ctx context.Context, r reading) error {
	until, err := w.lostUntil(ctx, r)
	if err != nil {
		return err
	}
	if until == w.head.last { // only the revision to compare was compacted
		w.gapAfter = 0
		return nil
	}
	complete := w.nothingFollowed(r.requested)
	if until < r.Revision {
		complete = max(w.complete(), 1) // 0 would mean that the rest is written later
	}
	return w.skip(ctx, r, until, complete)
}

// lostUntil returns the revision after which the events can continue. A new folder begins with the
// present, unless it follows another one.
func (w *Writer) lostUntil(ctx context.Context, r reading) (int64, error) {
	last := cmp.Or(w.head.last, w.head.follows)
	if last == 0 || last >= r.Revision {
		return r.Revision, nil
	}
	watch, err := w.Etcd.Watch(ctx, last+1)
	if err != nil {
		return 0, fmt.Errorf("watch the cluster: %w", err)
	}
	defer watch.Close()
	list, err := watch.Next(ctx, toCompare)
	compacted, isCompacted := errors.AsType[CompactedError](err)
	switch {
	case len(list) > 0:
		return list[0].GetKv().GetModRevision() - 1, nil
	case errors.Is(err, ErrTooLarge):
		return last, nil
	case isCompacted: // including that revision, whose deletions a server before 3.5.18 drops
		return min(compacted.Revision, r.Revision), nil
	case errors.Is(err, io.EOF), err == nil && r.Revision == last+1: // only such deletions follow
		return r.Revision, nil
	}
	return 0, cmp.Or(err, errStalled)
}
