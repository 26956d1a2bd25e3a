package archive

import (
	"context"
	"errors"
	"fmt"
)

// For a watch that is behind, etcd reads the whole backlog into memory for every 1,000 revisions,
// and writes wait meanwhile (mvcc/watchable_store.go syncWatchers). A copy of the database blocks no
// write, so the writer reads a large backlog from such a copy.

const (
	// watchedBacklog is the estimated size in bytes up to which a backlog is watched.
	watchedBacklog = 256 << 20
	// mostDoublings limits how often the limits of a watch double. The cluster writes on while its
	// database is copied, and fixed limits could make the copies of a large database follow forever.
	mostDoublings = 3
)

var (
	errCopy     = errors.New("copy the database to catch up")
	errCopyRead = errors.New("all revisions of the copy are read")
)

// backlog holds the state from which a writer chooses between a watch and a copy of the database.
type backlog struct {
	copies        int   // the number of copies read since the last watch
	tooLargeAfter int64 // the revision after which a response exceeded the limit of a watch
}

// needsCopy reports whether a watch could not deliver the revisions after one, or would slow the
// cluster down.
func (w *Writer) needsCopy(r reading, last int64) bool {
	behind := (r.Revision - last) >> min(w.copies, mostDoublings)
	eachRevision := w.head.size / max(1, w.head.last-w.head.first+1)
	isLarge := last == w.tooLargeAfter || behind > w.MaxBehind || behind*eachRevision > watchedBacklog
	return isLarge && !r.Final
}

// openCopy delivers the events from a revision on, up to what the cluster has now.
func (w *Writer) openCopy(ctx context.Context, from int64) (Watch, error) {
	w.Log.Info().Int64("revision", from).Msg("archive: catching up from a copy of the database")
	watch, err := w.Etcd.WatchCopy(ctx, from)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errCopy, err)
	}
	r, err := w.readState(ctx)
	if err == nil && r.Cluster != w.cluster {
		err = errors.New("the cluster was replaced during the copy")
	}
	if err != nil {
		watch.Close()
		return nil, fmt.Errorf("%w: %w", errCopy, err)
	}
	w.expect(r.Revision, r.requested, r.responded) // no revision of the copy counts as written when it is read
	return watch, nil
}

// endCopy is called at the end of a copy that was opened for the revisions after one.
func (w *Writer) endCopy(after int64) error {
	wasTooLarge := after == w.tooLargeAfter
	w.copies++
	w.tooLargeAfter = 0
	if w.received() == after {
		return fmt.Errorf("the database ends at revision %d: %w", after, errRevisionGap)
	}
	if wasTooLarge { // a watch cannot compare the last revision, if that is the large one
		w.become(locating)
	}
	return errCopyRead
}

// isFull reports whether the events that wait for the store have reached a limit.
func (w *Writer) isFull() bool {
	p := w.pending
	return p != nil && (p.size > w.MaxSpool || max(len(p.leases), len(p.times)) > mostMarks)
}

// awaitRoom returns when the store has taken the events of a full spool. Later revisions wait in etcd.
func (w *Writer) awaitRoom(ctx context.Context) error {
	for w.isFull() {
		w.Clock.Sleep(ctx, max(0, w.flushAt.Sub(w.Clock.Now())))
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := w.flush(ctx); err != nil {
			return err
		}
	}
	return nil
}
