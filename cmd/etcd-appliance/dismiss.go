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
	var members cluster.Flags
	cmd := command.New(&cobra.Command{
		Use:   "dismiss NAME",
		Short: "retire an application, and stop warning of its certificate",
		Long: `Delete the etcd user NAME, stop issuing certificates to its IAM roles, and stop
warning of the expiry of its certificate. Its keys stay.

With --keep-user, only the warning ends, until the user gets another certificate.`,
		Example: "  etcd-appliance dismiss app --stack prod",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := cobra.ExactArgs(1)(cmd, args); err != nil {
				return err
			}
			d.User = args[0]
			return issuer.CheckUser(d.User)
		},
	}, command.Spec{
		Needs: command.Members, Credentials: command.Instance, Changes: command.AfterPrompt, HasPublicArgs: true,
	}, func(ctx context.Context, c *command.Call) error {
		etcd, err := members.Connect(ctx, c.Target)
		if err != nil {
			return err
		}
		defer etcd.Close()
		return d.Run(ctx, c.Terminal, etcd)
	})
	cmd.Flags().BoolVar(&d.KeepsUser, "keep-user", false, "keep the user and its IAM roles")
	members.Add(cmd.Flags())
	return cmd
}
