// Package snapshot moves snapshot files between an operator's machine and a cluster.
package snapshot

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/files"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// Create opens the output of a snapshot. If that is a stream, or with --json, all messages go to standard error.
func Create(ctx context.Context, c *command.Call, name string) (*files.Output, error) {
	ui.WaitsFor(ctx, "a reader of "+name)
	defer ui.WaitsFor(ctx, "the archive")
	if c.JSON && files.IsStream(name) {
		return nil, cli.UsageError(cli.WithHint(errors.New("--json needs standard output, so the snapshot cannot be a stream"), "name a file"))
	}
	out, err := files.Create(ctx, name, c.Command.OutOrStdout())
	if err == nil && (out.IsStream() || c.JSON) {
		c.Out = c.Err
	}
	return out, err
}

// Saved is what snapshot save and restore --out print with --json.
type Saved struct {
	// The name of the file.
	File string `json:"file"`
	// Its revision. Omitted if it comes from the disk of another machine.
	Revision int64 `json:"revision,omitempty"`
	// When that revision was archived. Omitted with `--from-disk`.
	Time time.Time `json:"time,omitzero"`
}

// PrintSaved prints the result of a command with --json.
func PrintSaved(c *command.Call, file string, revision int64, at time.Time) error {
	c.Out = c.Command.OutOrStdout()
	return c.PrintJSON(Saved{File: file, Revision: revision, Time: at.UTC()})
}

// Save builds a snapshot file from the archive that from names, or from the cluster's.
func Save(ctx context.Context, c *command.Call, from []string, target archive.Target, out *files.Output) (*archive.Plan, error) {
	store, err := c.Archive(ctx, from)
	if err != nil {
		return nil, err
	}
	if len(from) == 0 { // another archive need not be this instance's
		target.Live = c.Live()
	}
	// Each step of a build is a valid database, so only the finished one is written to the output.
	build := func(p *archive.Plan) error {
		built, err := p.BuildUnnamed(ctx, out.Dir(), ui.Progress(ctx))
		if err != nil {
			return err
		}
		defer built.Close()
		ui.WaitsFor(ctx, fmt.Sprint("the write to ", out))
		return out.Write(ctx, built.MoveTo)
	}
	plan, err := archive.Rebuild(ctx, store, target, build)
	if endsEarlier(err) && target.Live == nil {
		// An idle cluster and a dead writer leave the same archive. Only the cluster can tell.
		if etcd, failed := c.Keyspace(ctx); failed != nil {
			err = fmt.Errorf("%w; cannot check whether the cluster was idle: %s", err, failed.Error())
		} else {
			target.Live = etcd
			plan, err = archive.Rebuild(ctx, store, target, build)
		}
	}
	switch {
	case endsEarlier(err):
		return nil, cli.WithHint(err, "if the cluster was idle since, name it in ETCDCTL_ENDPOINTS; otherwise "+cli.HintOf(cluster.ExplainArchive(err)))
	case cli.HintOf(err) != "":
		return nil, err
	case err != nil:
		return nil, cluster.ExplainArchive(err)
	}
	c.Note("cluster %s in %s", plan.Folder, cluster.ArchiveURL(store))
	if target.Revision == 0 && target.Time.IsZero() {
		c.Note("the archive ends at this revision: the most recent writes may not have reached it")
	}
	if target.Revision == 0 && target.Time.IsZero() && target.Cluster == "" {
		warnOfLongerHistory(ctx, c, store, plan)
	}
	c.Say(fmt.Sprintf("wrote revision %d of %s UTC to %s", plan.Revision, ui.UTC(plan.Time), out))
	cluster.WarnIncomplete(c.Out, plan)
	return plan, nil
}

// warnOfLongerHistory notices a cluster that has started empty. A restored one continues with a higher revision.
func warnOfLongerHistory(ctx context.Context, c *command.Call, store *archive.Bucket, plan *archive.Plan) {
	histories, _ := archive.Histories(ctx, store) // the plan names any damage
	for _, h := range histories {
		if revision, end := h.Last(); revision > plan.Revision && h.Folder != plan.Folder {
			c.Note("warning: this cluster may have started empty: an earlier one had reached revision %d at %s UTC. To restore that, add --cluster-id %s --revision %[1]d",
				revision, ui.UTC(end), h.ID())
		}
	}
}

// endsEarlier reports whether a restore failed because the archive ends before the wanted time.
func endsEarlier(err error) bool {
	var inexact *archive.InexactError
	return errors.As(err, &inexact) && inexact.After.IsZero()
}

// archivedWithin is how long the archive lacks a write during a failure: docs/guarantees.md.
const archivedWithin = 30 * time.Second

// Current returns the target with all writes that the cluster has acknowledged, once the archive has them.
// If the cluster does not respond, the archive is the best source, so the target is its newest data.
func Current(ctx context.Context, c *command.Call) (none archive.Target, err error) {
	store, err := c.Archive(ctx, nil)
	if err != nil {
		return none, err
	}
	now, err := cluster.Ask(ctx, c.Cluster, c.PositionQuery())
	if err != nil {
		c.Note("warning: it is unknown whether the archive has the last writes: %v", err)
		c.Note("if the cluster has no quorum, --from-disk saves the data of a surviving member")
		return none, nil
	}
	ui.WaitsFor(ctx, fmt.Sprintf("revision %d to reach the archive", now.Revision))
	target := archive.Target{Cluster: archive.ClusterID(now.Cluster), Revision: now.Revision}
	for deadline := time.Now().Add(archivedWithin); ; {
		if _, err = archive.NewPlan(ctx, store, target); err == nil {
			return target, nil
		}
		if time.Now().After(deadline) || wait.Sleep(ctx, time.Second) != nil {
			return none, cli.WithHint(fmt.Errorf("the archive lacks the cluster's last writes: %w", err),
				"etcd-appliance status shows why. To save older data, add --revision with a revision that etcd-appliance archive list shows")
		}
	}
}
