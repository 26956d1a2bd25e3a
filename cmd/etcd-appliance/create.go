package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
)

func newCreateCommand() *cobra.Command {
	var r lifecycle.Request
	cmd := builder.New(&cobra.Command{
		Use:   "create",
		Short: "create a cluster, or bring a deleted one back",
		Long: `Create a cluster as a CloudFormation stack, in the account and region of your
AWS credentials. By default it has three instances, TLS, authentication,
continuous backup to S3, and alarms. It needs subnets in three availability
zones. The default VPC works.

The command checks the network, shows the resources and their monthly cost, and
prompts for confirmation. It returns when the cluster is healthy, after about
ten minutes.

The instances install a release: a package of the daemon and etcd. The command
builds it from source, which needs Go. To use a finished package, add --release.

If you use the name of a deleted cluster, the new cluster gets its data, CA key
and settings, so clients keep their certificates.

If you interrupt the command, AWS continues. Run it again to resume. After a
failure, fix the cause and run it again: it removes the failed stack first.`,
		Example: `  etcd-appliance create prod --email you@example.org
  etcd-appliance create prod --instances 5 --set LoadBalancer=on --dry-run
  etcd-appliance create prod --vpc vpc-0123456789abcdef0`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}, command.Spec{Needs: command.Stack, Changes: command.AfterPrompt, NeedsName: true}, func(ctx context.Context, c *command.Call) error {
		r.Name, c.PublicWords = c.Name, r.PublicWords()
		return newSession(c).Create(ctx, r.WithParameters(c.Command.Flags()))
	})
	r.AddCreateFlags(cmd.Flags())
	_ = cmd.RegisterFlagCompletionFunc("set", lifecycle.CompleteParameter) // the flag exists
	return cmd
}
