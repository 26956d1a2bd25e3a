package operation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// RevertRequest says which keys go back to which moment, and up to which end their changes are
// undone. Without an end, no value is overwritten that is newer than the second of that moment.
type RevertRequest struct {
	// Target is the moment. Without a cluster, it is in the archive of the running one. With Live,
	// the wait for the archive takes real time.
	Target archive.Target
	// A key is selected if it has one of the prefixes and matches one of the patterns. An empty list
	// permits every key. In a pattern, * stands for any text, and \* for an asterisk.
	Prefixes, Patterns []string
	// At and UntilText are the times as they were typed, so that "90m" is the same request later.
	At, UntilText string
	// Until is an end: the last second whose changes are undone.
	Until time.Time
	// UntilNow is an end: the revision at which the command starts.
	UntilNow bool
	// KeepAfter is an end: the last revision that is undone. The earliest of several ends applies.
	// With 0, a recent revert with the same request is resumed.
	KeepAfter int64
	Again     bool // makes a new plan then, with a new end

	NoDelete    bool // keys that were created since the moment stay
	OnlyDeleted bool // all keys that exist stay as they are
	Apply       bool // otherwise the plan is only shown
}

// RevertPorts are what [Revert] works with.
type RevertPorts struct {
	Cluster RevertCluster
	Store   archive.Store
	// Temp returns a file for the old keys that the cluster still has.
	Temp func() (archive.File, error)
	// OldKeys builds a plan, and calls use with the selected keys of the result.
	OldKeys func(ctx context.Context, p *archive.Plan, selected func(key string) bool, use func(RevertKeys) error) error
	// Changes is [archive.ChangesAfter] for the store.
	Changes func(ctx context.Context, folder string, after int64, each func(archive.Revision) error) error
	// Parallel calls f for 0 to n-1, and returns when all calls have returned.
	Parallel func(n int, f func(i int))
	Output   RevertOutput
}

// RevertCluster is the running cluster.
type RevertCluster interface {
	archive.Etcd
	// RangePrefix delivers the keys with a prefix as they were at a revision, in order, until each
	// returns false. It returns [archive.ErrCompacted] if that revision is gone.
	RangePrefix(ctx context.Context, prefix string, revision int64, each func(*mvccpb.KeyValue) bool) error
	// Revert puts each Then with its lease, or deletes the key if that is nil, in one transaction.
	// It returns false, and changes nothing, unless each key has the mod revision of its Now, or
	// is absent if that is nil. An error may be an [archive.ErrTransactionRefused].
	Revert(ctx context.Context, list []archive.Difference) (done bool, err error)
}

// RevertKeys are the keys of the moment to go back to.
type RevertKeys interface {
	archive.SortedKeys
	// Inherited returns nil if the cluster is shown to continue the history of these keys.
	Inherited(ctx context.Context, cluster archive.Etcd) error
}

// RevertOutput is told the plan key by key, because the values can be larger than memory. It is
// never called concurrently.
type RevertOutput interface {
	Warn(text string)
	// Compare announces the old keys, and the last revision that is undone.
	Compare(source *archive.Plan, revision int64)
	// Change announces a write. All are announced before the first is made.
	Change(d archive.Difference)
	// Skip names a key that differs, and is no part of the plan.
	Skip(key, why string)
	// Fail names a key that should be reverted, and keeps its value.
	Fail(key string, why error)
}

// RevertResult says how far a revert has come, also after an error.
type RevertResult struct {
	Source   int64 // the revision of the old keys
	Revision int64 // the last one that is undone. Later writes are kept
	Resumed  bool  // the plan comes from an earlier run of the same request
	Applied  bool  // the plan is complete, and keys may have been written

	Restored, Deleted int // as etcd has acknowledged; without Applied, as planned
	Skipped, Failed   int // as named to the output
	Already           int // keys of the plan that another run has reverted

	// Later counts the values that keep a request without an end from being applied.
	Later      int
	FirstLater string // the key of the first
}

var (
	// ErrRevertForeign is returned by [Revert] for old keys that the cluster may never have had.
	ErrRevertForeign = errors.New("the archive may belong to another cluster")
	// ErrRevertIncomplete is returned by [Revert] if it has written all keys but the failed ones.
	ErrRevertIncomplete = errors.New("some keys were not reverted")
	// ErrRevertNeedsEnd is returned by [Revert] instead of applying a plan with [RevertResult.Later].
	ErrRevertNeedsEnd = errors.New("later values would be lost")
	// ErrRevertBackwards is returned by [Revert] for an end before the target.
	ErrRevertBackwards = errors.New("the end is before the start")
	// ErrRevertEndUnknown is returned by [Revert] if the archive has no revision for Until.
	ErrRevertEndUnknown = errors.New("find the revision of --until")
	// ErrRevertWindowLost is returned by [Revert] if nothing shows which keys were changed up to the end.
	ErrRevertWindowLost = errors.New("the cluster no longer has them, and the archive is incomplete")
)

// Revert gives keys of a running cluster the values that they had at a moment.
//
// It compares them with one revision of the cluster, and writes a key only if that is still as it
// was at this revision. All is read before the first write, so no compaction stops it halfway.
// etcd cannot tell an absent key from one that was created and deleted again (etcdserver/txn/txn.go
// applyCompare), so such a key comes back unless the archive shows that already.
func Revert(ctx context.Context, ports RevertPorts, request RevertRequest) (RevertResult, error) {
	r := &reverter{RevertPorts: ports, RevertRequest: request, selection: newRevertSelection(request.Prefixes, request.Patterns)}
	err := r.run(ctx)
	return r.result, err
}

// reverter is one run of [Revert].
type reverter struct {
	RevertPorts
	RevertRequest
	selection *revertSelection
	clusterID uint64
	folder    string // of the running cluster in the archive; empty if it has none
	compared  int64  // the revision of the cluster that guards the writes
	result    RevertResult
}

func (r *reverter) run(ctx context.Context) error {
	if err := r.observe(ctx); err != nil {
		return err
	}
	err := r.revert(ctx)
	if errors.Is(err, archive.ErrEarlier) && r.Target.Folder != "" && !r.Target.Time.IsZero() {
		r.Target.Folder = "" // the time is before a restore or a deletion, and selects the cluster of that moment
		return r.revert(ctx)
	}
	return err
}

func (r *reverter) revert(ctx context.Context) error {
	_, err := archive.Rebuild(ctx, r.Store, r.Target, func(source *archive.Plan) error {
		if err := r.findEnd(ctx, source); err != nil {
			return err
		}
		return r.withOldKeys(ctx, source, func(old archive.SortedKeys) error {
			changes, err := r.compare(ctx, source, old)
			if err != nil || !r.Apply {
				return err
			}
			if r.result.Later > 0 {
				return ErrRevertNeedsEnd
			}
			return r.apply(ctx, changes, old)
		})
	})
	return err
}

// observe fixes the cluster and its revision before the old keys are built, which can take minutes.
func (r *reverter) observe(ctx context.Context) error {
	state, err := r.Cluster.State(ctx)
	if err != nil {
		return fmt.Errorf("read the state of the cluster: %w", err)
	}
	if r.KeepAfter > state.Revision {
		return fmt.Errorf("the cluster has not reached revision %d: it is at %d", r.KeepAfter, state.Revision)
	}
	r.clusterID = state.Cluster
	r.compared = state.Revision
	r.resume(ctx)
	r.folder, err = archive.FolderOf(ctx, r.Store, r.Cluster)
	if r.Target.Cluster != "" {
		return nil // a folder that is not known to be its own is checked by its keys
	}
	if err != nil {
		return fmt.Errorf("find the archive of this cluster: %w", err)
	}
	r.Target.Folder = r.folder
	return nil
}

// currentRevision fails if a restore has replaced the observed cluster at the same address.
func (r *reverter) currentRevision(ctx context.Context) (int64, error) {
	state, err := r.Cluster.State(ctx)
	if err != nil {
		return 0, fmt.Errorf("read the state of the cluster: %w", err)
	}
	if state.Cluster != r.clusterID {
		return 0, fmt.Errorf("cluster %s was replaced by %s", archive.ClusterID(r.clusterID), archive.ClusterID(state.Cluster))
	}
	return state.Revision, nil
}
