package operation

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// revertWindow has the keys that were changed between the old keys and the end of a revert, each with
// its mod revision at that end. It can have millions, so it holds hashes. A collision overwrites no
// later value, because that has a higher mod revision than any in here.
type revertWindow struct {
	seed maphash.Seed
	keys map[uint64]int64
}

// These stand for the mod revision of a key that is absent at the end.
const (
	windowDeleted      = 0  // as etcd compares it
	windowDeletedAgain = -1 // a client has created and deleted it since, which only the archive shows
)

func newRevertWindow() *revertWindow {
	return &revertWindow{seed: maphash.MakeSeed(), keys: map[uint64]int64{}}
}

func (w *revertWindow) set(key string, revision int64) {
	w.keys[maphash.String(w.seed, key)] = revision
}

func (w *revertWindow) get(key string) (revision int64, found bool) {
	revision, found = w.keys[maphash.String(w.seed, key)]
	return revision, found
}

func (w *revertWindow) hasDeletion() bool {
	for _, revision := range w.keys { // in any order: one is enough
		if revision == windowDeleted {
			return true
		}
	}
	return false
}

// judge reports whether a key was changed within the window, and whether it was changed again
// after it. A nil window reaches up to the compared revision.
func (w *revertWindow) judge(d *archive.Difference) (isWithin, isChangedAgain bool) {
	if w == nil {
		return true, false
	}
	revision, found := w.get(d.Key)
	return found, revision != d.Now.GetModRevision()
}

// endOfSecond returns the target that includes all changes with the time t in history's output.
func (r *reverter) endOfSecond(source *archive.Plan, t time.Time) archive.Target {
	return archive.Target{Folder: source.Folder, Time: t.Truncate(time.Second).Add(time.Second), Live: r.Target.Live}
}

// findEnd turns Until into KeepAfter.
func (r *reverter) findEnd(ctx context.Context, source *archive.Plan) error {
	if !r.Until.IsZero() && !r.result.Resumed {
		end, err := archive.NewPlan(ctx, r.Store, r.endOfSecond(source, r.Until))
		if err != nil {
			return fmt.Errorf("%w: %w", ErrRevertEndUnknown, err)
		}
		if r.KeepAfter == 0 || end.Revision < r.KeepAfter {
			r.KeepAfter = end.Revision
		}
		if source.Folder == r.folder { // the archive may have writes from after the command's start
			r.KeepAfter = min(r.KeepAfter, r.compared)
		}
	}
	if r.KeepAfter > 0 && r.KeepAfter < source.Revision && source.Folder == r.folder {
		return fmt.Errorf("%w: revision %d is before revision %d", ErrRevertBackwards, r.KeepAfter, source.Revision)
	}
	return nil
}

// lastOfFirstChange returns the last revision that a request without an end may overwrite: the one
// after the target revision, or the last of the target's second. In doubt, it is an earlier one.
func (r *reverter) lastOfFirstChange(ctx context.Context, source *archive.Plan) (int64, error) {
	switch {
	case source.Folder != r.folder: // this cluster may have reused the revisions of the other
		return 0, nil
	case r.Target.Time.IsZero():
		return source.Revision + 1, nil
	}
	end, err := archive.NewPlan(ctx, r.Store, r.endOfSecond(source, r.Target.Time))
	if _, isInexact := errors.AsType[*archive.InexactError](err); isInexact {
		return source.Revision, nil
	}
	if err != nil {
		// Not wrapped: damage would make archive.Rebuild start over, with half of the plan shown.
		return 0, fmt.Errorf("find the changes of that second: %s", err.Error())
	}
	return end.Revision, nil
}

// readWindow returns what was changed up to KeepAfter; nil if that is all. It prefers the cluster,
// which has no gaps and no delay, and whose cost does not grow with the length of the window.
func (r *reverter) readWindow(ctx context.Context, source *archive.Plan, old archive.SortedKeys) (w *revertWindow, err error) {
	// The end is then a revision of an earlier cluster, which means nothing to the running one.
	isForeign := source.Folder != r.folder && r.KeepAfter <= source.Newest && (r.Target.Revision > 0 || !r.Until.IsZero())
	if r.KeepAfter == 0 || r.KeepAfter == r.compared && !isForeign {
		return nil, nil
	}
	if !isForeign {
		w, err = r.windowFromCluster(ctx, old)
	}
	if isForeign || errors.Is(err, archive.ErrCompacted) {
		w, err = r.windowFromArchive(ctx, source)
	}
	if err != nil {
		return nil, fmt.Errorf("read the changes up to revision %d: %w", r.KeepAfter, err)
	}
	if !w.hasDeletion() {
		return w, nil
	}
	for _, folder := range slices.Compact([]string{source.Folder, r.folder}) {
		if err := r.markDeletedAgain(ctx, w, folder); err != nil {
			return nil, fmt.Errorf("read the changes after revision %d: %w", r.KeepAfter, err)
		}
	}
	return w, nil
}

func (r *reverter) windowFromCluster(ctx context.Context, old archive.SortedKeys) (*revertWindow, error) {
	w := newRevertWindow()
	read := func(each func(*mvccpb.KeyValue) bool) error { return r.readSelected(ctx, r.KeepAfter, each) }
	return w, archive.CompareKeys(old, read, func(d archive.Difference, _ int) error {
		w.set(d.Key, d.Now.GetModRevision())
		return ctx.Err()
	})
}

// errWindowRead stops the reading of the archive.
var errWindowRead = errors.New("the window is read")

func (r *reverter) windowFromArchive(ctx context.Context, source *archive.Plan) (*revertWindow, error) {
	w := newRevertWindow()
	last := source.Revision
	err := r.Changes(ctx, source.Folder, source.Revision, func(c archive.Revision) error {
		if c.Damage != nil && c.Revision <= last { // it may be before the window; if not, a revision is missing
			return nil //nolint:nilerr // see above
		}
		if len(c.Events) == 0 || c.Revision > min(last+1, r.KeepAfter) {
			return errWindowRead
		}
		last = c.Revision
		for _, e := range c.Events {
			key := string(e.GetKv().GetKey())
			switch {
			case !r.selection.selects(key):
			case e.GetType() == mvccpb.Event_PUT:
				w.set(key, c.Revision)
			default:
				w.set(key, windowDeleted)
			}
		}
		return nil
	})
	if err != nil && !errors.Is(err, errWindowRead) {
		return nil, errors.New(err.Error()) // no other plan for the old keys would help
	}
	if last < r.KeepAfter {
		return nil, fmt.Errorf("%w: it has no revision %d", ErrRevertWindowLost, last+1)
	}
	return w, nil
}

// markDeletedAgain finds later deletions, as far as a folder has them. One that it lacks costs no
// value: the key comes back.
func (r *reverter) markDeletedAgain(ctx context.Context, w *revertWindow, folder string) error {
	if folder == "" {
		return nil
	}
	var damage error // the first, which Changes also returns
	err := r.Changes(ctx, folder, r.KeepAfter, func(c archive.Revision) error {
		if damage == nil {
			damage = c.Damage
		}
		for _, e := range c.Events {
			if e.GetType() == mvccpb.Event_PUT {
				continue
			}
			key := string(e.GetKv().GetKey())
			if revision, found := w.get(key); found && revision == windowDeleted {
				w.set(key, windowDeletedAgain)
			}
		}
		return nil
	})
	if err != nil && errors.Is(err, damage) {
		r.Output.Warn(fmt.Sprintf("%v; a key that was deleted again there comes back", damage))
		return nil
	}
	return err
}
