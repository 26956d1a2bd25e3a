package operation

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// withOldKeys calls use with the selected keys of a plan's revision. It prefers the cluster, which
// reads only those keys, while the archive must build all.
func (r *reverter) withOldKeys(ctx context.Context, source *archive.Plan, use func(archive.SortedKeys) error) error {
	if source.Folder == r.folder {
		if isCompacted, err := r.withClusterKeys(ctx, source.Revision, use); !isCompacted {
			return err
		}
	}
	return r.OldKeys(ctx, source, r.selection.selects, func(old RevertKeys) error {
		if source.Folder != r.folder {
			if err := r.checkInherited(ctx, source.Folder, old); err != nil {
				return err
			}
		}
		return use(old)
	})
}

// withClusterKeys copies all keys before it calls use, so that no compaction can take them away.
func (r *reverter) withClusterKeys(ctx context.Context, revision int64, use func(archive.SortedKeys) error) (isCompacted bool, err error) {
	file, err := r.Temp()
	if err != nil {
		return false, fmt.Errorf("buffer the old keys on disk: %w", err)
	}
	defer file.Close()
	old, err := archive.SpoolKeys(file, func(each func(*mvccpb.KeyValue) bool) error { return r.readSelected(ctx, revision, each) })
	if err != nil {
		return errors.Is(err, archive.ErrCompacted), fmt.Errorf("read the keys at revision %d: %w", revision, err)
	}
	return false, use(old)
}

// checkInherited refuses old values from another folder, unless the cluster was restored from it.
func (r *reverter) checkInherited(ctx context.Context, folder string, old RevertKeys) error {
	r.Output.Warn("the old values come from cluster " + folder)
	foreign := old.Inherited(ctx, r.Cluster)
	if foreign == nil {
		return nil
	}
	if r.Apply {
		return fmt.Errorf("%w: %w", ErrRevertForeign, foreign)
	}
	r.Output.Warn(fmt.Sprintf("--yes would refuse this, because it may be the archive of another cluster: %v", foreign))
	return nil
}
