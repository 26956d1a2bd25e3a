package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/members/tlschange"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

func newSecureCommand() *cobra.Command {
	var f tlschange.Flags
	var closeHTTP bool
	cmd := command.New(&cobra.Command{
		Use:   "secure",
		Short: "enable TLS on a running cluster, using a KMS key",
		Long: `Enable TLS on an unencrypted cluster without downtime, and wait for completion.

The command sets the group's etcd-authority-key tag. The members then restart
one at a time, leader last: first to load certificates, then to enable peer TLS.
Clients can then use both HTTP and HTTPS.

Once all clients use HTTPS, run the command again with --close-http. The members
restart once more and reject plain HTTP.

Requires permissions to describe the group and its instances, and to tag the
group. Ctrl-C does not cancel the change. Run the same command again to follow
its progress, or with --cancel to take it back before a member has restarted.`,
		Example: "  etcd-appliance secure prod --authority-key alias/etcd-prod\n  etcd-appliance secure prod --close-http",
	}, command.Spec{Needs: command.Members, Credentials: command.Observer, Changes: command.AfterPrompt}, func(ctx context.Context, c *command.Call) error {
		return f.Secure(ctx, c, closeHTTP)
	})
	cmd.Flags().BoolVar(&closeHTTP, "close-http", false, "refuse clients that use plain HTTP")
	f.Add(cmd.Flags())
	cli.Manual.Clear(cmd.Flags(), "authority-key") // the stack has none yet
	return cmd
}
