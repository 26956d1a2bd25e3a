package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
)

// newDismissCommand undoes admit.
func newDismissCommand() *cobra.Command {
	var d access.Dismissal
	cmd := &cobra.Command{
		Use:   "dismiss [CLUSTER] NAME",
		Short: "remove an application's user and access",
		Long: `Undo admit. The command deletes the etcd user NAME, stops issuing certificates
to its IAM roles, and ends the warning that its certificate expires. The
application's keys stay. The command shows its plan and prompts for
confirmation.

With authentication, the application is permanently locked out. Its certificates
do not work again, even after a restore or a new admit of its name. To end its
open watches, the members disconnect all clients once. That needs etcd 3.5 or
later. The command waits up to 30 seconds for the members to confirm it.

Without authentication, the application's certificates work until they expire.`,
		Example: "  etcd-appliance dismiss prod app",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := cobra.ExactArgs(1)(cmd, args); err != nil {
				return err
			}
			d.User = args[0]
			return issuer.CheckUser(d.User)
		},
	}
	builder.New(cmd, command.Spec{
		HasName: command.NameBeforeOne(cmd),
		Needs:   command.Members, Credentials: command.Instance, Changes: command.AfterPrompt, HasPublicArgs: true,
	}, func(ctx context.Context, c *command.Call) error {
		etcd, err := c.Etcd(ctx)
		if err != nil {
			return err
		}
		d.Journal = c.RecordChange
		return d.Run(ctx, c.Terminal, etcd)
	})
	cmd.Flags().BoolVar(&d.KeepsUser, "keep-user", false, "only end the expiry warning, until the user gets another certificate")
	cluster.AddMembers(cmd.Flags())
	return cmd
}
