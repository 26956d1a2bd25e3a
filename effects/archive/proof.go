package archive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"math"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// The ID of a cluster is no identity: it is a hash of the first peer URLs and of the token
// (server/etcdserver/api/membership/cluster.go genID). Servers that were restored without a new
// token share it, and those that were made from one template. So before a writer continues a
// folder, it compares what the folder says about its last revisions with the cluster.

var (
	// errDiverged means that the cluster was restored, or forced to be new, or is a different one with
	// the same ID.
	errDiverged = errors.New("the cluster's history differs from the archive's")
	// errUnproven means that the cluster has compacted all that could be compared.
	errUnproven = errors.New("the cluster has nothing left to compare the archive with")
)

// How much is compared at most. It is enough for a decision, and the next leader's writer begins
// about a second later. A watch that is further behind slows the writes of the cluster down.
const (
	comparedObjects   = 32
	comparedBytes     = 16 << 20 // of these objects, compressed
	comparedRevisions = 10_000
	comparedKeys      = 100
	comparedDatabase  = 64 << 20 // a larger one is read only if there is nothing else to compare
)

// The depths of a search, in revisions. A writer also needs to know how much of a folder that differs is
// the cluster's. A command only needs its own folder, and an operator is waiting.
const (
	fullDepth = math.MaxInt32
	// watchBatch is what etcd sends to a watch that is behind, every 100 ms (mvcc/watcher_group.go watchBatchMaxRevs).
	watchBatch = 1000
)

// recentHistory summarizes the last revisions of a folder, for a comparison with the cluster.
type recentHistory struct {
	revisions []revisionDigest
	keys      []*mvccpb.KeyValue // the keys that were changed last, each as a [digest]
	sum       hash.Hash          // the running checksum over the parts of the last revision
}

// revisionDigest identifies the events of a revision.
type revisionDigest struct {
	revision int64
	sum      string // the checksum of the events
	deletes  bool   // the revision deletes a key
	memory   int64  // the approximate memory that a server needs to deliver the events
}

// read adds an object, and returns the end of the archive after it.
func (t *recentHistory) read(ctx context.Context, r *request) (head, error) {
	if r.err != nil {
		if errors.Is(r.err, ErrDamaged) {
			*t = recentHistory{}
		}
		return head{}, r.err
	}
	h := &r.header
	end := head{first: h.First, last: h.Last, since: h.Since, sum: r.sum, tail: h.Tail, complete: h.complete()}
	if h.Gap {
		*t = recentHistoryOf(h)
		return end, nil
	}
	_, err := r.read(h.First-1, h.Last, func(part Revision) error {
		for _, e := range part.Events {
			end.size += int64(proto.Size(e))
		}
		return t.add(part)
	})
	if err == nil || errors.Is(err, errInterrupted) || ctx.Err() != nil {
		return end, err
	}
	*t = recentHistoryOf(h) // its events are damaged, which is reported elsewhere
	return end, nil
}

// recentHistoryOf returns what a header alone says about the last revision.
func recentHistoryOf(h *EventsHeader) (t recentHistory) {
	if h.Tail != "" {
		t.revisions = []revisionDigest{{revision: h.Last, sum: h.Tail}}
	}
	return t
}

func (t *recentHistory) add(r Revision) error {
	if r.offset == 0 {
		t.revisions, t.sum = append(t.revisions, revisionDigest{revision: r.Revision}), sha256.New()
	}
	err := t.revisions[len(t.revisions)-1].add(t.sum, r.Events)
	if len(t.revisions) == 2*comparedRevisions {
		t.revisions = slices.Clone(t.revisions[comparedRevisions:])
	}
	for _, e := range r.Events[max(0, len(r.Events)-comparedKeys):] { // one revision can delete millions of keys
		t.keys = append(t.keys, digest(e.GetKv()))
	}
	t.keys = slices.Clone(t.keys[max(0, len(t.keys)-comparedKeys):])
	return err
}

// agrees returns [errDiverged] if a revision differs that both histories have.
func (t *recentHistory) agrees(other *recentHistory) error {
	sums := map[int64]string{}
	for _, one := range t.revisions {
		sums[one.revision] = one.sum
	}
	for _, one := range other.revisions {
		if sum := sums[one.revision]; sum != "" && sum != one.sum {
			return fmt.Errorf("%w: revision %d differs", errDiverged, one.revision)
		}
	}
	return nil
}

// takeDigest is [takeRevision] for the digest of that revision.
func takeDigest(
	ctx context.Context, watch Watch, list []*mvccpb.Event,
) (first revisionDigest, rest []*mvccpb.Event, err error) {
	first.revision = list[0].GetKv().GetModRevision()
	sum := sha256.New()
	rest, err = takeRevision(ctx, watch, list, func(part []*mvccpb.Event) error { return first.add(sum, part) })
	return first, rest, err
}

// add adds events to a digest, and to its checksum.
func (t *revisionDigest) add(sum hash.Hash, events []*mvccpb.Event) error {
	records, err := encode(events)
	sum.Write(records)
	t.sum = hex.EncodeToString(sum.Sum(nil))
	t.memory += int64(len(records) + eventMemory*len(events))
	t.deletes = t.deletes || slices.ContainsFunc(events, func(e *mvccpb.Event) bool { return e.GetType() == mvccpb.Event_DELETE })
	return err
}

// digest replaces a value by its checksum, because it may be large. A deleted key has no version.
func digest(kv *mvccpb.KeyValue) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{
		Key: kv.GetKey(), Value: []byte(checksum(kv.GetValue())),
		CreateRevision: kv.GetCreateRevision(), ModRevision: kv.GetModRevision(), Version: kv.GetVersion(), Lease: kv.GetLease(),
	}
}

// sameEvents returns how many archived changes match the cluster, whose current revision is until.
// It skips compacted revisions.
func (t *recentHistory) sameEvents(ctx context.Context, etcd Etcd, until int64) (same int, err error) {
	list := slices.DeleteFunc(slices.Clone(t.revisions), func(one revisionDigest) bool { return one.revision > until })
	cheap := cheapToWatch(list, until)
	if len(cheap) < len(list) {
		if same, err = t.sameVersions(ctx, etcd, until); err != nil {
			return same, err
		}
		list = cheap
	}
	for len(list) > 0 {
		switch watched, err := watchAgain(ctx, etcd, list); {
		case errors.Is(err, ErrCompacted):
			list = list[(len(list)+1)/2:]
		case !errors.Is(err, ErrTooLarge):
			return same + watched, err
		default: // a later watch would make etcd load as much again
			return t.sameVersions(ctx, etcd, until)
		}
	}
	return same, nil
}

// watchAgain compares revisions with those that a watch delivers.
func watchAgain(ctx context.Context, etcd Etcd, list []revisionDigest) (same int, err error) {
	watch, err := etcd.Watch(ctx, list[0].revision)
	if err != nil {
		return 0, fmt.Errorf("watch the cluster: %w", err)
	}
	defer watch.Close()
	var differs error
	for first := true; len(list) > 0; {
		events, err := watch.Next(ctx, toCompare)
		hasEnded := errors.Is(err, io.EOF) // the database of a stopped server has no more
		switch {
		case (hasEnded || err == nil && len(events) == 0) && first && list[0].deletes: // see below
			first, list = false, list[1:]
		case hasEnded:
			return same, fmt.Errorf("%w: revision %d is missing", errDiverged, list[0].revision)
		case err != nil:
			return same, err
		case len(events) == 0:
			return same, errStalled
		}
		for len(events) > 0 && len(list) > 0 {
			var got revisionDigest
			if got, events, err = takeDigest(ctx, watch, events); err != nil {
				return same, err
			}
			for ; len(list) > 0 && list[0].revision <= got.revision; list = list[1:] {
				switch want := list[0]; {
				case got.revision == want.revision && got.sum == want.sum:
					same++
				case first && want.deletes: // before 3.5.18, the deletions of a compacted revision are gone, and the watch may still begin there
				case differs == nil:
					differs = fmt.Errorf("%w: revision %d differs", errDiverged, want.revision)
				}
				first = false
			}
		}
	}
	return same, differs
}

// lastChanges returns the keys that were changed last up to a revision, and their last change.
func (t *recentHistory) lastChanges(until int64) (names []string, last map[string]*mvccpb.KeyValue) {
	last = map[string]*mvccpb.KeyValue{}
	for _, kv := range t.keys {
		if kv.GetModRevision() > until {
			break
		}
		if last[string(kv.GetKey())] == nil {
			names = append(names, string(kv.GetKey()))
		}
		last[string(kv.GetKey())] = kv
	}
	return names, last
}

// sameKeys compares the keys that were changed last before a revision. It returns up to which revision
// the unchanged ones show a common history, or 0.
func (t *recentHistory) sameKeys(ctx context.Context, etcd Etcd, until int64) (same int64, err error) {
	names, last := t.lastChanges(until)
	if len(names) == 0 {
		return 0, nil
	}
	list, err := etcd.Newest(ctx, names)
	if err != nil {
		return 0, fmt.Errorf("read the last keys: %w", err)
	}
	for _, kv := range list {
		switch {
		case kv.GetModRevision() > until:
		case proto.Equal(digest(kv), last[string(kv.GetKey())]):
			same = max(same, kv.GetModRevision())
			delete(last, string(kv.GetKey()))
		default:
			err = fmt.Errorf("%w: the key %q differs", errDiverged, kv.GetKey())
		}
	}
	for _, kv := range last { // in any order: each gives the same result
		if kv.GetModRevision() == same { // two histories can agree in a part of a transaction
			return same - 1, err
		}
	}
	return same, err
}

// end describes the end of a folder, from which a writer continues.
type end struct {
	folder string
	head
	recentHistory
	snapshots []Snapshot
	volume    volume
	// isEndUnproven is set if the cluster matches only older keys or an older snapshot of the
	// folder. Nothing is left to show whether the cluster has the folder's last revision.
	isEndUnproven bool
}

// reach returns the last revision of the folder. Snapshots go on while requests for events fail.
func (e *end) reach() int64 {
	if len(e.snapshots) == 0 {
		return e.last
	}
	return max(e.last, e.snapshots[len(e.snapshots)-1].Revision)
}

// isAheadOf reports whether a server has stopped before the end of the folder. It needs no proof of its
// history: a restore would take a new folder, and lack what the other members have archived.
func (e *end) isAheadOf(state State) bool { return state.Final && state.Revision < e.reach() }

// readEnd returns [ErrDamaged] if the end is unknown, together with the last end that can be read.
func readEnd(ctx context.Context, store Store, folder string, depth int) (*end, error) {
	e := &end{folder: folder}
	var err error
	if e.snapshots, err = snapshotsOf(ctx, store, folder); err != nil {
		return e, fmt.Errorf("list the archive: %w", err)
	}
	objects, err := objectsBefore(ctx, store, folder, e.snapshots, math.MaxInt64, comparedObjects)
	if err != nil {
		return e, fmt.Errorf("list the archive: %w", err)
	}
	intact := *e
	var read volume
	var damage error // of the last object, which has the end
	err = openObjects(ctx, store, lastToCompare(objects, depth), func(r *request) error {
		if e.head, damage = e.read(ctx, r); damage == nil {
			intact = *e
		} else if !errors.Is(damage, ErrDamaged) {
			return damage
		}
		read = append(read, stretch{e.last, e.size})
		return nil
	})
	if err != nil {
		return e, fmt.Errorf("read the end of the archive: %w", err)
	}
	intact.revisions = intact.revisions[max(0, len(intact.revisions)-depth):]
	intact.volume = estimateVolume(objects, read)
	return &intact, damage
}

// lastToCompare returns the objects that a search of some depth reads.
func lastToCompare(objects []Object, depth int) []Object {
	size := int64(0)
	for i, o := range slices.Backward(objects) {
		size += o.Size
		revisions := firstOf(objects[len(objects)-1].Name) - firstOf(o.Name)
		if len(objects)-i == comparedObjects || size >= comparedBytes || revisions >= int64(depth) {
			return objects[i:]
		}
	}
	return objects
}

// sameHash compares the keys of the newest full snapshot with the cluster. It returns its revision if
// they are the same, or 0: they may have been compacted.
func (e *end) sameHash(ctx context.Context, store Store, etcd Etcd, until, largest int64) (same int64, err error) {
	for _, s := range slices.Backward(e.snapshots) {
		if s.Revision > until {
			continue
		}
		var h SnapshotHeader
		_, err := header(ctx, store, s.Name, &h)
		if errors.Is(err, ErrDamaged) {
			continue
		}
		want := h.Present
		if want == nil {
			want = h.Hash // of an earlier writer
		}
		if err != nil || want == nil || h.Size > largest {
			return 0, err
		}
		got, err := etcd.HashKV(ctx, want.Revision, want.Compact)
		switch {
		case errors.Is(err, ErrCompacted):
			return 0, nil
		case err != nil:
			return 0, fmt.Errorf("read the hash of revision %d: %w", want.Revision, err)
		case got.Hash != want.Hash:
			return 0, fmt.Errorf("%w: the keys of revision %d differ", errDiverged, want.Revision)
		}
		return s.Revision, nil
	}
	return 0, nil
}

// belongsTo returns nil if the cluster has the history of the folder. Otherwise near says that it
// has a part of what was compared.
func (e *end) belongsTo(ctx context.Context, store Store, etcd Etcd, cluster uint64) (near bool, err error) {
	state, err := etcd.State(ctx) // after the archive was read, which other writers may continue
	switch {
	case err != nil:
		return false, fmt.Errorf("read the state of the cluster: %w", err)
	case state.Cluster != cluster:
		return false, errors.New("the cluster was replaced just now")
	case state.Revision < e.last && !state.Final:
		return false, fmt.Errorf("%w: it is at revision %d, and the archive ends at %d", errDiverged, state.Revision, e.last)
	}
	until := min(state.Revision, max(e.last, 1))
	events, err := e.sameEvents(ctx, etcd, state.Revision)
	if err != nil {
		return events > 0, err
	}
	largest := int64(comparedDatabase)
	if events == 0 {
		largest = math.MaxInt64
	}
	if same, err := e.sameHash(ctx, store, etcd, state.Revision, largest); err != nil || same > 0 || events > 0 {
		e.isEndUnproven = events == 0 && same < until && !e.isAheadOf(state)
		return events > 0, err
	}
	switch shared, err := e.sameKeys(ctx, etcd, until); {
	case err != nil || shared > 0:
		e.isEndUnproven = shared < until && !e.isAheadOf(state)
		return shared > 0, err
	case len(e.snapshots) == 0: // another writer has just begun it, and nothing can be restored from it
		return true, nil
	case e.reach() <= 1: // there was nothing to archive yet
		return true, nil
	case state.Final && state.Revision <= e.last, e.isAheadOf(state): // the folder reaches at least as far
		return true, nil
	}
	return false, errUnproven
}

// skippedFolder names a folder that the cluster does not continue, and the reason.
type skippedFolder struct {
	folder string
	why    error
}

// folderSearch is the result of the search for a cluster's folder.
type folderSearch struct {
	own *end // the folder with the cluster's history; nil if there is none
	// near is the newest folder with only a part of the cluster's history, for use if own is nil.
	// This folder may be damaged.
	near    *end
	folders []string        // all folders of the archive
	newest  string          // the newest folder with the cluster's ID
	reason  error           // why the cluster does not continue the newest folder
	latest  *end            // the newest folder's end
	others  []skippedFolder // the folders that have, or may have, another history
}

func find(ctx context.Context, store Store, etcd Etcd, cluster uint64, depth int) (f folderSearch, err error) {
	folders, err := store.Folders(ctx)
	if err != nil {
		return f, fmt.Errorf("list the archive: %w", err)
	}
	f.folders = folders
	for _, folder := range slices.Backward(folders) {
		if clusterOf(folder) != ClusterID(cluster) {
			continue
		}
		f.newest = max(f.newest, folder)
		e, err := readEnd(ctx, store, folder, depth)
		f.latest = cmp.Or(f.latest, e)
		near := false
		if err == nil {
			near, err = e.belongsTo(ctx, store, etcd, cluster)
		}
		switch {
		case err == nil:
			f.own = e
			return f, nil
		case !errors.Is(err, errDiverged) && !errors.Is(err, errUnproven) && !errors.Is(err, ErrDamaged):
			return f, err
		}
		if f.reason == nil {
			f.reason = err
		}
		f.others = append(f.others, skippedFolder{folder, err}) // damage at its end can hide that it is another history
		if near && f.near == nil {
			f.near = e
		}
	}
	return f, nil
}

// none says why no folder has the history of the cluster.
func (f *folderSearch) none(cluster uint64) error {
	if f.reason != nil {
		return fmt.Errorf("%w of this cluster in %s: %w", ErrEmpty, f.newest, f.reason)
	}
	return fmt.Errorf("%w of cluster %s", ErrEmpty, ClusterID(cluster))
}

// FolderOf returns the folder that has the history of a cluster, for [Target]. Others can have the
// same cluster ID.
func FolderOf(ctx context.Context, store Store, etcd Etcd) (string, error) {
	state, err := etcd.State(ctx)
	if err != nil {
		return "", fmt.Errorf("read the state of the cluster: %w", err)
	}
	f, err := find(ctx, store, etcd, state.Cluster, watchBatch)
	if err == nil && f.own == nil {
		err = f.none(state.Cluster)
	}
	if err != nil {
		return "", err
	}
	return f.own.folder, nil
}

// toVerify returns the end of the folder that should have the history of a cluster. If that is
// damaged, it has only a part of it.
func toVerify(ctx context.Context, store Store, etcd Etcd, cluster uint64) (*end, error) {
	f, err := find(ctx, store, etcd, cluster, fullDepth)
	if f.own == nil {
		f.own = f.near
	}
	if err == nil && f.own == nil {
		err = f.none(cluster)
	}
	return f.own, err
}
