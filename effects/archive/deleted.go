package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// lookInterval is how often a writer looks whether the archive still has the present state. A cluster
// that rests for a day makes no other read.
const lookInterval = 3 * time.Minute

// deletion describes data that a writer has found to be deleted from the store.
type deletion struct {
	what string    // the missing object or revision, as text for the log
	seen time.Time // when the writer noticed the deletion
}

// look notices that somebody has deleted what a restore of the present state needs: all objects, or
// a kind of them, or the oldest ones, as a lifecycle rule does. Holes elsewhere are found by [Verify].
func (w *Writer) look(ctx context.Context) error {
	w.mu.Lock()
	now, revision, n := w.Clock.Now(), w.facts.Revision, w.newest
	folder, due := w.facts.Folder, w.facts.Since > 0 && n.kept.Name != "" && !w.lost() && now.Sub(w.storeCheckedAt) >= lookInterval
	w.mu.Unlock()
	if !due {
		return nil
	}
	what, err := n.deleted(ctx, w.Store, folder, revision)
	if err != nil {
		return fmt.Errorf("look at the archive: %w", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.storeCheckedAt = now; what != "" && w.facts.Folder == folder {
		w.lastDeletion = deletion{what, now}
		w.Log.Error().Msg("archive: " + w.lastDeletion.String() + ", a full snapshot follows")
	}
	return nil
}

func (d *deletion) String() string { return "somebody has deleted " + d.what }

// lost reports whether no full snapshot has followed a deletion yet.
func (w *Writer) lost() bool { return w.newest.kept.Time.Before(w.lastDeletion.seen) }

// deleted returns what the store lacks of the newest snapshot that never expires, and of the first and
// the last events after it, up to a revision.
func (n *newest) deleted(ctx context.Context, store Store, folder string, revision int64) (what string, err error) {
	_, err = header(ctx, store, n.kept.Name, &SnapshotHeader{})
	switch {
	case errors.Is(err, ErrNotFound):
		return n.kept.Name, nil
	case err != nil && !errors.Is(err, ErrDamaged):
		return "", err
	case revision <= n.kept.Revision:
		return "", nil
	}
	for _, one := range []int64{n.kept.Revision + 1, revision} {
		h, _, err := eventsBefore(ctx, store, folder, n.all, one+1)
		switch {
		case errors.Is(err, ErrNotFound), err == nil && (h == nil || h.Last < one):
			return fmt.Sprintf("the changes of revision %d", one), nil
		case err != nil && !errors.Is(err, ErrDamaged):
			return "", err
		}
	}
	return "", nil
}

// tell stores a deletion as the result of a verification, so that all daemons report it.
func (w *Writer) tell(ctx context.Context, d *deletion) error {
	f := w.Facts()
	id := clusterOf(f.Folder)
	text, err := json.Marshal(&Verification{
		Format: Version, Cluster: id, Time: d.seen.UTC().Truncate(time.Second), Revision: f.Snapshot.Revision, Received: f.Snapshot.Time, Oldest: f.Snapshot.Time,
		Damage: d.String() + " from the archive, so earlier moments may be lost. The new full snapshot has the present state", Since: f.Snapshot.Revision,
	})
	if err != nil {
		return err
	}
	if err := w.Store.Create(ctx, verificationName(id, d.seen), bytes.NewReader(text)); err != nil && !errors.Is(err, ErrExists) {
		return fmt.Errorf("store the result: %w", err)
	}
	return nil
}
