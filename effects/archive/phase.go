package archive

import (
	"context"
	"fmt"
	"io"
	"time"
)

// phase is what a writer knows of the cluster and its folder, and so what it may write.
//
//	locating ──> proven ──> streaming ──> verifying <──> advancing
//	    ^                       ^───────────┘ │
//	    └─────────────────────────────────────┘
//
// Events that a watch has delivered belong to the folder, so every phase may store them.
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

// reading is a state of the cluster, and when it was read.
type reading struct {
	State
	asked, told time.Time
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
func (w *Writer) resume(ctx context.Context) error {
	for {
		r, err := w.readState(ctx) // again after each search, because others may have archived newer revisions
		if err != nil {
			return err
		}
		if r.Cluster != w.cluster {
			if err := w.relocate(ctx, r.Cluster); err != nil {
				return err
			}
			continue
		}
		if err := w.verify(ctx, r); err != nil {
			return err
		}
		if w.phase == locating {
			continue
		}
		if w.needsGap(r) {
			if w.phase != proven { // no watch would compare anything
				w.become(locating)
				continue
			}
			if err := w.recordGap(ctx, r); err != nil {
				return err
			}
		}
		w.expect(r.Revision, r.asked, r.told)
		w.publish(time.Time{})
		return nil
	}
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
	w.observe(r.State, r.asked)
	switch last := w.received(); {
	case r.Final && r.Revision <= last:
		w.publish(time.Time{})
		return io.EOF
	case r.Revision < last:
		return fmt.Errorf("%w: it is at revision %d, and the archive ends at %d", errDiverged, r.Revision, last)
	}
	return nil
}

// needsGap reports whether a watch cannot deliver the next revisions, or would slow the cluster down.
func (w *Writer) needsGap(r reading) bool {
	last := w.received()
	return last == 0 || last == w.gapAfter || r.Revision-last > w.MaxBehind
}

// recordGap records the revisions that no watch will deliver.
func (w *Writer) recordGap(ctx context.Context, r reading) error {
	last, until := w.head.last, r.Revision
	if newest := w.Facts().Snapshot.Revision; newest > last && until-newest <= w.MaxBehind { // it may be that nothing is compacted after it
		until = newest
	}
	complete := r.asked.Unix()
	if until < r.Revision {
		complete = max(w.complete(), 1) // 0 would mean that the rest is written later
	}
	return w.skip(ctx, until, complete)
}
