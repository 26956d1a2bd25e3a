package archive

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"time"
)

// Changes calls each for all archived revisions since a moment, a large one in several parts. It
// also calls it without events: once for each gap, with its header, and once for each damaged
// object. It continues after damage, and returns the first at the end.
func Changes(ctx context.Context, store Store, cluster string, since time.Time, each func(Revision) error) error {
	return ChangesBetween(ctx, store, cluster, since, time.Time{}, each)
}

// ChangesBetween is [Changes] up to and including the second of until. The zero time sets no end.
func ChangesBetween(ctx context.Context, store Store, cluster string, since, until time.Time, each func(Revision) error) error {
	folder, snapshots, err := choose(ctx, store, Target{Cluster: cluster})
	if err != nil {
		return err
	}
	c := &changes{store: store, since: since, until: until, each: each}
	base, err := c.findStart(ctx, folder, snapshots)
	if err != nil {
		return err
	}
	return c.readFrom(ctx, folder, snapshots, base)
}

// ChangesAfter is [Changes] for the revisions after one, in a folder that needs no snapshot.
func ChangesAfter(ctx context.Context, store Store, folder string, revision int64, each func(Revision) error) error {
	snapshots, err := snapshotsOf(ctx, store, folder)
	if err != nil {
		return err
	}
	later := func(r Revision) error {
		if r.Revision <= revision && r.Damage == nil {
			return nil
		}
		return each(r)
	}
	return (&changes{store: store, each: later}).readFrom(ctx, folder, snapshots, revision)
}

// changes reads the intact events of a folder, and continues after damage.
type changes struct {
	store Store
	since time.Time
	until time.Time
	each  func(Revision) error

	last   int64 // the last revision of the previous object; 0 if unknown
	damage error // the first damage that was found
	body   bytes.Buffer
}

// clockStep is how much earlier than since the reading starts, because the times of two writers can overlap.
const clockStep = time.Minute

// findStart returns a revision up to which all changes are too early. Beyond a week, the snapshots
// alone would be up to a day off.
func (c *changes) findStart(ctx context.Context, folder string, snapshots []Snapshot) (int64, error) {
	if c.since.IsZero() {
		return 0, nil
	}
	b := border{late: math.MaxInt64}
	for _, s := range snapshots {
		if s.Time.Before(c.since) {
			b = border{early: s.Revision, late: math.MaxInt64}
		} else {
			b.late = min(b.late, s.Revision+1)
		}
	}
	b, err := b.narrow(ctx, c.store, folder, func(h *EventsHeader) bool {
		return h != nil && h.end().Add(clockStep).Before(c.since)
	})
	return b.early, err
}

// findEnd returns the name before which the listing can end; empty if there is none. It includes an
// object that is too late, because that shows whether revisions are missing before it.
func (c *changes) findEnd(ctx context.Context, folder string, snapshots []Snapshot, base int64) (string, error) {
	if c.until.IsZero() {
		return "", nil
	}
	b := border{early: base, late: math.MaxInt64}
	for _, s := range snapshots {
		if !s.Time.After(c.until) {
			b.early = max(b.early, s.Revision)
		}
	}
	b, err := b.narrow(ctx, c.store, folder, func(h *EventsHeader) bool { return h == nil || !c.isLate(h, h.First) })
	if err != nil || b.late == math.MaxInt64 {
		return "", err
	}
	return eventsName(folder, b.late+1), nil
}

// readFrom begins with the object that has the revision after base.
func (c *changes) readFrom(ctx context.Context, folder string, snapshots []Snapshot, base int64) error {
	earlier, err := objectsBefore(ctx, c.store, folder, snapshots, base+2, 1)
	if err != nil {
		return err
	}
	after := ""
	if len(earlier) > 0 {
		after = eventsName(folder, firstOf(earlier[len(earlier)-1].Name)-1)
	}
	end, err := c.findEnd(ctx, folder, snapshots, base)
	if err != nil {
		return err
	}
	objects, err := c.store.List(ctx, eventsDir+folder+"/", after, end)
	if err != nil {
		return err
	}
	err = openObjects(ctx, c.store, objects, func(r *request) error {
		err := c.read(ctx, r)
		if !isUnreadable(err) {
			return err
		}
		c.damage = cmp.Or(c.damage, err)
		return c.each(Revision{Revision: firstOf(r.name), Header: &EventsHeader{}, Damage: err})
	})
	if errors.Is(err, errReached) {
		return c.damage
	}
	return cmp.Or(err, c.damage)
}

// isLate reports whether a revision is known to have a later second than until.
func (c *changes) isLate(h *EventsHeader, revision int64) bool {
	r := Revision{Revision: revision, Header: h}
	return !c.until.IsZero() && r.Earliest().Unix() > c.until.Unix()
}

func (c *changes) read(ctx context.Context, r *request) error {
	if r.err != nil {
		c.last = 0
		return r.err
	}
	h := &r.header
	hole := &EventsHeader{First: c.last + 1, Last: h.First - 1, Gap: true, Times: h.Times}
	if c.last = h.Last; h.end().Before(c.since) {
		return nil
	}
	if hole.First > 1 && hole.First <= hole.Last { // S3 expires objects in no particular order
		if err := c.each(Revision{Revision: hole.Last, Header: hole}); err != nil {
			return err
		}
	}
	if h.Gap {
		return c.each(Revision{Revision: h.Last, Header: h})
	}
	if c.isLate(h, h.First) {
		return errReached
	}
	err := c.verifyFirst(ctx, r)
	if err == nil {
		_, err = r.read(h.First-1, h.Last, func(revision Revision) error {
			if c.isLate(h, revision.Revision) {
				return errReached
			}
			return c.each(revision)
		})
	}
	if err = cmp.Or(err, r.unchained); err != nil { // the damaged header may be the previous one
		return fmt.Errorf("%s: %w", r.name, err)
	}
	return nil
}

// heldBody is the size up to which an object waits in memory for the comparison of its checksum.
var heldBody int64 = 2 * largestEvents

// verifyFirst compares the checksum of an object before its events are decoded, so that damage
// never shows as a write. It downloads a large object twice.
func (c *changes) verifyFirst(ctx context.Context, r *request) error {
	sum, raw := sha256.New(), r.content.raw
	c.body.Reset()
	if _, err := c.body.ReadFrom(io.TeeReader(io.LimitReader(raw, heldBody), sum)); err != nil {
		return err
	}
	rest, err := io.Copy(sum, raw)
	if err != nil {
		return err
	}
	if hex.EncodeToString(sum.Sum(nil)) != r.header.Body {
		return errChecksum
	}
	again := io.NopCloser(&c.body)
	if rest > 0 {
		whole, _, err := open(ctx, c.store, r.name, &EventsHeader{}, nil)
		if err != nil {
			return err
		}
		again = whole.raw
	}
	raw.Close()
	r.content.raw = again
	return nil
}
