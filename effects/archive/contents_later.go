package archive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// laterDeletions finds which open keys of a settlement the cluster has deleted. A transaction
// cannot distinguish a deleted key from a key that never existed.
type laterDeletions struct {
	*settlement
	after      int64           // a revision that the cluster and the contents share
	keys       map[string]bool // the open keys that the cluster has deleted
	isComplete bool            // every revision of the cluster above the shared revision is known
}

// read reads the history up to a revision from the cluster, and the rest from the archive.
func (l *laterDeletions) read(ctx context.Context, last int64) error {
	wanted := max(l.after, 1) + 1
	if wanted > last {
		l.isComplete = true
		return nil
	}
	first, err := nearest(ctx, l.cluster, wanted, last)
	if err != nil {
		return err
	}
	// A restore marks a revision without a change as compacted. A later compaction has a change.
	isStart := l.judge.isRaised && !l.judge.hasLater && first == l.judge.at
	err = WatchUpTo(ctx, l.present, first, last, func(e *mvccpb.Event) {
		isStart = isStart && e.GetKv().GetModRevision() > first
		l.note(e)
	})
	if errors.Is(err, ErrTooLarge) { // the archive may have those revisions
		first, isStart, err = last+1, false, nil
	}
	if err != nil {
		return fmt.Errorf("read the cluster's changes since revision %d: %w", first, err)
	}
	l.isComplete = first == wanted || isStart
	if first == wanted {
		return nil
	}
	store, err := l.Archive()
	if err == nil && store != nil {
		err = l.readArchive(ctx, store, first)
	}
	if err == nil {
		return nil
	}
	err = fmt.Errorf("the archived changes cannot be read: %w", err)
	if l.judge.knowsStart() || ctx.Err() != nil { // an incomplete history would not stop a write
		return err
	}
	l.isComplete = false
	l.finding.Unknown = err.Error()
	return nil
}

func (l *laterDeletions) note(e *mvccpb.Event) {
	if e.GetType() != mvccpb.Event_DELETE {
		return
	}
	key := string(e.GetKv().GetKey())
	if _, isOpen := l.open[key]; isOpen && !l.hasDeletion(key, e.GetKv().GetModRevision()) {
		l.keys[key] = true
	}
}

// readArchive reads the cluster's revisions below before, and the revisions of other clusters that
// follow the contents: the member may have lagged behind, and several restores may have followed.
func (l *laterDeletions) readArchive(ctx context.Context, store Store, before int64) error {
	folders, err := store.Folders(ctx)
	if err != nil {
		return err
	}
	own, _ := FolderOf(ctx, store, l.present) // without one, the history stays incomplete
	othersAreWhole := true
	for _, folder := range folders {
		if folder == own || !l.judge.isRaised {
			continue
		}
		_, isWhole, err := l.readFolder(ctx, store, folder, l.Revision, before)
		if err != nil {
			return err
		}
		othersAreWhole = othersAreWhole && isWhole
	}
	if l.isComplete || own == "" {
		return nil
	}
	after := max(l.after, 1)
	if l.judge.isRaised { // the cluster takes its first snapshot when it starts
		snapshots, err := snapshotsOf(ctx, store, own)
		if err != nil || len(snapshots) == 0 {
			return err
		}
		after = snapshots[0].Revision
	}
	read, isWhole, err := l.readFolder(ctx, store, own, l.after, before)
	if read.first == 0 {
		read = revisionSpan{first: after + 1, last: after}
	}
	l.isComplete = isWhole && othersAreWhole && read.first <= after+1 && read.last >= before-1
	return err
}

// revisionSpan holds the first and the last revision that were read. Both are 0 if no revision was
// read.
type revisionSpan struct{ first, last int64 }

// readFolder notes the deletions between two revisions. isWhole says that it has met no gap or damage.
func (l *laterDeletions) readFolder(ctx context.Context, store Store, folder string, after, before int64) (read revisionSpan, isWhole bool, err error) {
	isWhole = true
	err = ChangesAfter(ctx, store, folder, after, func(r Revision) error {
		if r.Revision >= before && read.last >= before-1 {
			return errReached
		}
		if r.Damage == nil && r.Header.Gap && r.Header.First <= 1 { // a folder starts with a gap
			read = revisionSpan{first: r.Revision + 1, last: r.Revision}
			return nil
		}
		if r.Damage != nil || r.Header.Gap {
			isWhole = false
			return nil //nolint:nilerr // isWhole reports the damage, and later deletions still count
		}
		if read.first == 0 {
			read.first = r.Revision
		}
		read.last = r.Revision
		for _, e := range r.Events {
			l.note(e)
		}
		return nil
	})
	if isUnreadable(err) {
		return read, false, nil
	}
	return read, isWhole, err
}

// The silences after which [WatchUpTo] ends.
const (
	// A watch that starts in the past gets its events within 100 ms (mvcc/watchable_store.go syncWatchersLoop).
	emptyRevisionWait = 2 * time.Second
	stalledWatchWait  = time.Minute
)

// WatchUpTo calls each for the cluster's events from one revision up to another. Only the first
// revision may have none, as after a restore.
func WatchUpTo(ctx context.Context, etcd Etcd, first, last int64, each func(*mvccpb.Event)) error {
	watch, err := etcd.Watch(ctx, first)
	if err != nil {
		return err
	}
	defer watch.Close()
	for reached := first - 1; reached < last || watch.Continues(); {
		mayBeEmpty := first == last && reached < first
		wait := stalledWatchWait
		if mayBeEmpty {
			wait = emptyRevisionWait
		}
		events, err := watch.Next(ctx, wait)
		switch {
		case err != nil:
			return err
		case len(events) == 0 && mayBeEmpty:
			return nil
		case len(events) == 0:
			return errors.New("etcd has stopped sending changes")
		}
		for _, e := range events {
			reached = e.GetKv().GetModRevision()
			each(e)
		}
	}
	return nil
}
