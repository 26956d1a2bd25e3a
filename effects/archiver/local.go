package archiver

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

var errNotKept = errors.New("the data of this instance cannot be used")

// kept returns the data that this instance has kept, unless the archive is the better source. Then
// it returns the revision that the archive must reach.
func (r *restorer) kept(ctx context.Context, cluster uint64, instance string) (data Database, least int64, err error) {
	data, err = r.ports.Data.Kept(cluster)
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %w", errNotKept, err)
	}
	var better *archive.Plan
	if r.ports.Archived {
		better, err = Supersedes(ctx, r.ports.Store, cluster, data)
	}
	if r.ports.Archived && better == nil && err == nil {
		if lacks := ForkWarning(ctx, r.ports.Store, cluster, data); lacks != "" {
			r.ports.Log.Error().Msg(lacks)
		}
	}
	if err != nil {
		data.Close()
		return nil, 0, err
	}
	if better != nil {
		if lacks := DropWarning(ctx, better, data); lacks != "" {
			r.ports.Log.Error().Msg(instance + " " + lacks)
		}
		data.Close()
		return nil, min(data.Revision(), better.Revision), nil
	}
	r.ports.Log.Info().Int64("revision", data.Revision()).Msg("restoring the cluster from the data of this instance")
	return data, data.Revision(), nil
}

// Supersedes returns the end of a cluster's archive if that has writes which a member's data lacks;
// else nil. Lost members may have archived what this one had not received yet. And the log of a former
// leader can end with entries that were never committed, where the archive has those that were.
func Supersedes(ctx context.Context, store archive.Store, cluster uint64, data Database) (*archive.Plan, error) {
	last, err := LastPlan(ctx, store, cluster)
	if err != nil || last == nil || last.Revision > data.Revision() {
		return last, err
	}
	log, hasLog := data.(interface {
		Diverges(context.Context, *archive.Plan) (bool, error)
	})
	if !hasLog {
		return nil, nil //nolint:nilnil // the data is the better source
	}
	if diverges, err := log.Diverges(ctx, last); err != nil || !diverges {
		return nil, err
	}
	return last, nil
}

// forkable is the data of a member, which may have another history than the archive.
type forkable interface {
	IsForked(context.Context, *archive.Plan) (bool, error)
}

// DropWarning is the counterpart of [ForkWarning] for data that a plan supersedes. The sentence lacks
// its subject, the instance.
func DropWarning(ctx context.Context, better *archive.Plan, data Database) string {
	member, isMember := data.(forkable)
	if !isMember {
		return ""
	}
	common, isForked := min(data.Revision(), better.Revision), false
	plan, err := archive.NewPlan(ctx, better.Store, archive.Target{Folder: better.Folder, Revision: common})
	if err == nil {
		isForked, err = member.IsForked(ctx, plan)
	}
	switch {
	case err != nil:
		return fmt.Sprintf("may have writes that the archive lacks, because revision %d cannot be compared: %v", common, err)
	case isForked:
		return fmt.Sprintf("has other writes than the archive at revision %d, which stay only in its kept/ directory: they were acknowledged only if a member was forced", common)
	}
	return ""
}

// ForkWarning returns a sentence if data that the archive does not supersede has another history than
// the archive; else nothing. A member that was forced reuses the revisions of the cluster it has left.
func ForkWarning(ctx context.Context, store archive.Store, cluster uint64, data Database) string {
	member, isMember := data.(forkable)
	if !isMember {
		return ""
	}
	last, err := LastPlan(ctx, store, cluster)
	isForked := false
	if err == nil && last != nil && last.Revision <= data.Revision() {
		isForked, err = member.IsForked(ctx, last)
	}
	switch {
	case err != nil:
		return "the archive cannot be compared with this data, and may have other writes: " + err.Error()
	case isForked:
		return fmt.Sprintf("the archive has writes up to revision %d that this data lacks, as after --force-new-cluster: to use those instead, run etcd-appliance restore --cluster", last.Revision)
	}
	return ""
}

// MissingOf returns what a database is known to lack, as sentences.
func MissingOf(data Database) []string {
	if partial, ok := data.(interface{ Missing() []string }); ok {
		return partial.Missing()
	}
	return nil
}

// LastArchived returns the last revision of a cluster that can be restored from an archive; 0 if
// there is none.
func LastArchived(ctx context.Context, store archive.Store, cluster uint64) (int64, error) {
	last, err := LastPlan(ctx, store, cluster)
	if last == nil {
		return 0, err
	}
	return last.Revision, nil
}

// LastPlan returns the plan of [LastArchived]; nil if there is none.
func LastPlan(ctx context.Context, store archive.Store, cluster uint64) (*archive.Plan, error) {
	plan, err := archive.Rebuild(ctx, store, archive.Target{Cluster: archive.ClusterID(cluster)}, func(*archive.Plan) error { return nil })
	switch {
	case err == nil:
		return plan, nil
	case archive.LastGood(err) != nil, errors.Is(err, archive.ErrEmpty), errors.Is(err, archive.ErrDamaged):
		return archive.LastGood(err), nil
	}
	return nil, fmt.Errorf("read the archive: %w", err)
}
