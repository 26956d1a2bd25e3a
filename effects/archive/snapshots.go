package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// Snapshots writes full snapshots whenever one is due, until the context ends. It is for callers that run [Writer.Events] by themselves.
func (w *Writer) Snapshots(ctx context.Context) {
	var pause backoff
	for ctx.Err() == nil {
		state, err := w.survey(ctx)
		tried, wasEarly := false, w.begins() // the events can begin between the decision and the pause
		if err == nil {
			w.lookAtGaps(ctx)
			tried, err = w.takeIfDue(ctx, state)
		}
		if err == nil && !tried {
			tried, err = w.takeAtGap(ctx, state)
		}
		if ctx.Err() != nil {
			return
		}
		w.note(ofSnapshots, err)
		wait := w.Interval
		switch {
		case tried && err != nil: // it costs much
			wait = max(wait, pause.next(5*time.Minute))
		case wasEarly || w.begins():
			wait = 100 * time.Millisecond
		default:
			pause.reset()
		}
		w.Clock.Sleep(ctx, wait)
	}
}

// begins reports whether it will be known in a moment where the events continue, so that the first
// snapshot can follow.
func (w *Writer) begins() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return (w.facts.Since == 0 || !w.phase.permitsSnapshot()) && w.problems[ofEvents] == nil
}

// check looks at the cluster, and takes a snapshot if one is due.
func (w *Writer) check(ctx context.Context) error {
	state, err := w.survey(ctx)
	if err == nil {
		_, err = w.takeIfDue(ctx, state)
	}
	return err
}

// survey looks at the cluster and the archive.
func (w *Writer) survey(ctx context.Context) (State, error) {
	at := w.Clock.Now()
	state, err := w.Etcd.State(ctx)
	if err != nil {
		return State{}, fmt.Errorf("read the state of the cluster: %w", err)
	}
	w.observe(state, at)
	return state, w.look(ctx)
}

// takeIfDue takes a snapshot if one is due. It reports whether it has tried to.
func (w *Writer) takeIfDue(ctx context.Context, state State) (tried bool, err error) {
	if why, _ := w.due(state); why == "" {
		return false, nil
	}
	if err := w.learn(ctx); err != nil { // another writer may have written one
		return false, err
	}
	why, dir := w.due(state)
	if why == "" {
		return false, nil
	}
	w.mu.Lock()
	lost, gone := w.lost(), w.lastDeletion
	w.mu.Unlock()
	if err := w.take(ctx, state, why, dir); err != nil || !lost {
		return true, err
	}
	return true, w.tell(ctx, &gone)
}

// due returns why a snapshot is due, or nothing, and where it belongs: one that may expire must contain nothing that the newest kept one and the events after it
// lack.
func (w *Writer) due(state State) (why, dir string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now, newest, kept := w.Clock.Now(), w.newest.Snapshot, w.newest.kept
	age, keptAge := now.Sub(newest.Time), now.Sub(kept.Time)
	switch {
	case w.facts.Since == 0 || state.Cluster != w.cluster || !w.phase.permitsSnapshot():
		return "", "" // it is not known yet where the events continue
	case state.Final && state.Revision > kept.Revision && (kept.Name == "" || kept.Revision+1 < w.facts.Since):
		return "the changes cannot be restored without one", keptDir // the members with later ones may never finish
	case state.Revision < w.facts.Revision:
		return "", "" // others have written more after this server has stopped, or the cluster has lost revisions and continues in a new folder
	case w.lost():
		return w.lastDeletion.String(), keptDir
	case kept.Name == "":
		return "there is none", keptDir
	case kept.Revision+1 < w.facts.Since:
		return "revisions are missing since the last one", keptDir
	case state.supersedes(w.newest.auth) && state.AuthEnabled != w.newest.auth.enabled:
		return "authentication was enabled or disabled", keptDir // immediately, or a restored cluster could lack authentication
	case state.supersedes(w.newest.auth) && !now.Before(w.noSnapshotUntil):
		return "users or roles have changed", keptDir
	case state.Final && state.Revision > kept.Revision:
		return "the cluster may be idle for longer than changes are kept", keptDir
	case state.Final:
		return "", ""
	case state.Revision > kept.Revision && keptAge >= max(keptSnapshotInterval, w.SnapshotInterval):
		return "the last one that never expires is old", keptDir
	case state.Revision > newest.Revision && age >= w.SnapshotInterval, age >= keptSnapshotInterval:
		if w.problems[ofEvents] != nil { // they may be lost
			return "the last one is old", keptDir
		}
		return "the last one is old", hourlyDir
	case w.isOutweighed() && !now.Before(w.noSnapshotUntil) && w.problems[ofEvents] == nil:
		return "a restore would replay many changes", hourlyDir
	}
	return "", ""
}

// newest holds the snapshots from which a writer decides when the next snapshot is due.
type newest struct {
	Snapshot            // the newest snapshot
	kept     Snapshot   // the newest snapshot that never expires
	auth     auth       // the state of authentication in kept
	size     int64      // the uncompressed size of the newest snapshot; 0 if unreadable
	all      []Snapshot // all snapshots of the folder
}

// firstFrom returns the first snapshot of a revision or a later one; zero if there is none.
func (n *newest) firstFrom(revision int64) Snapshot {
	for _, s := range n.all {
		if s.Revision >= revision {
			return s
		}
	}
	return Snapshot{}
}

// newestOf ignores what cannot make the next snapshot superfluous: one from the future, by a writer with a wrong clock, and one that cannot be read.
func newestOf(ctx context.Context, store Store, snapshots []Snapshot, now time.Time) (n newest, err error) {
	n.all = snapshots
	for _, s := range snapshots {
		if s.Time.After(now.Add(time.Hour)) {
			continue
		}
		n.Snapshot = s
		if s.Kept {
			n.kept = s
		}
	}
	if n.kept.Name == "" {
		return n, nil
	}
	var h SnapshotHeader
	_, err = header(ctx, store, n.kept.Name, &h)
	n.auth = auth{h.AuthRevision, h.AuthEnabled}
	if errors.Is(err, ErrDamaged) {
		n.kept, err = Snapshot{}, nil
	}
	if err == nil && !n.Kept {
		h = SnapshotHeader{}
		if _, err = header(ctx, store, n.Name, &h); isUnreadable(err) { // no restore needs it
			err = nil
		}
	}
	n.size = h.Size
	return n, err
}

// learn looks for a newer snapshot in the archive.
func (w *Writer) learn(ctx context.Context) error {
	folder := w.Facts().Folder
	snapshots, err := snapshotsOf(ctx, w.Store, folder)
	if err != nil {
		return fmt.Errorf("list the snapshots: %w", err)
	}
	newest, err := newestOf(ctx, w.Store, snapshots, w.Clock.Now())
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.facts.Folder == folder {
		w.newest = newest
		w.volume = w.volume.after(newest.Revision)
	}
	return nil
}

// awaitSure returns when the cluster is known to have the history of a folder.
func (w *Writer) awaitSure(ctx context.Context, folder string) error {
	for ctx.Err() == nil {
		w.mu.Lock()
		sure, now := w.phase.permitsSnapshot(), w.facts.Folder
		w.mu.Unlock()
		if now != folder {
			return fmt.Errorf("the archive continues in the backup %s", now)
		}
		if sure {
			return nil
		}
		w.Clock.Sleep(ctx, 100*time.Millisecond)
	}
	return ctx.Err()
}

// take writes a full snapshot. It is on disk before the upload begins, because etcd holds a transaction open until the last byte is sent, and with it all
// pages that are freed meanwhile.
func (w *Writer) take(ctx context.Context, state State, why, dir string) error {
	folder, began := w.Facts().Folder, w.Clock.Now()
	db, err := w.Etcd.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("take a snapshot: %w", err)
	}
	defer db.File.Close()
	if db.Revision < state.Revision {
		return fmt.Errorf("take a snapshot: the member is at revision %d, and the cluster at %d", db.Revision, state.Revision)
	}
	return w.store(ctx, upload{Database: db, before: state, folder: folder, dir: dir, why: why, began: began})
}

// upload holds a snapshot that was taken, but is not stored yet.
type upload struct {
	Database
	before           State // the cluster's state before the snapshot was taken
	folder, dir, why string
	began            time.Time
	// at is the time for the snapshot's name and header. If at is zero, the time when the snapshot
	// was complete is used.
	at time.Time
}

// store writes a snapshot that was taken.
func (w *Writer) store(ctx context.Context, u upload) error {
	db, state, folder := u.Database, u.before, u.folder
	// The response does not say from which cluster it is.
	if now, err := w.Etcd.State(ctx); err != nil {
		return fmt.Errorf("read the state of the cluster: %w", err)
	} else if now.Cluster != state.Cluster {
		return errors.New("the cluster was replaced during a snapshot")
	}
	if err := w.awaitSure(ctx, folder); err != nil {
		return err
	}
	at := u.at
	if at.IsZero() {
		at = w.Clock.Now().UTC().Add(time.Second - 1).Truncate(time.Second) // as in the name, and not before the newest record
	}
	b, err := newBody(w.Temp)
	if err != nil {
		return fmt.Errorf("buffer the snapshot on disk: %w", err)
	}
	defer b.Close()
	if err := moveFile(b, db.File, db.Size); err != nil {
		return fmt.Errorf("buffer the snapshot on disk: %w", err)
	}
	sum, err := b.finish()
	if err != nil {
		return fmt.Errorf("buffer the snapshot on disk: %w", err)
	}
	known, err := w.knownAtFirst(ctx, db.Revision)
	if err != nil {
		return err
	}
	o, err := b.object(&SnapshotHeader{
		Format: Version, Cluster: clusterOf(folder), Revision: db.Revision, Time: at,
		AuthRevision: db.AuthRevision, AuthEnabled: db.AuthEnabled,
		Etcd: db.Etcd, Size: db.Size, Hash: db.Hash, Present: db.Present, Known: known, Body: sum,
	})
	if err != nil {
		return err
	}
	if err := storeAccess(ctx, w.Store, state.Cluster, db.Access); err != nil { // first, so no snapshot has the only copy
		return fmt.Errorf("write the users and roles to S3: %w", err)
	}
	// The name has the time, since an idle cluster, or one whose users have changed, gets another snapshot of the same revision.
	if err := w.Store.Create(ctx, snapshotName(u.dir, folder, db.Revision, at), o); errors.Is(err, ErrExists) {
		return w.adopt(ctx, state) // ours, after a lost response, or another writer's from the same second
	} else if err != nil {
		return fmt.Errorf("write a snapshot to S3: %w", err)
	}
	took := w.Clock.Now().Sub(u.began)
	w.mu.Lock()
	w.noSnapshotUntil = w.Clock.Now().Add(10 * took) // an operator may add a thousand users one by one
	w.mu.Unlock()
	w.Log.Info().Int64("revision", db.Revision).Int64("bytes", o.Size()).Dur("took", took).Msgf("archive: wrote a full snapshot, because %s", u.why)
	return w.learn(ctx)
}

// knownAtFirst returns [SnapshotHeader.Known] for a snapshot of a revision. Readers look at the
// lowest revision, so a snapshot that precedes the first one repeats the list.
func (w *Writer) knownAtFirst(ctx context.Context, revision int64) (string, error) {
	w.mu.Lock()
	first, known := w.newest.firstFrom(0), w.knownFolders
	w.mu.Unlock()
	switch {
	case first.Name == "":
		return strings.Join(known, " "), nil
	case first.Revision <= revision:
		return "", nil
	}
	var h SnapshotHeader
	if _, err := header(ctx, w.Store, first.Name, &h); err != nil && !isUnreadable(err) {
		return "", fmt.Errorf("read the first snapshot: %w", err)
	}
	return h.Known, nil
}

// adopt learns of a snapshot that has taken the name of ours. Another stopped member's snapshot can
// have the same revision and earlier users, and no later check would notice.
func (w *Writer) adopt(ctx context.Context, state State) error {
	if err := w.learn(ctx); err != nil {
		return err
	}
	if why, _ := w.due(state); state.Final && why != "" {
		return fmt.Errorf("another member wrote a snapshot in the same second, but %s", why)
	}
	return nil
}

// moveFile copies a temporary file, and frees its disk space on the way. So the disk never has both
// a snapshot and its compressed copy.
func moveFile(to io.Writer, from File, size int64) error {
	for at := int64(0); at < size; at += spoolCheck {
		n, err := io.Copy(to, io.NewSectionReader(from, at, min(spoolCheck, size-at)))
		if err != nil {
			return err
		}
		from.Release(at + n)
	}
	return nil
}
