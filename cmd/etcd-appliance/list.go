package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
)

func newListCommand() *cobra.Command {
	return builder.New(&cobra.Command{
		Use:   "list",
		Short: "list the clusters of a region",
		Long: `List the clusters in an AWS region, with their health, etcd version and size.
The health is what each cluster last sent to CloudWatch.

A deleted cluster is listed for 90 days if its archive still exists, because
create can bring the cluster back.`,
		Example: `  etcd-appliance list
  etcd-appliance list --region eu-central-1`,
	}, command.Spec{Needs: command.Account, Lists: true}, func(ctx context.Context, c *command.Call) error {
		clusters, err := newSession(c).List(ctx)
		switch {
		case err != nil:
			return err
		case c.JSON:
			return c.PrintJSON(clusters)
		case len(clusters) == 0:
			c.Say("This region has no cluster. To create one, run etcd-appliance create prod")
			return nil
		}
		return printClusters(c, clusters)
	})
}

func printClusters(c *command.Call, clusters []lifecycle.Cluster) error {
	table := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NAME\tHEALTH\tETCD\tINSTANCES\tDATABASE\tSTACK")
	for _, one := range clusters {
		instances, database := "-", "-"
		if one.Instances > 0 {
			instances = strings.TrimSpace(fmt.Sprint(one.Instances, " ", one.InstanceType))
		}
		if one.DatabaseBytes > 0 {
			database = status.Size(uint64(one.DatabaseBytes))
		}
		for _, cell := range []string{one.Name, one.Health, one.Etcd, instances, database} {
			fmt.Fprint(table, events.Printable(cmp.Or(cell, "-")), "\t")
		}
		fmt.Fprintln(table, cmp.Or(one.StackState, "-"))
	}
	err := table.Flush()
	for _, one := range clusters {
		if one.Problem != "" {
			c.Note("%s: %s", one.Name, events.Printable(one.Problem))
		} else if one.Deleted {
			c.Note("%s: to bring it back, run etcd-appliance create %[1]s", one.Name)
		}
	}
	return err
}
