package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/data/migrate"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
)

func newMigrateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "migrate",
		Short: "move a running cluster into the group, or out of it",
		Long: `Move an existing etcd cluster into an Auto Scaling group without downtime, or
move it out again. The members outside the group are called external members.

To move in:
  1. Run preflight --join on one of the old machines.
  2. Run create with the parameters that preflight prints.
  3. While create waits, run migrate trust. The instances then join the cluster.
  4. Point the clients at the group, and run migrate finish.

Until you finish, migrate leave cancels the move. Read the guide before you
start:
` + docs.Pages + `migrate.md`,
	}
	commit := newMigrationCommand((*operation.Migrate).Commit, command.Spec{}, &cobra.Command{
		Use:   "commit",
		Short: "let all instances vote, so that the quorum depends on the group",
		Long: `Make all instances voters. Until you commit, fewer instances vote than there are
old members, so the old members keep a quorum without the group. Afterwards, the
cluster depends on the group.

If the cluster has one or two old members, run this command before you move the
clients. With more old members you do not need it, because migrate finish
commits too.

The command prompts for confirmation, and is safe to repeat. migrate leave can
still cancel the migration afterwards.`,
	})
	finish := newMigrationCommand((*operation.Migrate).Finish, command.Spec{Needs: command.Members, Credentials: command.Instance, Resumes: true}, &cobra.Command{
		Use:   "finish",
		Short: "complete a move into the group, and remove the external members",
		Long: `Complete a move into the group: make all instances voters, and remove the
external members one at a time. This cannot be undone.

The command first measures the client traffic, and refuses while clients still
use the external members. It then prompts for confirmation. If you interrupt it,
run it again to continue.`,
	})
	leave := newMigrationCommand((*operation.Migrate).Leave, command.Spec{
		IfMissing: "to remove what a deleted group has left, give --join, --ca-cert and --ca-key instead of --stack",
	}, &cobra.Command{
		Use:   "leave",
		Short: "remove the group from the cluster, to cancel a move in or complete a move out",
		Long: `Leave the cluster to the external members: scale the group to 0, and delete the
daemons' keys from the cluster. This cancels a move into the group, or completes
a move out of it. The external members must have a quorum of their own.

The command first measures the client traffic, and refuses while clients still
use the instances. It then prompts for confirmation. If you interrupt it, run it
again to continue.

If the group is deleted or unreachable, give --join and the old CA instead of
the cluster's name. The command then removes the members that the group has left
behind.`,
	})
	leave.Example += "\n  etcd-appliance migrate leave --join 10.0.0.5 --ca-cert ca.crt --ca-key ca.key"
	cmd.AddCommand(newMigrateTrustCommand(), commit, finish, leave, newMigrateCertCommand())
	return cmd
}

func newMigrationCommand(run func(*operation.Migrate, context.Context) (operation.Outcome, error), spec command.Spec, cmd *cobra.Command) *cobra.Command {
	var m operation.Migrate
	var ca cluster.ExistingCA
	name := cmd.Use
	spec.Changes, cmd.Example = command.AfterPrompt, "  etcd-appliance migrate "+name+" prod"
	builder.New(cmd, spec, func(ctx context.Context, call *command.Call) error {
		c, err := call.MemberConfig()
		if err != nil {
			return err
		}
		ports := migrate.Command{Config: &c, Cluster: call.Cluster, CA: &ca, NeedsGroup: name != "leave", Terminal: call.Terminal}
		outcome, err := ports.Run(ctx, m, run)
		if outcome.Declined {
			return ui.ErrCanceled
		}
		return err
	})
	cluster.AddMembers(cmd.Flags(), migrate.JoinUsage, config.Usage{"group", "Auto Scaling group (default: this instance's)"}, config.Usage{"archive", "the group's archive"})
	if name != "commit" {
		cmd.Flags().DurationVar(&m.Observe, "observe", 10*time.Second, "how long to count the requests of clients")
		cmd.Flags().BoolVar(&m.Force, "force", false, "continue even if clients still use the members to be removed")
	}
	if name == "leave" {
		ca.Add(cmd.Flags())
	}
	return cmd
}
