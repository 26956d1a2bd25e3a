package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
)

func newUpdateCommand() *cobra.Command {
	var r lifecycle.Request
	cmd := command.New(&cobra.Command{
		Use:   "update",
		Short: "change a cluster's size, settings, etcd version, OS or release",
		Long: `Check an update against the release and the cluster, and show what it changes.
After confirmation, apply it and wait until the cluster is healthy. If a new
instance fails, the update is rolled back, and that instance is terminated first.

What you do not name stays as it is, including the machine image and the release.
The command refuses to replace a resource on which the data depends.`,
		Example: "  etcd-appliance update prod --instances 5\n" +
			"  etcd-appliance update prod --etcd-arg=--quota-backend-bytes=8G --volume-size 40\n" +
			"  etcd-appliance update prod --image latest --release self\n" +
			"  etcd-appliance update prod --cancel",
	}, command.Spec{Needs: command.Stack, Changes: command.AfterPrompt}, func(ctx context.Context, c *command.Call) error {
		r.Name, c.PublicWords = c.Name, r.PublicWords()
		return c.Session().Update(ctx, r.WithParameters(c.Command.Flags()))
	})
	r.AddUpdateFlags(cmd.Flags())
	_ = cmd.RegisterFlagCompletionFunc("set", lifecycle.CompleteParameter) // the flag exists
	return cmd
}
