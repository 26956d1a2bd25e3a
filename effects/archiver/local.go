package archiver

import (
	"context"
	"errors"
	"fmt"
	"io"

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
	var choice Choice
	if r.ports.Archived {
		choice, err = Choose(ctx, r.ports.Store, cluster, instance, data)
	}
	if err == nil && choice.damage != nil {
		err = r.noteDamage(ctx, cluster, data.Revision(), choice.damage)
	}
	if err != nil {
		data.Close()
		return nil, 0, err
	}
	if choice.Lacks != "" {
		r.ports.Log.Error().Msg(choice.Lacks)
	}
	if choice.Archive != nil {
		data.Close()
		return nil, min(data.Revision(), choice.Archive.Revision), nil
	}
	r.ports.Log.Info().Int64("revision", data.Revision()).Msg("restoring the cluster from the data of this instance")
	return data, data.Revision(), nil
}

// Choice is the better of two sources: the data of a member, and the archive of its cluster.
type Choice struct {
	Archive *archive.Plan // nil if the data is better
	Lacks   string        // a sentence, if the other source has writes of another history
	damage  error         // that may hide later writes in the archive, if the data is better
}

// Choose prefers the archive if that has writes which the data of an instance lacks. Lost members may
// have archived what this one had not received yet. And the log of a former leader can end with entries
// that were never committed, where the archive has those that were.
func Choose(ctx context.Context, store archive.Store, cluster uint64, instance string, data Database) (Choice, error) {
	last, damage := rebuildLast(ctx, store, cluster, readNothing)
	last, err := usablePlan(last, damage)
	if !errors.Is(damage, archive.ErrDamaged) {
		damage = nil
	}
	if err != nil || last == nil {
		return Choice{damage: damage}, err
	}
	isBetter := last.Revision > data.Revision()
	if !isBetter {
		if isBetter, err = data.Diverges(ctx, last); err != nil {
			return Choice{}, err
		}
	}
	if isBetter {
		return Choice{Archive: last, Lacks: DropWarning(ctx, last, instance, data)}, nil
	}
	return Choice{Lacks: forkWarning(ctx, last, data), damage: damage}, nil
}

// DropWarning returns a sentence if the data of an instance has another history than the plan that
// replaces it; else nothing.
func DropWarning(ctx context.Context, better *archive.Plan, instance string, data Database) string {
	common, isForked := min(data.Revision(), better.Revision), false
	plan, err := archive.NewPlan(ctx, better.Store, archive.Target{Folder: better.Folder, Revision: common})
	if err == nil {
		isForked, err = data.IsForked(ctx, plan)
	}
	switch {
	case err != nil:
		return fmt.Sprintf("%s may have writes that the archive lacks, because revision %d cannot be compared: %v", instance, common, err)
	case isForked:
		return fmt.Sprintf("%s has other writes than the archive at revision %d, which stay only in its kept/ directory: they were acknowledged only if a member was forced", instance, common)
	}
	return ""
}

// forkWarning returns a sentence if data has another history than the archive that it replaces; else
// nothing. A member that was forced reuses the revisions of the cluster it has left.
func forkWarning(ctx context.Context, last *archive.Plan, data Database) string {
	switch isForked, err := data.IsForked(ctx, last); {
	case err != nil:
		return "the archive cannot be compared with this data, and may have other writes: " + err.Error()
	case isForked:
		return fmt.Sprintf("the archive has writes up to revision %d that this data lacks, as after --force-new-cluster: to use those instead, run etcd-appliance restore --cluster", last.Revision)
	}
	return ""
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
	return usablePlan(rebuildLast(ctx, store, cluster, readNothing))
}

// Reach is [LastArchived], and also returns what that revision is known to lack, as sentences.
func Reach(ctx context.Context, store archive.Store, cluster uint64) (revision int64, missing []string, err error) {
	last, cause := rebuildLast(ctx, store, cluster, readNothing)
	switch last, err = usablePlan(last, cause); {
	case last != nil:
		return last.Revision, last.Missing(), nil
	case errors.Is(cause, archive.ErrDamaged):
		missing = []string{"the archive cannot be restored, and may have had later changes: " + cause.Error()}
	}
	return 0, missing, err
}

// LastIntactPlan is [LastPlan], but reads every object of the plan: a header does not show damage after it.
func LastIntactPlan(ctx context.Context, store archive.Store, cluster uint64) (*archive.Plan, error) {
	return usablePlan(rebuildLast(ctx, store, cluster, func(p *archive.Plan) error {
		if err := p.Fetch(ctx, io.Discard); err != nil {
			return err
		}
		return archive.ReadEvents(ctx, store, p.Events, p.Base.Revision, p.Revision, func(archive.Revision) error { return nil })
	}))
}

func readNothing(*archive.Plan) error { return nil }

func rebuildLast(ctx context.Context, store archive.Store, cluster uint64, read func(*archive.Plan) error) (*archive.Plan, error) {
	return archive.Rebuild(ctx, store, archive.Target{Cluster: archive.ClusterID(cluster)}, read)
}

// usablePlan returns the last good point of a damaged archive, and nil if nothing can be restored.
func usablePlan(plan *archive.Plan, err error) (*archive.Plan, error) {
	switch {
	case err == nil:
		return plan, nil
	case archive.LastGood(err) != nil, hasNoSnapshot(err), errors.Is(err, archive.ErrDamaged):
		return archive.LastGood(err), nil
	}
	return nil, fmt.Errorf("read the archive: %w", err)
}
