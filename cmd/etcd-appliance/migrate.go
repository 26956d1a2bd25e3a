package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/data/migrate"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

func newMigrateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "migrate",
		Short: "move a running cluster into the group, or out of it",
		Long: `A group with the setting --join joins an existing cluster. These commands connect the
two CAs, and end the migration in either direction: docs/migrate.md.`,
	}
	commit := newMigrationCommand((*operation.Migrate).Commit, command.Spec{}, &cobra.Command{
		Use:   "commit",
		Short: "let all instances vote, so that the quorum depends on the group",
		Long: `Until you commit, fewer instances vote than there are old members, so those alone are a
quorum. finish commits too. Run this command before you move the clients if the cluster has
one or two old members. migrate leave still cancels the migration afterwards.`,
	})
	finish := newMigrationCommand((*operation.Migrate).Finish, command.Spec{Needs: command.Members, Credentials: command.Instance, Resumes: true}, &cobra.Command{
		Use:   "finish",
		Short: "remove the external members",
		Long: `Show whether clients still use the external members, and prompt for confirmation. Then let
all instances vote, and remove those members one at a time. This cannot be undone. If the
command is interrupted, run it again.`,
	})
	leave := newMigrationCommand((*operation.Migrate).Leave, command.Spec{
		IfMissing: "to remove what a deleted group has left, give --join, --ca-cert and --ca-key instead of --stack",
	}, &cobra.Command{
		Use:     "leave",
		Aliases: []string{"cancel"},
		Short:   "leave the cluster to the external members",
		Long: `Show whether clients still use the instances, and prompt for confirmation. Then scale the
group to 0, and delete the daemons' keys from the cluster. This cancels a move into the group,
or completes a move out of it. If the command is interrupted, run it again.

If the group is deleted or unreachable, give --join and the old CA instead of --stack. The
command then removes the members that the group has left behind.`,
	})
	leave.Example += "\n  etcd-appliance migrate leave --join 10.0.0.5 --ca-cert ca.crt --ca-key ca.key"
	cmd.AddCommand(newMigrateTrustCommand(), commit, finish, leave, newMigrateCertCommand())
	return cmd
}

func newMigrationCommand(run func(*operation.Migrate, context.Context) (operation.Outcome, error), spec command.Spec, cmd *cobra.Command) *cobra.Command {
	var o cluster.Flags
	var m operation.Migrate
	var ca cluster.ExistingCA
	name := cmd.Use
	spec.Changes, cmd.Example = command.AfterPrompt, "  etcd-appliance migrate "+name+" prod"
	command.New(cmd, spec, func(ctx context.Context, call *command.Call) error {
		c, err := o.Config(call.Target)
		if err != nil {
			return err
		}
		ports := migrate.Command{Config: &c, Flags: &o, CA: &ca, NeedsGroup: name != "leave", Terminal: call.Terminal}
		outcome, err := ports.Run(ctx, m, run)
		if outcome.Declined {
			return ui.ErrCanceled
		}
		return err
	})
	o.Add(cmd.Flags(), migrate.JoinUsage, config.Usage{"group", "auto-scaling group (default: this instance's)"}, config.Usage{"archive", "the group's archive"})
	if name != "commit" {
		cmd.Flags().DurationVar(&m.Observe, "observe", 10*time.Second, "how long to count the requests of clients")
		cmd.Flags().BoolVar(&m.Force, "force", false, "continue although clients use the members that are removed")
	}
	if name == "leave" {
		ca.Add(cmd.Flags())
	}
	return cmd
}
