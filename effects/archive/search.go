package archive

import (
	"context"
	"math"
	"slices"
	"sort"
)

// The archive has no index, and S3 lists only forwards, a page at a time. A day between two kept
// snapshots has 18 pages, and a month has 520. But a listing can begin at any revision.

// eventsPage lists the first objects whose events begin after a revision and before another.
func eventsPage(ctx context.Context, store Store, folder string, after, before int64) (page []Object, more bool, err error) {
	start := ""
	if after > 0 {
		start = eventsName(folder, after)
	}
	return store.Page(ctx, eventsDir+folder+"/", start, eventsName(folder, before))
}

// extent returns the last revision with which an object of a page begins, and its distance from the first.
func extent(page []Object) (last, width int64) {
	last = firstOf(page[len(page)-1].Name)
	return last, last - firstOf(page[0].Name)
}

// objectsBefore returns the last objects whose events begin before a revision: some if there are so
// many, and maybe more. It looks after the newest snapshots first.
func objectsBefore(ctx context.Context, store Store, folder string, snapshots []Snapshot, revision int64, some int) ([]Object, error) {
	sparse := revision // fewer than some begin after it
	for i, step := len(snapshots)-1, 1; ; i, step = i-step, 2*step {
		after := int64(0)
		if i >= 0 {
			if snapshots[i].Revision >= revision {
				step = 1
				continue
			}
			after = snapshots[i].Revision
		}
		objects, err := lastObjects(ctx, store, folder, after, sparse, revision, some)
		if err != nil || len(objects) >= some || i < 0 {
			return objects, err
		}
		sparse = after
	}
}

// lastObjects is [objectsBefore] for those after a revision. It skips the pages in the middle, by
// guessing from the width of a page where the last one begins.
func lastObjects(ctx context.Context, store Store, folder string, after, sparse, before int64, some int) ([]Object, error) {
	objects, more, err := eventsPage(ctx, store, folder, after, before)
	for back := int64(1); more && err == nil; {
		last, width := extent(objects)
		if sparse == math.MaxInt64 || sparse-last <= max(width, 1) {
			rest, err := store.List(ctx, eventsDir+folder+"/", objects[len(objects)-1].Name, eventsName(folder, before))
			return append(objects, rest...), err
		}
		back = min(max(back, width/2), (sparse-last)/2)
		page, isFull, err := eventsPage(ctx, store, folder, sparse-back, before)
		switch {
		case err != nil:
			return nil, err
		case isFull || len(page) >= some:
			objects, more, back = page, isFull, 1
		default:
			sparse -= back
			back *= 4
		}
	}
	return objects, err
}

// border is a range of revisions in which a search looks for the step from early to late objects.
// early is the first revision of an early object, and late is the first revision of a late object.
// An end keeps its initial value if the range has no such object.
type border struct{ early, late int64 }

// narrow bisects a border until no object lies within it. isEarly gets nil for an unreadable header.
func (b border) narrow(ctx context.Context, store Store, folder string, isEarly func(*EventsHeader) bool) (_ border, err error) {
	test := func(o Object) bool {
		if err != nil {
			return false
		}
		h := &EventsHeader{}
		if _, err = header(ctx, store, o.Name, h); isUnreadable(err) {
			h, err = nil, nil
		}
		if err == nil && isEarly(h) {
			b.early = firstOf(o.Name)
			return true
		}
		b.late = firstOf(o.Name)
		return false
	}
	before := b.late // no object begins between this and b.late
	for width := int64(math.MaxInt64); err == nil; {
		after := b.early
		if before != math.MaxInt64 && before-after > width {
			after += (before - after) / 2
		}
		page, more, failed := eventsPage(ctx, store, folder, after, before)
		page = slices.DeleteFunc(page, func(o Object) bool { return firstOf(o.Name) == 0 }) // not the archive's
		switch {
		case failed != nil:
			return b, failed
		case after > b.early && (len(page) == 0 || !test(page[0])):
			before = after + 1
		case more && len(page) > 0 && test(page[len(page)-1]):
			_, width = extent(page)
			width = max(width, 2)
		default:
			sort.Search(len(page), func(i int) bool { return !test(page[i]) })
			return b, err
		}
	}
	return b, err
}
