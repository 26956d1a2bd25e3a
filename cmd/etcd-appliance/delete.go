package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

func newDeleteCommand() *cobra.Command {
	var d lifecycle.Deletion
	cmd := builder.New(&cobra.Command{
		Use:   "delete",
		Short: "delete a cluster, but keep its backups",
		Long: `Delete a cluster's instances and its stack. The command prompts you to type the
cluster's name. Without --force or --purge, it first makes sure that the last
writes are archived.

The archive, the CA key, the hosted zone and the logs remain. For 90 days,
create with the same name brings the cluster back with its data. The command
also prints how to do that later. The key and the hosted zone cost about 1.50
USD a month, and the storage is extra.

--purge also deletes those resources, except any that you supplied yourself.
This cannot be undone. It also works for 90 days after a plain delete.

With or without --purge, the volumes stay in the Recycle Bin of EBS for the
stack's KeepVolumesDays, which is 7 by default.

If you interrupt the command, run it again to resume.`,
		Example: `  etcd-appliance delete prod
  etcd-appliance delete prod --purge`,
	}, command.Spec{Needs: command.Stack, Changes: command.AfterPrompt}, func(ctx context.Context, c *command.Call) error {
		if c.Yes && !c.IsNamed { // a forgotten variable would decide
			return cli.UsageError(errors.New("--yes requires --stack, or the name as an argument"))
		}
		d.Name = c.Name
		return newSession(c).Delete(ctx, d)
	})
	cmd.Flags().BoolVar(&d.Purge, "purge", false, "also delete all data, the CA key, the hosted zone and the logs")
	cmd.Flags().BoolVar(&d.Force, "force", false, "delete the cluster even if its last writes may not be archived")
	return cmd
}
