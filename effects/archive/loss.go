package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Loss is the notice that a cluster may have acknowledged writes which its successor lacks.
type Loss struct {
	// Cluster is the ID of the replaced cluster. The ID is stored in the name of the notice.
	Cluster uint64 `json:"-"`
	// Revision is the revision up to which the successor has all writes, or 0 if unknown.
	Revision int64 `json:"revision"`
	// From is the time before which the successor has all writes, or zero if unknown.
	From time.Time `json:"from"`
	// Until is the time when the cluster was replaced.
	Until time.Time `json:"until"`
}

const lossPrefix = "lost-"

// Name returns the name under which [Notices] lists the loss.
func (l Loss) Name() string { return lossPrefix + ClusterID(l.Cluster) }

// IsLoss reports whether a notice's name denotes a [Loss].
func IsLoss(name string) bool { return lostCluster(name) != 0 }

func lostCluster(name string) uint64 {
	cluster, _ := strconv.ParseUint(strings.TrimPrefix(name, lossPrefix), 16, 64)
	if (Loss{Cluster: cluster}).Name() != name {
		return 0
	}
	return cluster
}

// ReadLoss reads a notice. A damaged notice still stands, and has only its cluster.
func ReadLoss(ctx context.Context, store Store, name string) (Loss, error) {
	if !IsLoss(name) {
		return Loss{}, fmt.Errorf("%q: %w", name, ErrNotFound)
	}
	text, err := readSmall(ctx, store, noticesDir+name+folderSuffix)
	if err != nil {
		return Loss{}, err
	}
	var loss Loss
	if json.Unmarshal(text, &loss) != nil {
		loss = Loss{}
	}
	loss.Cluster = lostCluster(name)
	return loss, nil
}

// Successor describes a cluster that has replaced other clusters.
type Successor struct {
	Cluster  uint64
	Revision int64     // the revision of the cluster's initial data; 0 if unknown
	Survivor string    // the instance whose whole log is in the initial data; empty if none
	Started  time.Time // when the replacement was first known
}

// NoteLosses stores a [Loss] for each replaced cluster, unless the archive proves that a later
// cluster has all of its acknowledged writes. The list begins with the oldest cluster.
func NoteLosses(ctx context.Context, store Store, replaced []uint64, next Successor) error {
	later := []uint64{next.Cluster}
	for _, cluster := range slices.Backward(replaced) {
		if err := noteLoss(ctx, store, cluster, next, later); err != nil {
			return fmt.Errorf("cluster %s: %w", ClusterID(cluster), err)
		}
		later = append(later, cluster)
		// The last cluster's own writes raise the revision, so it proves nothing about earlier ones.
		next.Revision, next.Survivor = 0, ""
	}
	return nil
}

func noteLoss(ctx context.Context, store Store, cluster uint64, next Successor, later []uint64) error {
	finals, err := readFinalStates(ctx, store, cluster)
	hasProof := func(successor uint64) bool { return slices.Contains(finals.proofs, proofName(cluster, successor)) }
	if err != nil || slices.ContainsFunc(later, hasProof) {
		return err
	}
	end, err := lastPlan(ctx, store, Target{Cluster: ClusterID(cluster)})
	if err != nil {
		return err
	}
	if finals.prove(next, end) {
		return createIfAbsent(ctx, store, proofName(cluster, next.Cluster), strings.NewReader(""))
	}
	loss := Loss{Cluster: cluster, Until: next.Started.UTC().Truncate(time.Second).Add(time.Second)}
	if end != nil {
		if loss.Revision, loss.From, err = end.reachOf(ctx, next); err != nil {
			return err
		}
	}
	if next.Survivor != "" { // its log can be ahead of the archive
		loss.Revision = next.Revision
	}
	return createJSON(ctx, store, noticesDir+loss.Name()+folderSuffix, loss)
}

// prove reports whether the successor has all that the voters have applied. The end of the
// cluster's archive may be nil.
func (f *finalStates) prove(next Successor, end *Plan) bool {
	missing, isKnown := f.unaccounted()
	switch {
	case !isKnown || next.Revision < f.revision():
		return false
	case len(missing) > 0:
		return next.Survivor != "" && slices.Equal(missing, []string{next.Survivor})
	}
	return end != nil && end.Newest <= f.revision() // else the cluster has served again after those states
}

// lastPlan returns the last good point of a target; nil if nothing of it can be restored.
func lastPlan(ctx context.Context, store Store, target Target) (*Plan, error) {
	p, err := Rebuild(ctx, store, target, func(*Plan) error { return nil })
	if errors.Is(err, ErrEmpty) || errors.Is(err, ErrDamaged) || LacksTarget(err) {
		return LastGood(err), nil
	}
	return p, err
}

// reachOf returns up to which revision and time a successor has the writes of the history that
// ends with this plan.
func (p *Plan) reachOf(ctx context.Context, next Successor) (revision int64, until time.Time, err error) {
	if next.Revision > 0 && next.Revision < p.Revision { // the archive has grown since the restore
		if p, err = lastPlan(ctx, p.Store, Target{Folder: p.Folder, Revision: next.Revision}); p == nil {
			return 0, time.Time{}, err
		}
	}
	until, err = p.completeUntil(ctx, next.Started)
	return p.Revision, until, err
}

// completeUntil returns a moment before which the cluster has written nothing that the plan lacks.
func (p *Plan) completeUntil(ctx context.Context, now time.Time) (until time.Time, err error) {
	snapshots, err := snapshotsOf(ctx, p.Store, p.Folder)
	if err != nil {
		return until, err
	}
	h, _, err := eventsBefore(ctx, p.Store, p.Folder, snapshots, p.Revision+1)
	switch {
	case errors.Is(err, ErrDamaged), err == nil && h == nil:
		return until, nil
	case err != nil:
		return until, err
	case h.Last > p.Revision:
		next := h.markOf(p.Revision + 1)
		return time.Unix(min(h.Times[0].Second, cmp.Or(next.After, next.Second))-1, 0).UTC(), nil
	}
	until = time.Unix(h.complete()-1, 0).UTC() // a watch delivers a write up to [prompt] later
	if p.Revision < p.Newest {
		return until, nil
	}
	mark, err := newestMarkOf(ctx, p.Store, now, clusterOf(p.Folder)) // an idle cluster leaves only marks
	if mark.Time.After(until) {
		until = mark.Time
	}
	return until, err
}
