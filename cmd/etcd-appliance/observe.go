package main

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
)

// newObserveCommand responds to the queries that several commands have.
func newObserveCommand() *cobra.Command {
	var record, wished []byte
	var user string
	cmd := builder.New(&cobra.Command{
		Use: cluster.Observe, Short: "print the result of a query for another machine", Hidden: true,
	}, command.Spec{Credentials: command.Observer, Prints: command.Data, Endless: true}, func(ctx context.Context, c *command.Call) error {
		var certificate issued.Certificate
		if record != nil {
			if err := json.Unmarshal(record, &certificate); err != nil {
				return fmt.Errorf("flag --issued: %w", err)
			}
		}
		var wish access.Wish
		if wished != nil {
			if err := json.Unmarshal(wished, &wish); err != nil {
				return fmt.Errorf("flag --%s: %w", access.WishFlag, err)
			}
		}
		return relay.Respond(ctx, c.Out, c.Query, c.SurveyQuery(), c.PositionQuery(), wish.Query(c.Cluster),
			access.Recording(&certificate, c.Cluster), access.AdmissionOf(user, c.Cluster))
	})
	cmd.Flags().BytesBase64Var(&record, "issued", nil, "the certificate for the query issued, as JSON")
	cmd.Flags().BytesBase64Var(&wished, access.WishFlag, nil, "the applications for the query applications, as JSON")
	cmd.Flags().StringVar(&user, "user", "", "the application for the query user")
	return cmd
}
