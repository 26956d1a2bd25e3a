package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
)

func newUpdateCommand() *cobra.Command {
	var r lifecycle.Request
	cmd := builder.New(&cobra.Command{
		Use:   "update",
		Short: "change a cluster's size, settings, etcd version, OS or release",
		Long: `Change a cluster that was made with create. Everything that you do not name
stays as it is, including the machine image and the release.

The command checks the change, shows whether it replaces the instances, and
prompts for confirmation. It then updates the stack, and waits until the cluster
is healthy. Instances are replaced one at a time, and each new member joins
before an old one leaves.

If a new instance fails, the command rolls the update back and exits with 1. It
refuses to replace a resource on which the data depends, such as the bucket or
the CA key, and to shrink a cluster to one instance.

If you interrupt the command, AWS continues. Run it again to resume, or with
--cancel to roll back. To upgrade etcd without replacing the instances, use
roll.`,
		Example: "  etcd-appliance update prod --instances 5\n" +
			"  etcd-appliance update prod --etcd-arg=--quota-backend-bytes=8G --volume-size 40\n" +
			"  etcd-appliance update prod --image latest --release self\n" +
			"  etcd-appliance update prod --cancel",
	}, command.Spec{Needs: command.Stack, Changes: command.AfterPrompt}, func(ctx context.Context, c *command.Call) error {
		r.Name, c.PublicWords = c.Name, r.PublicWords()
		return newSession(c).Update(ctx, r.WithParameters(c.Command.Flags()))
	})
	r.AddUpdateFlags(cmd.Flags())
	_ = cmd.RegisterFlagCompletionFunc("set", lifecycle.CompleteParameter) // the flag exists
	return cmd
}
