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
	cmd := command.New(&cobra.Command{
		Use:   "delete",
		Short: "delete a cluster, and keep its archive",
		Long: `Delete a cluster after its last writes are archived. The archive, the CA key and
the hosted zone remain, so create with the same name brings the data back.

With --purge, delete those too, if the stack has created them. This also works
for up to 90 days after the cluster was deleted.`,
		Example: "  etcd-appliance delete prod",
	}, command.Spec{Needs: command.Stack, Changes: command.AfterPrompt}, func(ctx context.Context, c *command.Call) error {
		if c.Yes && !c.IsNamed { // a forgotten variable would decide
			return cli.UsageError(errors.New("--yes requires --stack, or the name as an argument"))
		}
		d.Name = c.Name
		return c.Session().Delete(ctx, d)
	})
	cmd.Flags().BoolVar(&d.Purge, "purge", false, "also delete all data, the CA key, the hosted zone and the logs")
	cmd.Flags().BoolVar(&d.Force, "force", false, "continue although the last writes may not be archived")
	return cmd
}
