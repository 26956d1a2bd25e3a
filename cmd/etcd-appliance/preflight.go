package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/preflight"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/data/migrate"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// newPreflightCommand checks what could prevent an upgrade.
func newPreflightCommand() *cobra.Command {
	var ca cluster.ExistingCA
	var to string
	cmd := builder.New(&cobra.Command{
		Use:   "preflight {--to X.Y | --join HOSTS}",
		Short: "check a running cluster before an upgrade or a migration",
		Long: `Check that a cluster is ready for an upgrade or a migration. Each check prints
pass, warn or FAIL, and how to fix a problem. The exit code is 1 if a check
fails, and 69 if the checks cannot run.

Before an upgrade, use --to. The command checks the members, the Auto Scaling
group, the installed etcd versions and the daemon's settings.

Before you migrate an existing cluster, use --join on one of its machines. The
command checks versions, certificates, data, settings and the network, and
prints the parameters for create.

It changes no data. To test permissions, it sets the group's unused tag
etcd-preflight, and writes a small object to the archive. On an instance, it
also measures the disk for half a second.`,
		Example: "  etcd-appliance preflight prod --to 3.7\n  etcd-appliance preflight --join 10.0.0.5 --ca-cert ca.crt --ca-key ca.key",
	}, command.Spec{
		Needs: command.Members, Credentials: command.Instance, Lists: true, Checks: true,
		When: func(c *command.Call, spec *command.Spec) {
			if !c.Command.Flags().Changed("to") { // the route is one of its checks
				spec.Needs = command.AWS
			}
		},
	}, func(ctx context.Context, call *command.Call) error {
		if !call.Command.Flags().Changed("to") {
			return preflightJoin(ctx, call, &ca)
		}
		minor, err := config.ParseMinor(to)
		if err != nil {
			return cli.UsageError(cli.WithHint(fmt.Errorf("flag --to: %q %w", to, err), cli.HintOf(err)))
		}
		checks, err := preflight.CheckUpgrade(ctx, call.Cluster, minor)
		if err != nil {
			return err
		}
		return preflight.Report(call.Out, checks, call.JSON)
	})
	cluster.AddMembers(cmd.Flags(), config.Usage{"etcd-dir", "directory that contains X.Y/etcd"}, config.Usage{"group", "Auto Scaling group (default: that of a member's instance)"}, config.Usage{"archive", "location of the archive to check"},
		migrate.JoinUsage, migrate.PeerPortUsage)
	cmd.Flags().StringVar(&to, "to", "", "minor `version` to upgrade to, such as 3.7")
	cluster.AddNameserver(cmd.Flags())
	ca.Add(cmd.Flags())
	return cmd
}

func preflightJoin(ctx context.Context, call *command.Call, ca *cluster.ExistingCA) error {
	c, err := call.MemberConfig()
	if err != nil {
		return err
	}
	if len(c.Join) == 0 {
		return cli.UsageError(cli.WithHint(errors.New(`required flag "to" not set`), "use --to X.Y before an upgrade, or --join HOSTS before a migration"))
	}
	checks, err := migrate.Check(ctx, call.Cluster, &c, ca)
	if err != nil {
		return err
	}
	return preflight.Report(call.Out, checks, call.JSON)
}
