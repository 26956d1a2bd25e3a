package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// For a watch that is behind, etcd loads all later events into memory, and blocks writes meanwhile
// (mvcc/watchable_store.go syncWatchers). Beyond these limits, single keys are compared instead.
const (
	defaultMaxBehind = 20_000 // revisions
	watchedMemory    = 16 << 20
)

// cheapToWatch returns the suffix of list that is within these limits. now is the current revision.
func cheapToWatch(list []revisionDigest, now int64) []revisionDigest {
	memory := int64(0)
	for i, one := range slices.Backward(list) {
		if memory += one.memory; memory > watchedMemory || now-one.revision > defaultMaxBehind {
			return list[i+1:]
		}
	}
	return list
}

// sameVersions returns how many of the last changes of keys the cluster has too. It leaves out what
// the cluster has compacted.
func (t *recentHistory) sameVersions(ctx context.Context, etcd Etcd, until int64) (same int, err error) {
	var differs error
	names, last := t.lastChanges(until)
	for _, name := range names {
		switch has, err := hasChange(ctx, etcd, last[name]); {
		case has:
			same++
		case errors.Is(err, errDiverged):
			differs = err
		case err != nil && !errors.Is(err, ErrCompacted):
			return same, fmt.Errorf("read the last keys: %w", err)
		}
	}
	return same, differs
}

// hasChange reports whether a cluster is known to have a change, which is a [digest].
func hasChange(ctx context.Context, etcd Etcd, want *mvccpb.KeyValue) (bool, error) {
	name, revision := string(want.GetKey()), want.GetModRevision()
	got, err := etcd.KeyAt(ctx, name, revision)
	switch {
	case err != nil:
		return false, err
	case got == nil && want.GetVersion() == 0: // an unrelated cluster lacks the key too, but also before the deletion
		got, err = etcd.KeyAt(ctx, name, revision-1)
		return got != nil, err
	case got == nil || !proto.Equal(digest(got), want):
		return false, fmt.Errorf("%w: the key %q differs at revision %d", errDiverged, name, revision)
	}
	return true, nil
}
