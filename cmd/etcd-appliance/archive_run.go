package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

func newArchiveRunCommand() *cobra.Command {
	var writer archive.Config
	cmd := builder.New(&cobra.Command{
		Use:   "run [CLUSTER] s3://BUCKET/PREFIX",
		Short: "continuously back up any etcd cluster to S3",
		Long: `Back up any etcd cluster to S3 until you stop the command. It uploads the
changes every 5 seconds, and an hourly full snapshot while the data changes. You
can then use restore --out, revert and history with the same URL. A cluster made
with create already has such a backup.

The command connects as an etcd client, so the etcd hosts need no changes. If
authentication is enabled, connect as root. It needs s3:PutObject, s3:GetObject
and s3:ListBucket. If the bucket's policy demands SSE-KMS, add --archive-kms-key.

It keeps no local state. After a restart, on any machine, it continues where the
archive ends.`,
		Example: "  etcd-appliance archive run prod s3://my-backups/prod\n" +
			"  etcd-appliance archive run --endpoints http://10.0.0.11:2379 s3://my-backups/prod",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.WithHint(errors.New("the archive URL is required"), "add it: "+cmd.UseLine())
			}
			if err := cluster.CheckURL(cmd, args); err != nil {
				return err
			}
			if _, err := config.ParseArchiveToWrite(args[0]); err != nil {
				return fmt.Errorf("%q %w", args[0], err)
			}
			return nil
		},
	}, command.Spec{Needs: command.Members, Endless: true, HasName: command.NameUnlessURL}, func(whole context.Context, c *command.Call) error {
		settings, _ := c.Config() // it needs no daemon
		url := c.Args[0]
		store := connect.LateArchive(url, settings.ArchiveKey)
		// Report mistakes in the settings immediately, instead of as repeated warnings.
		if err := c.CheckSpoolDir(); err != nil {
			return err
		}
		etcd, err := c.Keyspace(whole)
		if err != nil {
			return err
		}
		ctx, stop := context.WithCancelCause(whole)
		defer stop(nil)
		writer.Etcd, writer.Store, writer.Log = permitted{etcd, stop}, store, cli.NewLogger("auto", "info", c.Err)
		writer.Log.Info().Msgf("archive: writing %s to %s", etcd, url)
		writer.Temp = func() (archive.File, error) { return archive.TempFile(c.SpoolDir()) }
		if err := cluster.CheckArchive(whole, store); err != nil && !archive.IsOutage(err) {
			return fmt.Errorf("%s: %w", url, err)
		}
		if archive.NewWriter(writer).Run(ctx); whole.Err() != nil {
			return nil
		}
		return cli.WithHint(fmt.Errorf("the cluster cannot be archived: %w", context.Cause(ctx)), "connect as a user with the role root")
	})
	config.DurationVar(cmd.Flags(), &writer.Interval, "interval", 5*time.Second, "maximum time between uploads")
	config.DurationVar(cmd.Flags(), &writer.SnapshotInterval, "snapshot-interval", time.Hour, "time between full snapshots")
	cluster.AddKeyspace(cmd.Flags())
	cmd.Flags().AddFlag(config.Flags(&config.Config{}).Lookup("archive-kms-key"))
	return cmd
}

// permitted ends archive run if etcd denies what only root may do. The writer would retry forever, and
// the process would look like a backup.
type permitted struct {
	*cluster.Keyspace
	stop context.CancelCauseFunc
}

func (p permitted) check(err error) error {
	if err != nil && strings.Contains(err.Error(), "etcdserver: permission denied") { // the client wraps it in several ways
		p.stop(err)
	}
	return err
}

func (p permitted) State(ctx context.Context) (archive.State, error) {
	state, err := p.Keyspace.State(ctx)
	return state, p.check(err)
}

func (p permitted) Snapshot(ctx context.Context) (archive.Database, error) {
	database, err := p.Keyspace.Snapshot(ctx)
	return database, p.check(err)
}

func (p permitted) HashKV(ctx context.Context, revision, compact int64) (archive.Hash, error) {
	hash, err := p.Keyspace.HashKV(ctx, revision, compact)
	return hash, p.check(err)
}
