package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// compare makes the plan, and shows it.
func (r *reverter) compare(ctx context.Context, source *archive.Plan, old RevertKeys) (*revertChanges, error) {
	if err := r.replaceCompacted(ctx); err != nil {
		return nil, err
	}
	for _, missing := range source.Missing() {
		r.Output.Warn(missing)
	}
	r.result.Source = source.Revision
	r.Output.Compare(source, r.result.Revision)
	changes := &revertChanges{}
	read := func(each func(*mvccpb.KeyValue) bool) error { return r.readSelected(ctx, each) }
	err := archive.CompareKeys(old, read, func(d archive.Difference, index int) error {
		if why := r.whySkipped(&d); why != "" {
			r.result.Skipped++
			r.Output.Skip(d.Key, why)
			return nil
		}
		r.Output.Change(d)
		if r.Apply {
			changes.add(d, index)
		} else {
			r.result.count(d)
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, fmt.Errorf("read the keys at revision %d: %w", r.result.Revision, err)
	}
	for _, typo := range r.selection.unused() {
		r.Output.Warn(typo)
	}
	return changes, nil
}

// replaceCompacted moves on to the current revision if the observed one is gone. kube-apiserver
// compacts every five minutes, so a revert that builds for longer could never succeed. A revision
// that the request names is never replaced.
func (r *reverter) replaceCompacted(ctx context.Context) error {
	observed := r.result.Revision
	err := r.Cluster.RangePrefix(ctx, r.selection.ranges()[0], observed, func(*mvccpb.KeyValue) bool { return false })
	if err == nil {
		return nil
	}
	if !errors.Is(err, archive.ErrCompacted) || r.KeepAfter > 0 {
		return fmt.Errorf("read the keys at revision %d: %w", observed, err)
	}
	if r.result.Revision, err = r.currentRevision(ctx); err != nil {
		return err
	}
	r.Output.Warn(fmt.Sprintf("the cluster has compacted revision %d, at which this command started; the plan includes the writes up to revision %d",
		observed, r.result.Revision))
	return nil
}

// readSelected delivers the selected keys at the revision of the plan, in order.
func (r *reverter) readSelected(ctx context.Context, each func(*mvccpb.KeyValue) bool) error {
	more := true
	for _, prefix := range r.selection.ranges() {
		err := r.Cluster.RangePrefix(ctx, prefix, r.result.Revision, func(kv *mvccpb.KeyValue) bool {
			more = !r.selection.selects(string(kv.GetKey())) || each(kv)
			return more
		})
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// whySkipped returns why a key is not reverted; empty if it is. A key with a lease belongs to the
// client that renews it. But a permanent key that has gained one would be lost when that ends.
func (r *reverter) whySkipped(d *archive.Difference) string {
	switch {
	case r.belongsToDaemons(d.Key):
		return "it belongs to etcd-appliance; to revert it, name it with --prefix"
	case d.Then.GetLease() != 0:
		return "it had a lease"
	case d.Then == nil && d.Leased():
		return "it has a lease"
	case d.Then == nil && r.NoDelete:
		return "it was created later"
	case d.Now != nil && r.OnlyDeleted:
		return "it is not deleted"
	}
	return ""
}

// belongsToDaemons reports whether a key is theirs, and no prefix asks for it. An old lock would
// block them.
func (r *reverter) belongsToDaemons(key string) bool {
	return strings.HasPrefix(key, effects.KeyPrefix) && !slices.ContainsFunc(r.Prefixes, func(prefix string) bool {
		return strings.HasPrefix(prefix, effects.KeyPrefix) && strings.HasPrefix(key, prefix)
	})
}

func (r *RevertResult) count(d archive.Difference) {
	if d.Then == nil {
		r.Deleted++
	} else {
		r.Restored++
	}
}
