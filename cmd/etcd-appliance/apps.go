package main

import (
	"context"
	"encoding/json"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access/apps"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
)

// newAppsCommand shows who uses a cluster.
func newAppsCommand() *cobra.Command {
	cmd := builder.New(&cobra.Command{
		Use:   "apps",
		Short: "show each application's access, certificate and keys",
		Long: `Show each application's access and usage: its prefixes and IAM roles, the expiry
and CA key of its most urgent certificate, the number and size of its keys, its
write rate, and whether etcd denies its requests. Keys outside all prefixes have
their own row, as does the last certificate for root.

The size counts the current keys and values, without their history. To measure
it, the command reads all keys once, preferably from a follower. It watches the
writes for two seconds, prints no value, and changes nothing.`,
		Example: `  etcd-appliance apps prod
  etcd-appliance apps prod --json`,
	}, command.Spec{Needs: command.Members, Credentials: command.Instance, Lists: true}, func(ctx context.Context, c *command.Call) error {
		etcd, err := c.Etcd(ctx)
		if err != nil {
			return err
		}
		report, err := apps.Read(ctx, etcd)
		if err != nil {
			return err
		}
		if c.Stack != nil || !c.IsElsewhere() {
			if survey, err := c.Survey(ctx); err == nil {
				report.AddDenials(survey.Statuses())
			} else {
				c.Note("warning: it is unknown which applications are being denied: %v", err)
			}
		}
		if c.JSON {
			return json.NewEncoder(c.Out).Encode(report)
		}
		return report.Write(c.Out, time.Now())
	})
	cluster.AddMembers(cmd.Flags())
	return cmd
}
