package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archive/etcdclient"
)

// verifyFlags are the flags of archive verify.
type verifyFlags struct {
	cluster string
	repair  bool
}

func newArchiveVerifyCommand() *cobra.Command {
	var f verifyFlags
	cmd := builder.New(&cobra.Command{
		Use:   "verify [CLUSTER | s3://BUCKET/PREFIX]",
		Short: "check that the archive can be restored",
		Long: `Check that the archive can be restored. The command rebuilds the latest revision
from S3, verifies the checksums, and checks that no revision is missing. It
needs disk space for a copy of the database.

If you name a cluster, the command also compares the result with the running
cluster. status shows a successful check within ten minutes. With only a URL,
the command checks the archive alone, such as a replica in another region.

The exit code is 1 if the archive is damaged, or has a gap that you have not
accepted with archive accept. It is 69 if the check cannot run, for example
without access to S3.

A cluster made with create runs this check every six hours, with --repair.`,
		Example: `  etcd-appliance archive verify prod
  etcd-appliance archive verify s3://my-backups/prod`,
		Args: cluster.CheckURL,
	}, command.Spec{Needs: command.Members, Credentials: command.Instance, HasName: command.NameUnlessURL, Lists: true, Checks: true}, f.run)
	flags := cmd.Flags()
	cluster.AddClusterID(flags, &f.cluster)
	flags.BoolVar(&f.repair, "repair", false, "upload a new full snapshot if the archive is damaged, and store the result of the check in the archive")
	cluster.AddKeyspace(flags)
	flags.AddFlag(config.Flags(&config.Config{}).Lookup("archive-kms-key"))
	_ = flags.MarkHidden("archive-kms-key") // for the daemon
	cmd.MarkFlagsMutuallyExclusive("repair", "cluster-id")
	return cmd
}

func (f *verifyFlags) run(ctx context.Context, c *command.Call) error {
	store, err := c.Archive(ctx, c.Args)
	if err != nil {
		return err
	}
	if err := c.CheckSpoolDir(); err != nil {
		return err
	}
	var live archive.Etcd
	if f.repair || len(c.Args) == 0 || c.IsElsewhere() {
		running, err := c.Keyspace(ctx)
		if err != nil {
			return err
		}
		if c.Note("%s, and the archive in %s", running, cluster.ArchiveURL(store)); f.repair {
			return f.verifyAndRepair(ctx, c, store, running.Client)
		}
		live = running
	} else if plan, err := archive.NewPlan(ctx, store, archive.Target{Cluster: f.cluster}); err == nil { // else Verify returns the error
		c.Note("cluster %s in %s", plan.Folder, cluster.ArchiveURL(store))
	}
	began := time.Now()
	v, err := archive.Verify(ctx, store, f.cluster, c.SpoolDir(), live, ui.Progress(ctx))
	isOwn := live != nil && f.cluster == "" && len(c.Args) == 0
	if err != nil {
		if isOwn && errors.Is(err, archive.ErrDamaged) {
			c.Note("To repair the archive now, and to show the damage in status, add --repair.")
		}
		return verdictOf(ctx, cluster.ExplainArchive(err))
	}
	if isOwn && v.Live {
		if err := v.Record(ctx, began); err != nil {
			c.Note("warning: status will not show this result: %v", err)
		}
	}
	if !c.JSON {
		printVerified(c.Out, v)
	}
	if err := refuseGaps(ctx, c, store, archive.Target{Folder: v.Folder}); err != nil || !c.JSON {
		return err
	}
	return c.PrintJSON(verified{Folder: v.Folder, Revision: v.Revision, Time: v.Time.UTC(), Live: v.Live})
}

// verified is what archive verify --json prints for an archive that can be restored.
type verified struct {
	// Where the backup is, within the archive. Omitted with `--repair`.
	Folder string `json:"folder,omitempty"`
	// The newest revision that can be restored.
	Revision int64 `json:"revision"`
	// When it was archived.
	Time time.Time `json:"time"`
	// True if the running cluster has the same data at this revision.
	Live bool `json:"compared_with_cluster"`
}

// verdictOf marks an error that is a finding.
func verdictOf(ctx context.Context, err error) error {
	if ctx.Err() == nil && archive.IsFinding(err) {
		return cli.Problem(err)
	}
	return err
}

// refuseGaps returns a finding if a backup has a gap that no operator has accepted.
func refuseGaps(ctx context.Context, c *command.Call, store archive.Store, target archive.Target) error {
	gaps, err := findGaps(ctx, store, target)
	if err != nil || len(gaps) == 0 {
		return verdictOf(ctx, err)
	}
	line := append([]string{"etcd-appliance archive accept"}, c.Args...)
	if id := c.Flag("cluster-id"); id != "" {
		line = append(line, "--cluster-id", id)
	}
	hint := "the latest revision can be restored, but no repair fills a gap; to accept the loss, run " + strings.Join(line, " ")
	return cli.Problem(cli.WithHint(errors.New(archive.DescribeGaps(gaps)), hint))
}

// verifyAndRepair is what the daemons run every few hours.
func (f *verifyFlags) verifyAndRepair(ctx context.Context, c *command.Call, store archive.Store, client *etcdclient.Client) error {
	v, err := archive.VerifyAndRepair(ctx, archive.Config{
		Store: store, Log: cli.NewLogger("auto", "info", c.Err), Temp: func() (archive.File, error) { return archive.TempFile(c.SpoolDir()) },
	}, client, archive.CompareIn(c.SpoolDir()), ui.Progress(ctx))
	if err != nil {
		return err
	}
	if v.Damage != "" {
		return cli.Problem(errors.New(v.Damage))
	}
	if err := refuseGaps(ctx, c, store, archive.Target{Cluster: v.Cluster}); err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(verified{Revision: v.Revision, Time: v.Received.UTC(), Live: true})
	}
	fmt.Fprintf(c.Out, "revision %d of %s UTC can be restored, and the running cluster has the same data at this revision\n", v.Revision, ui.UTC(v.Received))
	return nil
}

func printVerified(w io.Writer, v *archive.Verified) {
	fmt.Fprintf(w, "cluster %s can be restored up to revision %d of %s UTC\n", v.Folder, v.Revision, ui.UTC(v.Time))
	if v.Replayed != nil {
		fmt.Fprintf(w, "  the changes since %s lead exactly to the full snapshot of %s\n", ui.UTC(v.Base.Time), ui.UTC(v.Replayed.Time))
	}
	if v.Live {
		fmt.Fprintln(w, "  the running cluster has the same data at this revision")
	}
}
