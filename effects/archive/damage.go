package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"
)

// DamageError is returned by [Rebuild] if the target cannot be restored because of damage.
type DamageError struct {
	Cause error
	Good  *Plan // the plan for the last restorable revision before the target; nil if there is none
}

// Error implements [error].
func (e *DamageError) Error() string {
	if e.Good == nil {
		return e.Cause.Error() + "; no earlier snapshot is intact"
	}
	return fmt.Sprintf("%v; the last good point is revision %d of %s UTC", e.Cause, e.Good.Revision, utc(e.Good.Time))
}

// Unwrap returns the cause.
func (e *DamageError) Unwrap() error { return e.Cause }

// LastGood returns the last good point of a [DamageError]; nil if there is none, and for other errors.
func LastGood(err error) *Plan {
	if damage := (*DamageError)(nil); errors.As(err, &damage) {
		return damage.Good
	}
	return nil
}

// isDamage reports whether another attempt would fail too. A listed object can have been deleted.
func isDamage(err error) bool { return errors.Is(err, ErrDamaged) || errors.Is(err, ErrNotFound) }

// isUnreadable is [isDamage] for a reader that can do without the object.
func isUnreadable(err error) bool { return isDamage(err) || errors.Is(err, errNewer) }

// Rebuild plans a target, and calls build with the plan. If an object is damaged, it calls build
// again with a plan that reaches the same revision without that object, or returns a [DamageError].
func Rebuild(ctx context.Context, store Store, target Target, build func(*Plan) error) (*Plan, error) {
	wanted := target
	p, cause := NewPlan(ctx, store, target)
	endsAtGap := false
	if cause == nil {
		target, endsAtGap = Target{Folder: p.Folder, Revision: p.Revision}, p.Gap
		cause = build(p)
	}
	if !isDamage(cause) {
		return p, cause
	}
	p, exact, err := planIntact(ctx, store, target)
	if err == nil && p != nil && wanted.wantsNewest() {
		p.elsewhere, err = lacksElsewhere(ctx, store, p.Folder, wanted.Cluster)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s; look for intact objects: %w", cause.Error(), err)
	case p == nil:
		return nil, &DamageError{Cause: cause}
	case !exact:
		p.stoppedBy = cause
		return nil, &DamageError{Cause: cause, Good: p}
	}
	p.Bypassed, p.Gap = cause.Error(), endsAtGap
	return p, build(p)
}

// planIntact returns the plan that comes closest to a target; nil if no snapshot is intact. Unlike
// [NewPlan], it reads every object that it relies on.
func planIntact(ctx context.Context, store Store, target Target) (p *Plan, exact bool, err error) {
	folder, snapshots, err := choose(ctx, store, target)
	if err != nil {
		return nil, false, err
	}
	newest := snapshots[len(snapshots)-1].Revision
	for _, s := range slices.Backward(snapshots) {
		if target.precedes(s) {
			continue
		}
		p = &Plan{Store: store, Folder: folder, Base: s, Revision: s.Revision, Time: s.Time}
		if err := p.Fetch(ctx, io.Discard); isDamage(err) {
			continue
		} else if err != nil {
			return nil, false, err
		}
		err := p.addIntactEvents(ctx, snapshots, cmp.Or(target.Revision, math.MaxInt64-1), target.Time)
		if err != nil && !isDamage(err) && !errors.Is(err, errReached) {
			return nil, false, err
		}
		p.Newest = max(newest, p.Revision)
		if target.Revision == 0 && target.Time.IsZero() {
			return p, err == nil && p.Revision >= newest, nil
		}
		return p, p.Revision == target.Revision, nil
	}
	return nil, false, nil
}

var errReached = errors.New("the plan has reached its target")

// addIntactEvents continues the plan up to a revision or a time, until an object fails.
func (p *Plan) addIntactEvents(ctx context.Context, snapshots []Snapshot, until int64, before time.Time) error {
	earlier, err := objectsBefore(ctx, p.Store, p.Folder, snapshots, p.Revision+2, 1)
	if err != nil {
		return err
	}
	later, err := p.Store.List(ctx, eventsDir+p.Folder+"/", eventsName(p.Folder, p.Revision+1), eventsName(p.Folder, until+1))
	if err != nil {
		return err
	}
	objects := slices.Concat(earlier[max(0, len(earlier)-1):], later)
	return readObjects(ctx, p.Store, objects, func(r *request) error {
		if _, err := r.read(p.Revision, r.header.Last, func(Revision) error { return nil }); err != nil {
			return err
		}
		p.Events = objects[:len(p.Events)+1]
		if p.end(&r.header, until+1, before); p.Revision < r.header.Last {
			return errReached
		}
		return nil
	})
}
