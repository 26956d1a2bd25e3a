package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
)

func newCreateCommand() *cobra.Command {
	var r lifecycle.Request
	cmd := command.New(&cobra.Command{
		Use:   "create",
		Short: "create a cluster, or bring a deleted one back",
		Long: `Create a cluster with CloudFormation, in the account and region of your AWS
credentials. The command checks the network, shows the resources and their cost,
and prompts for confirmation. It then builds the release with Go, unless you
name one, and waits until the cluster serves.

A cluster with the name of a deleted one gets its data, CA key, settings and
release. Running the command again resumes it, or removes a failed stack and
retries.`,
		Example: "  etcd-appliance create prod --email you@example.org\n" +
			"  etcd-appliance create prod --vpc vpc-0123456789abcdef0 --instances 5 --set LoadBalancer=on --dry-run",
		ValidArgsFunction: cobra.NoFileCompletions,
	}, command.Spec{Needs: command.Stack, Changes: command.AfterPrompt, NeedsName: true}, func(ctx context.Context, c *command.Call) error {
		r.Name, c.PublicWords = c.Name, r.PublicWords()
		return c.Session().Create(ctx, r.WithParameters(c.Command.Flags()))
	})
	r.AddCreateFlags(cmd.Flags())
	_ = cmd.RegisterFlagCompletionFunc("set", lifecycle.CompleteParameter) // the flag exists
	return cmd
}
