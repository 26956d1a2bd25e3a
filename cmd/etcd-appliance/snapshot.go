package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/data/restore"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/data/snapshot"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

func newSnapshotCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "save a snapshot to this machine, or restore one",
		Long: `A snapshot is one file with all keys, users and roles of a cluster. The cluster
already backs itself up to S3, so you need a file only to keep a copy elsewhere,
or to move data between clusters.`,
		Example: `  etcd-appliance snapshot save prod prod.db
  etcd-appliance snapshot restore prod prod.db`,
	}
	cmd.AddCommand(newSnapshotSaveCommand(), newSnapshotRestoreCommand())
	return cmd
}

func newSnapshotSaveCommand() *cobra.Command {
	var target archive.Target
	var at ui.PastTime
	var fromDisk bool
	cmd := &cobra.Command{
		Use:   "save [CLUSTER] FILE",
		Short: "write the cluster's data to a file",
		Long: `Write the cluster's data to a snapshot file on this machine. The command builds
the file from the archive, so it also works for a deleted cluster. The file has
all writes up to now, or up to --at or --revision. The command fails if the
archive lacks the cluster's last writes, and warns if the cluster does not
respond.

The file appears only when it is complete, and never replaces an existing file.
Use - for standard output. You can restore the file with snapshot restore, or
with etcdutl of the cluster's version or later.

If the cluster has lost its quorum, a surviving member can have writes that the
archive lacks. --from-disk saves that member's data instead. It uses the
instance with the newest data, or the one that you name with --instance.`,
		Example: `  etcd-appliance snapshot save prod prod.db
  etcd-appliance snapshot save prod --at 90m before.db
  etcd-appliance snapshot save prod - | gzip > prod.db.gz
  etcd-appliance snapshot save prod --from-disk survivor.db`,
		Args: cobra.ExactArgs(1),
	}
	builder.New(cmd, command.Spec{
		HasName: command.NameBeforeOne(cmd),
		Needs:   command.Host, Credentials: command.Instance, Lists: true,
		Send: func(ctx context.Context, c *command.Call) error {
			if !fromDisk {
				return cli.UsageError(errors.New("--instance requires --from-disk"))
			}
			return snapshot.FetchMember(ctx, c)
		},
		When: func(c *command.Call, spec *command.Spec) {
			if c.Needs.Newest = fromDisk; !fromDisk {
				spec.Needs = command.Archive
			}
		},
	}, func(ctx context.Context, c *command.Call) error {
		if fromDisk {
			return snapshot.SaveMember(ctx, c)
		}
		if settings, err := c.Config(); err == nil && settings.Archive == "" {
			return cli.WithHint(errors.New("no cluster with an archive is specified"),
				"name the cluster with --stack. If it has no archive, run etcdctl snapshot save on a machine that can reach the members; if it has no quorum, add --from-disk")
		}
		out, err := snapshot.Create(ctx, c, c.Args[0])
		if err != nil {
			return err
		}
		defer out.Close()
		isDeleted := c.Stack != nil && c.Stack.Group == ""
		if target.Time = at.Time; target == (archive.Target{}) && !isDeleted {
			if target, err = snapshot.Current(ctx, c); err != nil {
				return err
			}
		}
		plan, err := snapshot.Save(ctx, c, nil, target, out)
		switch {
		case err != nil || out.IsStream():
			return err
		case c.JSON:
			return snapshot.PrintSaved(c, c.Args[0], plan.Revision, plan.Time)
		}
		c.Say("To replace the cluster's data with it, run etcd-appliance snapshot restore " + cli.Quote(c.Args[0]))
		return nil
	})
	cluster.AddMoment(cmd.Flags(), &at, &target)
	cmd.Flags().BoolVar(&fromDisk, snapshot.FromDiskFlag, false, "read a surviving member's disk instead of the archive, after the quorum is lost")
	cmd.Flags().String(snapshot.UploadFlag, "", "upload the snapshot for another machine")
	_ = cmd.Flags().MarkHidden(snapshot.UploadFlag) // the flag exists
	cli.Selects.Set(cmd.Flags(), snapshot.UploadFlag)
	config.AddSettings(cmd.Flags(), config.Usage{"config", "the daemon's configuration file"})
	cmd.MarkFlagsMutuallyExclusive("at", "revision", snapshot.FromDiskFlag)
	cmd.MarkFlagsMutuallyExclusive("cluster-id", snapshot.FromDiskFlag)
	return cmd
}

func newSnapshotRestoreCommand() *cobra.Command {
	var r restore.Command
	var request operation.RestoreRequest
	cmd := &cobra.Command{
		Use:   "restore [CLUSTER] FILE",
		Short: "replace the cluster's data with a snapshot file",
		Long: `Replace all keys of the cluster with the keys of a snapshot file. The cluster
keeps its current users, roles and state of authentication. To restore those
from the file too, use restore --cluster --backup-users.

The file can come from snapshot save, etcdctl or a Kubernetes tool, and can be
packed with gzip, bzip2, xz, zstd, tar or zip. Use - for standard input. The
command uploads the file to the archive. In the stack's own bucket, the upload
expires after a week. A dry run deletes its upload.

The command checks the data, shows what would be lost, and prompts for
confirmation. The members then stop, and one instance starts with the restored
data. Applications can connect after you have inspected and approved the data.
--yes skips both prompts. The old data stays on the instances and in the
archive.

If you interrupt the command, run it again to resume.`,
		Example: "  etcd-appliance snapshot restore prod prod.db\n  gpg --decrypt prod.db.gpg | etcd-appliance snapshot restore prod -",
		Args:    cobra.ExactArgs(1),
	}
	builder.New(cmd, command.Spec{
		HasName: command.NameBeforeOne(cmd),
		Needs:   command.Host, Credentials: command.Instance, Changes: command.AfterPrompt, Resumes: true, Send: snapshot.Send,
	}, func(ctx context.Context, c *command.Call) (err error) {
		if r.Stream, err = snapshot.OpenStream(ctx, c); err != nil {
			return err
		}
		r.Open(c)
		return c.End(r.RestoreHere(ctx, request, c.Args))
	})
	cmd.Flags().BoolVar(&request.Again, "again", false, "restore even if the cluster was already restored from the same file")
	r.AddFlags(cmd.Flags())
	config.AddSettings(cmd.Flags(), config.Usage{"config", "the daemon's configuration file"})
	return cmd
}
