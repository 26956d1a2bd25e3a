package archive

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// InexactError is returned by [NewPlan] if the wanted time cannot be restored exactly. The cluster
// may have made a write before this time which the archive lacks, or has only with a later time.
type InexactError struct {
	Wanted time.Time
	Before time.Time // the last time before Wanted that can be restored exactly
	After  time.Time // the first such time after Wanted; zero if there is none yet

	folder string
	end    bool // Wanted is after the end of the archive, which may reach Wanted later
}

// Error implements [error].
func (e *InexactError) Error() string {
	text := "the archive does not show what the cluster had at " + utc(e.Wanted) + " UTC: it is exact up to " + utc(e.Before) + " UTC"
	if e.After.IsZero() {
		return text + ", where it ends"
	}
	return text + ", and again from " + utc(e.After) + " UTC on"
}

// remedy says which targets are possible.
func (e *InexactError) remedy() string {
	text := "use --at '" + utc(e.Before) + "'"
	if !e.After.IsZero() {
		text += " or --at '" + utc(e.After) + "'"
	}
	return text + "; restore and revert also take a --revision, which etcd-appliance history shows"
}

func utc(t time.Time) string { return t.UTC().Format(time.DateTime) }

// prove returns an [InexactError] unless the plan has all that was written before a moment.
func (p *Plan) prove(ctx context.Context, snapshots []Snapshot, at time.Time, complete bool) error {
	e := &InexactError{Wanted: at, Before: p.Base.Time, folder: p.Folder}
	for _, s := range snapshots {
		if !s.Time.After(at) {
			continue
		}
		if s.Revision == p.Revision { // nothing was written until then
			return nil
		}
		e.After = s.Time
		break
	}
	last := p.Revision + 2
	if p.Gap {
		last = p.Revision + 1 // nobody knows when the missing revisions were written
	}
	h, _, err := eventsBefore(ctx, p.Store, p.Folder, snapshots, last)
	if err != nil {
		return err
	}
	if p.lastEvent > p.Revision && (h == nil || h.Last <= p.Revision) { // the next object was deleted
		p.Gap = true
	}
	known := int64(0)
	switch {
	case p.Gap && h != nil && h.Last == p.Revision:
		known = h.complete()
	case p.Gap:
	case h != nil && h.Last > p.Revision: // it has the next revision
		next := h.markOf(p.Revision + 1)
		if next.After == 0 {
			return nil
		}
		if known = next.After; e.After.IsZero() || next.Time().Before(e.After) {
			e.After = next.Time()
		}
	case complete:
		return nil
	case h != nil:
		known, e.end = h.complete(), true
	}
	if end := endOf(known); end.After(e.Before) {
		e.Before = end
	}
	if !at.After(e.Before) {
		p.Gap = false // it comes later
		return nil
	}
	return e
}

// widen moves Before and After outwards until they can be restored: the revisions on both sides may
// have been received late too.
func (e *InexactError) widen(ctx context.Context, store Store) {
	var next *InexactError
	isInexact := func(moment time.Time) bool {
		_, err := newPlan(ctx, store, Target{Folder: e.folder, Time: moment}, false)
		return errors.As(err, &next)
	}
	for isInexact(e.Before) {
		e.Before = next.Before
	}
	for !e.After.IsZero() && isInexact(e.After) {
		e.After = next.After
	}
}

// A writer archives every few seconds.
const (
	longestWait = 30 * time.Second
	waitStep    = 500 * time.Millisecond
)

// awaitArchived returns when a folder has all that its cluster has now.
func awaitArchived(ctx context.Context, store Store, live Etcd, folder string) error {
	ctx, cancel := context.WithTimeout(ctx, longestWait)
	defer cancel()
	state, err := live.State(ctx)
	if err != nil {
		return fmt.Errorf("read the state of the cluster: %w", err)
	}
	own, err := FolderOf(ctx, store, live)
	if err != nil {
		return fmt.Errorf("find the archive of the running cluster: %w", err)
	}
	if own != folder {
		return fmt.Errorf("the running cluster is another one, in %s", own)
	}
	for ctx.Err() == nil {
		snapshots, err := snapshotsOf(ctx, store, folder)
		end := head{}
		if err == nil {
			end, err = headOf(ctx, store, folder, snapshots)
		}
		switch {
		case err != nil && ctx.Err() == nil:
			return fmt.Errorf("read the end of the archive: %w", err)
		case err == nil && end.last >= state.Revision:
			return nil
		}
		SystemClock{}.Sleep(ctx, waitStep)
	}
	return fmt.Errorf("revision %d of the cluster was not archived within %s", state.Revision, longestWait)
}
