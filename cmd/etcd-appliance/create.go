package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

func newCreateCommand() *cobra.Command {
	var r lifecycle.Request
	var at ui.PastTime
	cmd := builder.New(&cobra.Command{
		Use:   "create",
		Short: "create a cluster, or bring a deleted one back",
		Long: `Create a cluster as a CloudFormation stack, in the account and region of your
AWS credentials. By default it has three instances, TLS, authentication,
continuous backup to S3, and alarms. The default VPC works. To survive the loss
of an availability zone, the cluster needs subnets in three zones.

The command checks the account and the network, shows the resources and their
monthly cost, and prompts for confirmation. It returns when the cluster is
healthy, after about ten minutes.

The instances install a release: a package of the daemon and etcd. The command
builds it from source, which needs Go. To use a finished package, add --release.

If you use the name of a cluster that was deleted in the last 90 days, the new
cluster gets its data, CA key and settings. Clients keep their certificates.

With --from, the new cluster is a copy of another one. It gets the keys and the
settings, but has its own CA key and archive, and none of the original's users.

If you interrupt the command, AWS continues. Run it again to resume. After a
failure, fix the cause and run it again: it removes the failed stack first.`,
		Example: `  etcd-appliance create prod --email you@example.org
  etcd-appliance create prod --instances 5 --set LoadBalancer=on --dry-run
  etcd-appliance create prod --vpc vpc-0123456789abcdef0
  etcd-appliance create staging --from prod --at 2h`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}, command.Spec{Needs: command.Stack, Changes: command.AfterPrompt, NeedsName: true}, func(ctx context.Context, c *command.Call) error {
		r.Name = c.Name
		r.At = at.Time
		c.PublicWords = r.PublicWords()
		return newSession(c).Create(ctx, r.WithParameters(c.Command.Flags()))
	})
	r.AddCreateFlags(cmd.Flags())
	cmd.Flags().Var(&at, "at", "with --from, copy the keys as they were just before this `time`, such as 90m or '2026-12-17 10:32' (UTC)")
	cli.Selects.Set(cmd.Flags(), "at")
	_ = cmd.RegisterFlagCompletionFunc("set", lifecycle.CompleteParameter) // the flag exists
	return cmd
}
