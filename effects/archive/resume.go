package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The archive of a cluster is in a folder with its ID. If that has the history of another cluster,
// or the cluster has lost revisions that are archived, it continues in another folder: ID-002, and
// so on.

// ClusterID returns the ID of a cluster as the archive has it.
func ClusterID(cluster uint64) string { return fmt.Sprintf("%016x", cluster) }

func clusterOf(folder string) string {
	id, _, _ := strings.Cut(folder, "-")
	return id
}

func nextFolder(folder string) string {
	id, number, _ := strings.Cut(folder, "-")
	n, _ := strconv.Atoi(number) // none is the first
	return fmt.Sprintf("%s-%03d", id, max(n, 1)+1)
}

func previousFolder(folder string) string {
	id, number, _ := strings.Cut(folder, "-")
	if n, _ := strconv.Atoi(number); n > 2 {
		return fmt.Sprintf("%s-%03d", id, n-1)
	}
	return id
}

// flushAll writes all that waits, and fails if the store does.
func (w *Writer) flushAll(ctx context.Context) error {
	if w.pending == nil {
		return nil
	}
	if err := w.flush(ctx); err != nil {
		return err
	}
	if w.pending != nil {
		return errors.New("earlier changes are not in S3 yet")
	}
	return nil
}

// skip records that the revisions up to one are not archived. As the object has the name that the next events would have, all writers continue at the same revision.
// What follows them was written after the second complete began.
func (w *Writer) skip(ctx context.Context, r reading, until, complete int64) error {
	first := w.head.last + 1
	b, err := newBody(w.Temp)
	if err != nil {
		return err
	}
	defer b.Close()
	body, err := b.finish()
	if err != nil {
		return err
	}
	tail := w.tailOf(ctx, r, until)
	o, err := b.object(&EventsHeader{
		Format: Version, Cluster: clusterOf(w.folder), First: first, Last: until, Gap: true, Follows: w.head.follows, Since: until + 1,
		Times: []Mark{{Second: w.Clock.Now().Unix(), Revision: until}}, Previous: w.head.sum, Complete: complete, Tail: tail, Body: body,
	})
	if err != nil {
		return err
	}
	if err := w.Store.Create(ctx, eventsName(w.folder, first), o); errors.Is(err, ErrExists) {
		return errOvertaken
	} else if err != nil {
		return fmt.Errorf("write to S3: %w", err)
	}
	w.head = head{last: until, since: until + 1, sum: o.sum(), tail: tail, complete: complete}
	if first > 1 {
		w.Log.Warn().Int64("from", first).Int64("to", until).Msg("archive: the changes of these revisions are missing, a full snapshot follows")
	}
	return nil
}

// tailOf returns the checksum of the events of a revision, so that the next writer has something to
// compare. It is empty if they are not complete.
func (w *Writer) tailOf(ctx context.Context, r reading, revision int64) string {
	if revision <= 1 {
		return "" // nothing was written yet
	}
	open := w.Etcd.Watch
	if w.needsCopy(r, revision) {
		open = w.Etcd.WatchCopy
	}
	watch, err := open(ctx, revision)
	if err != nil {
		return ""
	}
	defer watch.Close()
	list, err := watch.Next(ctx, time.Second)
	if err != nil || len(list) == 0 || list[0].GetKv().GetModRevision() != revision {
		return ""
	}
	one, _, err := takeDigest(ctx, watch, list)
	if err != nil || one.deletes { // see watchAgain
		return ""
	}
	return one.sum
}

// locate finds the folder that has the history of the cluster, or begins one.
func (w *Writer) locate(ctx context.Context, cluster uint64) error {
	f, err := find(ctx, w.Store, w.Etcd, cluster, fullDepth)
	if err != nil {
		return err
	}
	w.mu.Lock()
	w.knownFolders = f.folders
	w.mu.Unlock()
	if errors.Is(f.reason, errDiverged) {
		if err := w.confirmHistory(ctx); err != nil {
			return err
		}
	}
	if errors.Is(f.reason, ErrDamaged) {
		if entered, err := w.enterDamaged(ctx, cluster, f.newest); entered || err != nil {
			return err
		}
	}
	// A member that was forced shares the older keys too. So they suffice only for a writer that has
	// followed this cluster in that folder.
	if e := f.own; w.Exclusive && e != nil && e.isEndUnproven && e.folder != w.folder {
		f.own, f.reason = nil, cmp.Or(f.reason, errUnproven)
		f.others = append(f.others, skippedFolder{e.folder, errUnproven})
	}
	if w.Exclusive { // before the first object of the next folder, after which no search comes here
		if err := noteFolders(ctx, w.Store, f.others); err != nil {
			return fmt.Errorf("write to S3: %w", err)
		}
	}
	switch {
	case f.own != nil && (!w.Exclusive || f.own.folder == f.newest):
	case f.reason == nil:
		f.own = &end{folder: ClusterID(cluster)}
	default:
		f.own = &end{folder: nextFolder(f.newest)}
		if errors.Is(f.reason, errUnproven) && !w.isFinal {
			last := cmp.Or(f.latest.last, f.latest.reach()) // the events can have expired
			f.own.head = head{follows: last, complete: f.latest.complete}
		}
		w.Log.Error().Err(f.reason).Str("before", f.newest).Str("folder", f.own.folder).Msg("archive: starting a separate backup, because the cluster does not continue the last one")
	}
	return w.enter(ctx, cluster, f.own)
}

// enterDamaged lets a stopped server add a snapshot, and no events, to its folder whose end is damaged.
// The server may lag. A restore would prefer a new folder, and miss both the damage and the later revisions.
func (w *Writer) enterDamaged(ctx context.Context, cluster uint64, folder string) (entered bool, err error) {
	r, err := w.readState(ctx)
	if err != nil || !r.Final {
		return false, err
	}
	e, err := readEnd(ctx, w.Store, folder, fullDepth)
	if !errors.Is(err, ErrDamaged) {
		return false, err
	}
	switch _, err := e.belongsTo(ctx, w.Store, w.Etcd, cluster); {
	case errors.Is(err, errDiverged), errors.Is(err, errUnproven), e.isEndUnproven:
		return false, nil
	case err != nil:
		return false, err
	}
	if r.Revision > e.last {
		e.head = head{last: r.Revision, since: r.Revision + 1} // as after a gap
	}
	return true, w.enter(ctx, cluster, e)
}

// folderInterval is how often an exclusive writer looks for a later folder while the cluster changes.
const folderInterval = time.Minute

// checkFolder returns an error if another writer has begun a later folder: the one of the last leader
// may have found nothing left to compare. If two histories compete, the checks become rarer.
func (w *Writer) checkFolder(ctx context.Context) error {
	now := w.Clock.Now()
	if !w.Exclusive || w.head.last == w.listed.revision || now.Sub(w.listed.at) < folderInterval<<w.listed.moves {
		return nil
	}
	w.listed.at = now
	folders, err := w.Store.Folders(ctx)
	if err != nil {
		return nil //nolint:nilerr // the events matter more, and their requests report a store that fails
	}
	w.listed.revision = w.head.last
	if !slices.ContainsFunc(folders, func(f string) bool { return clusterOf(f) == clusterOf(w.folder) && f > w.folder }) {
		return nil
	}
	w.listed.moves = min(w.listed.moves+1, 10)
	return fmt.Errorf("%w: another writer has started a later backup than %s", errDiverged, w.folder)
}

// enter continues the archive in a folder.
func (w *Writer) enter(ctx context.Context, cluster uint64, e *end) error {
	newest, err := newestOf(ctx, w.Store, e.snapshots, w.Clock.Now())
	if err != nil {
		return err
	}
	w.Log.Info().Str("cluster", e.folder).Int64("revision", e.last).Msg("archive: continuing after this revision")
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.folder != e.folder {
		w.gapAfter, w.backlog = 0, backlog{}
		w.facts = Facts{Folder: e.folder}
		w.gaps = gapWatch{}
		w.lastDeletion = deletion{}
	}
	w.phase, w.cluster, w.folder, w.head, w.newest = proven, cluster, e.folder, e.head, newest
	w.caughtUpAt, w.ahead = time.Time{}, State{}
	w.volume = e.volume.after(newest.Revision)
	return nil
}

// publish updates the facts after the end of the archive has moved.
func (w *Writer) publish(complete time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.facts.Revision, w.facts.Since = w.head.last, w.head.since
	if complete.After(w.facts.Complete) {
		w.facts.Complete = complete
	}
}

// snapshotsOf lists the full snapshots, in the order of their revisions and times.
func snapshotsOf(ctx context.Context, store Store, folder string) ([]Snapshot, error) {
	listings, err := requestEach(store, []string{keptDir, hourlyDir}, func(dir string) ([]Object, error) {
		return store.List(ctx, dir+folder+"/", "", "")
	})
	if err != nil {
		return nil, err
	}
	var list []Snapshot
	for _, o := range slices.Concat(listings...) {
		if s, ok := parseSnapshot(o); ok {
			list = append(list, s)
		}
	}
	slices.SortFunc(list, func(a, b Snapshot) int { return cmp.Or(cmp.Compare(a.Revision, b.Revision), a.Time.Compare(b.Time)) })
	return list, nil
}

// headOf finds the end of the events.
func headOf(ctx context.Context, store Store, folder string, snapshots []Snapshot) (head, error) {
	h, sum, err := eventsBefore(ctx, store, folder, snapshots, math.MaxInt64)
	if err != nil || h == nil {
		return head{}, err
	}
	return head{last: h.Last, since: h.Since, sum: sum, tail: h.Tail, complete: h.complete()}, nil
}

// eventsBefore returns the last events that begin before a revision, or nil.
func eventsBefore(ctx context.Context, store Store, folder string, snapshots []Snapshot, revision int64) (*EventsHeader, string, error) {
	objects, err := objectsBefore(ctx, store, folder, snapshots, revision, 1)
	if err != nil || len(objects) == 0 {
		return nil, "", err
	}
	h := &EventsHeader{}
	sum, err := header(ctx, store, objects[len(objects)-1].Name, h)
	return h, sum, err
}
