package operation

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

var errRevertChangedAgain = errors.New("it was changed again later")

// compare makes the plan, and shows it.
func (r *reverter) compare(ctx context.Context, source *archive.Plan, old archive.SortedKeys) (*revertChanges, error) {
	if err := r.replaceCompacted(ctx); err != nil {
		return nil, err
	}
	window, err := r.readWindow(ctx, source, old)
	if err != nil {
		return nil, err
	}
	for _, missing := range source.Missing() {
		r.Output.Warn(missing)
	}
	r.result.Source = source.Revision
	r.result.Revision = cmp.Or(r.KeepAfter, r.compared)
	r.Output.Compare(source, r.result.Revision)
	changes := &revertChanges{}
	leases := archive.NewLiveLeases(r.Cluster)
	// Only a plan that overwrites a value needs this, and it can wait for the archive.
	lastOfFirstChange := sync.OnceValues(func() (int64, error) { return r.lastOfFirstChange(ctx, source) })
	read := func(each func(*mvccpb.KeyValue) bool) error { return r.readSelected(ctx, r.compared, each) }
	err = archive.CompareKeys(old, read, func(d archive.Difference, index int) error {
		isWithin, isChangedAgain := window.judge(&d)
		if !isWithin {
			return nil
		}
		why, err := r.whySkipped(ctx, leases, &d)
		if err != nil {
			return err
		}
		if why != "" {
			r.result.Skipped++
			r.Output.Skip(d.Key, why)
			return nil
		}
		if isChangedAgain {
			r.result.Failed++
			r.Output.Fail(d.Key, errRevertChangedAgain)
			return nil
		}
		if d.Now != nil && r.KeepAfter == 0 && !r.UntilNow {
			last, err := lastOfFirstChange()
			if err != nil {
				return err
			}
			if d.Now.GetModRevision() > last {
				r.result.Later++
				r.result.FirstLater = cmp.Or(r.result.FirstLater, d.Key)
			}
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
		return nil, fmt.Errorf("read the keys at revision %d: %w", r.compared, err)
	}
	for _, typo := range r.selection.unused() {
		r.Output.Warn(typo)
	}
	return changes, nil
}

// replaceCompacted moves on to the current revision if the observed one is gone. kube-apiserver
// compacts every five minutes, so a revert that builds for longer could never succeed. An end that
// the request names stays.
func (r *reverter) replaceCompacted(ctx context.Context) error {
	observed := r.compared
	err := r.Cluster.RangePrefix(ctx, r.selection.ranges()[0], observed, func(*mvccpb.KeyValue) bool { return false })
	if err == nil {
		return nil
	}
	if !errors.Is(err, archive.ErrCompacted) {
		return fmt.Errorf("read the keys at revision %d: %w", observed, err)
	}
	if r.compared, err = r.currentRevision(ctx); err != nil || r.KeepAfter > 0 {
		return err
	}
	r.Output.Warn(fmt.Sprintf("the cluster has compacted revision %d, at which this command started; the plan includes the writes up to revision %d",
		observed, r.compared))
	return nil
}

// readSelected delivers the selected keys at a revision, in order.
func (r *reverter) readSelected(ctx context.Context, revision int64, each func(*mvccpb.KeyValue) bool) error {
	more := true
	for _, prefix := range r.selection.ranges() {
		err := r.Cluster.RangePrefix(ctx, prefix, revision, func(kv *mvccpb.KeyValue) bool {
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
// client that renews it, and only comes back if it is deleted. But a permanent key that has gained a
// lease would be lost when that ends.
func (r *reverter) whySkipped(ctx context.Context, leases *archive.LiveLeases, d *archive.Difference) (string, error) {
	switch {
	case r.belongsToDaemons(d.Key):
		return "it belongs to etcd-appliance; to revert it, name it with --prefix", nil
	case d.Then.GetLease() != 0 && d.Now != nil:
		return "it had a lease", nil
	case isLock(d.Then):
		return "it was a lock or a candidate of an election, which its client may have released", nil
	}
	isPermitted, err := leases.Permit(ctx, d)
	switch {
	case !isPermitted:
		return whyLeased(d), err
	case d.Then == nil && r.NoDelete:
		return "it was created later", nil
	case d.Now != nil && r.OnlyDeleted:
		return "it is not deleted", nil
	}
	return "", nil
}

// isLock reports whether a key is named after its lease, like the keys of etcd's locks and elections
// (client/v3/concurrency). A released lock would come back with an owner that never releases it.
func isLock(kv *mvccpb.KeyValue) bool {
	return kv.GetLease() != 0 && bytes.HasSuffix(kv.GetKey(), fmt.Appendf(nil, "/%x", kv.GetLease()))
}

// whyLeased explains a key that [archive.LiveLeases] does not permit to write.
func whyLeased(d *archive.Difference) string {
	if d.Then == nil {
		return "it has a lease"
	}
	return "it had a lease that has ended"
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
