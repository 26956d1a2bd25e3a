package archive

import (
	"context"
	"fmt"
	"io"
	"time"
)

// phase is what a writer must do next. Each watch is preceded by the phases that are due, in this
// order. A phase that finds another history goes back to locating.
type phase uint8

const (
	locating  phase = iota // find the folder that has the history of the cluster
	verifying              // compare what other writers have added with the cluster
	gapping                // record the revisions that no watch will deliver
	streaming              // archive what a watch delivers
)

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

// resume goes through the phases until the writer can stream.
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
		next, err := w.verify(ctx, r)
		if next == gapping {
			next, err = w.recordGap(ctx, r)
		}
		switch {
		case err != nil:
			return err
		case next == streaming:
			w.expect(r.Revision, r.asked, r.told)
			w.publish(time.Time{})
			return nil
		}
		w.leave()
	}
}

// relocate is the phase locating.
func (w *Writer) relocate(ctx context.Context, cluster uint64) error {
	if err := w.flushAll(ctx); err != nil { // of the cluster before
		return err
	}
	return w.locate(ctx, cluster)
}

// verify is the phase verifying. It returns [io.EOF] if the archive has all of a stopped server.
func (w *Writer) verify(ctx context.Context, r reading) (phase, error) {
	if w.others != nil {
		same, err := w.others.sameEvents(ctx, w.Etcd, r.Revision)
		if err != nil {
			return verifying, err
		}
		if w.others = nil; same == 0 {
			return locating, nil
		}
	}
	w.observe(r.State, r.asked)
	switch last := w.received(); {
	case r.Final && r.Revision <= last:
		w.publish(time.Time{})
		return verifying, io.EOF
	case r.Revision < last:
		return verifying, fmt.Errorf("%w: it is at revision %d, and the archive ends at %d", errOther, r.Revision, last)
	case last == 0 || last == w.broken || r.Revision-last > w.MaxBehind:
		return gapping, nil
	}
	return streaming, nil
}

// recordGap is the phase gapping.
func (w *Writer) recordGap(ctx context.Context, r reading) (phase, error) {
	last := w.received()
	if err := w.flushAll(ctx); err != nil {
		return gapping, err
	}
	if last == w.broken && w.proven != last { // the watch could not compare anything
		return locating, nil
	}
	until := r.Revision
	if newest := w.Facts().Snapshot.Revision; newest > last && until-newest <= w.MaxBehind { // it may be that nothing is compacted after it
		until = newest
	}
	complete := r.asked.Unix()
	if until < r.Revision {
		complete = max(w.complete(), 1) // 0 would mean that the rest is written later
	}
	return streaming, w.skip(ctx, until, complete)
}
