// Package revert connects [operation.Revert] and [operation.WriteBack] with a cluster, its archive and a terminal.
package revert

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

// Run previews or applies a revert. It builds the old snapshot in a directory.
func Run(ctx context.Context, t *ui.Terminal, etcd *cluster.Keyspace, store archive.Store, dir string, r operation.RevertRequest, hidesValues bool) error {
	r.Target.Live = etcd
	out := &printer{out: t.Out, errOut: t.Err, request: r, at: r.At, hidesValues: hidesValues}
	oldKeys := func(ctx context.Context, p *archive.Plan, selected func(string) bool, use func(operation.RevertKeys) error) error {
		return p.BuildTemp(ctx, dir, ui.Progress(ctx), func(path string) error {
			ui.WaitsFor(ctx, "the cluster's keys")
			return archive.ViewKeys(path, selected, func(old *archive.FileKeys) error { return use(old) })
		})
	}
	changes := func(ctx context.Context, folder string, after int64, each func(archive.Revision) error) error {
		ui.WaitsFor(ctx, fmt.Sprintf("the archived changes after revision %d", after))
		defer ui.WaitsFor(ctx, "the cluster's keys")
		return archive.ChangesAfter(ctx, store, folder, after, each)
	}
	temp := func() (archive.File, error) { return archive.TempFile(dir) }
	result, err := operation.Revert(ctx, operation.RevertPorts{
		Cluster: etcd, Store: store, Temp: temp, OldKeys: oldKeys, Changes: changes, Parallel: clusterview.Parallel, Output: out,
	}, r)
	if errors.Is(err, archive.ErrEarlier) && r.Target.Time.IsZero() { // a time selects its cluster
		clusters, _ := archive.Clusters(ctx, store) // only the hint depends on it
		out.hasOtherBackups = len(clusters) > 1
	}
	err = out.finish(result, err)
	if err != nil && t.DryRun {
		return err
	}
	for _, c := range out.changes {
		t.Does(c.Action, c.Kind, c.Name)
	}
	t.ShowData(plan.Data{
		Revision: result.Source, Time: out.sourceTime.UTC(),
		Keys: &plan.Keys{
			Restore: result.Restored, Delete: result.Deleted, Skip: result.Skipped, KeepAfter: result.Revision,
			ChangedAgain: result.Failed, Later: result.Later,
		},
	})
	if result.Restored+result.Deleted > 0 && (t.DryRun || r.Apply) {
		t.Stops()
	}
	return err
}
