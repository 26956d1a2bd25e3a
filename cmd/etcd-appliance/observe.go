package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/look"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
)

// newObserveCommand is the instance's side of [command.Call.Observe].
func newObserveCommand() *cobra.Command {
	return command.New(&cobra.Command{
		Use: "observe", Short: "print the result of a query for another machine", Hidden: true,
	}, command.Spec{Credentials: command.Observer, Prints: command.Data, Endless: true}, func(ctx context.Context, c *command.Call) error {
		return relay.Respond(ctx, c.Out, c.Query, look.Survey(c.Target), look.Now(c.Target))
	})
}
