package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/operator"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/replace"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/snapshot"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

func newSnapshotCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "snapshot", Short: "save a snapshot to this machine, or restore one"}
	cmd.AddCommand(newSnapshotSaveCommand(), newSnapshotRestoreCommand())
	return cmd
}

func newSnapshotSaveCommand() *cobra.Command {
	var target archive.Target
	var at operator.PastTime
	cmd := command.New(&cobra.Command{
		Use:   "save FILE",
		Short: "write the cluster's data to a file",
		Long: `Build a snapshot file from the archive. It has all writes up to now, or up to --at
or --revision. This also works for a deleted cluster. etcdutl of the cluster's
version or later can read the file.`,
		Example: "  etcd-appliance snapshot save --stack prod prod.db\n  etcd-appliance snapshot save --stack prod --at 90m before.db",
		Args:    cobra.ExactArgs(1),
	}, command.Spec{Needs: command.Archive}, func(ctx context.Context, c *command.Call) error {
		if settings, err := c.Config(); err == nil && settings.Archive == "" {
			return cli.WithHint(errors.New("no cluster with an archive is specified"),
				"add --stack; without an archive, run etcdctl snapshot save on a machine with a route to the members")
		}
		isDeleted := c.Stack != nil && c.Stack.Group == ""
		if target.Time = at.Time; target == (archive.Target{}) && !isDeleted {
			var err error
			if target, err = snapshot.Current(ctx, c); err != nil {
				c.Note("warning: cannot tell whether the archive has the last writes: %v", err)
			}
		}
		if _, err := snapshot.Save(ctx, c, nil, target, c.Args[0]); err != nil {
			return err
		}
		c.Say("To replace the cluster's data with it, run etcd-appliance snapshot restore " + cli.Quote(c.Args[0]))
		return nil
	})
	operator.AddMoment(cmd.Flags(), &at, &target)
	cmd.MarkFlagsMutuallyExclusive("at", "revision")
	return cmd
}

func newSnapshotRestoreCommand() *cobra.Command {
	var r replace.Command
	var request operation.RestoreRequest
	cmd := command.New(&cobra.Command{
		Use:   "restore FILE",
		Short: "replace the cluster's data with a snapshot file",
		Long: `Replace all keys, users and roles with those of a snapshot, which can be packed with
gzip, bzip2, xz, zstd, tar or zip. A file on this machine is first uploaded to
the archive's bucket, also in a dry run, and expires there after a week.

The command shows the plan and the data loss, and prompts for confirmation. One
instance then starts alone, and the others join after you approve the data. The
old data remains on the instances and in the archive.`,
		Example: "  etcd-appliance snapshot restore --stack prod prod.db",
		Args:    cobra.ExactArgs(1),
	}, command.Spec{
		Needs: command.Host, Credentials: command.Instance, Changes: command.AfterPrompt, Resumes: true, Send: snapshot.Send,
	}, func(ctx context.Context, c *command.Call) error {
		r.Version, r.Terminal = c.Version(), c.Terminal
		return c.End(r.RestoreHere(ctx, c.Target, request, c.Args))
	})
	cmd.Flags().BoolVar(&request.Again, "again", false, "restore although the same file has produced the current cluster")
	r.AddFlags(cmd.Flags())
	config.AddSettings(cmd.Flags(), config.Usage{"config", "the daemon's configuration file"})
	return cmd
}
