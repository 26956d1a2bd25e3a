package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

func newArchiveListCommand() *cobra.Command {
	return builder.New(&cobra.Command{
		Use:   "list [CLUSTER | s3://BUCKET/PREFIX]",
		Short: "show what can be restored",
		Long: `Show the times and revisions to which you can restore a cluster. This also works
for a deleted cluster.

Every restore or recovery gives a cluster a new cluster ID, and the list has a
section for each ID. To use the backup of an earlier one, pass its ID to another
command as --cluster-id.`,
		Example: `  etcd-appliance archive list prod
  etcd-appliance archive list s3://my-backups/prod`,
		Args: cluster.CheckURL,
	}, command.Spec{Needs: command.Archive, Lists: true, HasName: command.NameUnlessURL}, func(ctx context.Context, c *command.Call) error {
		store, err := c.Archive(ctx, c.Args)
		if err != nil {
			return err
		}
		histories, err := archive.Histories(ctx, store)
		if err != nil {
			return cluster.ExplainArchive(fmt.Errorf("list the archive: %w", err))
		}
		if len(histories) == 0 {
			return cli.WithHint(fmt.Errorf("%s has no archive", cluster.ArchiveURL(store)), "use the URL that you passed to archive run")
		}
		var newest time.Time
		var list []archivedCluster
		for _, h := range histories {
			if _, end := h.Last(); end.After(newest) {
				newest = end
			}
			list = append(list, archivedClusterOf(h))
		}
		defer cluster.WarnAboutNewest(ctx, c.Err, store)
		defer c.Note("the newest data was archived %s", ui.Ago(newest))
		if c.JSON {
			return c.PrintJSON(list)
		}
		for i := range list {
			if i > 0 {
				c.Say("")
			}
			list[i].print(c.Out)
		}
		return nil
	})
}

// archivedCluster is an element of archive list --json.
type archivedCluster struct {
	// Where the backup of this cluster ID is, within the archive.
	Folder string `json:"folder"`
	// The value for --cluster-id.
	ID string `json:"clusterID"`
	// The periods in which every revision can be restored, oldest first. A full snapshot outside
	// these periods is listed as a range of one revision.
	Ranges []archivedRange `json:"ranges"`
	// What is wrong with the backup.
	Damage []string `json:"damage,omitempty"`
}

// archivedRange is a range in which every revision can be restored, or a snapshot outside these ranges.
type archivedRange struct {
	// The first recovery point.
	From time.Time `json:"from"`
	// The last recovery point.
	To time.Time `json:"to"`
	// The first revision that can be restored.
	First int64 `json:"firstRevision"`
	// The last revision that can be restored.
	Last int64 `json:"lastRevision"`
	// The number of full snapshots in the range.
	Snapshots int `json:"snapshots"`

	isSnapshot bool
}

func archivedClusterOf(h *archive.History) archivedCluster {
	c, next := archivedCluster{Folder: h.Folder, ID: h.ID()}, 0 // the index of the next snapshot
	addSnapshotsBefore := func(revision int64) {
		for ; next < len(h.Snapshots) && h.Snapshots[next].Revision < revision; next++ {
			s := h.Snapshots[next]
			c.Ranges = append(c.Ranges, archivedRange{s.Time, s.Time, s.Revision, s.Revision, 1, true})
		}
	}
	for _, run := range h.Runs {
		addSnapshotsBefore(run.First - 1)
		r := archivedRange{To: run.To, Last: run.Last}
		for ; next < len(h.Snapshots) && h.Snapshots[next].Revision <= run.Last; next++ {
			s := h.Snapshots[next]
			if r.Snapshots++; r.Snapshots == 1 {
				r.From, r.First = s.Time, s.Revision
			}
			if s.Revision == run.Last && s.Time.After(r.To) {
				r.To = s.Time // nothing has changed until then
			}
		}
		if r.Snapshots > 0 {
			c.Ranges = append(c.Ranges, r)
		}
	}
	addSnapshotsBefore(math.MaxInt64)
	for _, damage := range h.Damage {
		c.Damage = append(c.Damage, damage.Error())
	}
	return c
}

func (c *archivedCluster) print(w io.Writer) {
	fmt.Fprintf(w, "cluster %s (times in UTC)\n", c.Folder)
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, r := range c.Ranges {
		if r.isSnapshot {
			fmt.Fprintf(table, "  %s\t\trevision %d\tfull snapshot\n", ui.UTC(r.From), r.First)
			continue
		}
		fmt.Fprintf(table, "  %s\tto %s\trevision %d to %d\tany revision (%s)\n",
			ui.UTC(r.From), ui.UTC(r.To), r.First, r.Last, cli.Plural(r.Snapshots, "full snapshot", "full snapshots"))
	}
	table.Flush()
	for _, damage := range c.Damage {
		fmt.Fprintf(w, "  %s\n", cli.Escaped(damage))
	}
}
