package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/drill"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/operator"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

const drillElsewhere = "the drill needs a machine in the VPC that is not a member; run it there with --stack, or create one with etcd-appliance template drill-host: docs/guarantees.md#run-a-failure-drill"

func newDrillCommand() *cobra.Command {
	var o drill.Options
	var yes bool
	cmd := &cobra.Command{
		Use:   "drill --stack NAME",
		Short: "test that a stack recovers from failures without data loss",
		Long: `Terminate a follower and the leader, refresh all instances, revert deleted keys
and verify the archive, while a client writes through the cluster's DNS name.
After each step, every member must have every acknowledged write.

The command shows its plan and prompts for confirmation. It stops at the first
failure, and prints a report that omits account details. It needs a machine in
the VPC that is not a member. From outside the VPC, it runs through Systems
Manager on the instance that etcd-appliance template drill-host creates.`,
		Example: "  etcd-appliance drill --stack releaseetcd --total-loss",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.Out = cmd.OutOrStdout()
			if err := openDrill(cmd.Context(), &o); err != nil {
				return err
			}
			d := drill.New(o)
			defer d.Close()
			if err := d.Check(cmd.Context()); err != nil {
				return fmt.Errorf("the drill has not started: %w", err)
			}
			fmt.Fprintf(o.Out, "The drill writes keys under %s, and runs these steps on the group %s in %s:\n", drill.Prefix, o.Config.Group, o.AWS.Region)
			for n, act := range d.Program() {
				fmt.Fprintf(o.Out, "  %d. %s\n", n+1, act.Title)
			}
			if !yes && !operator.ConfirmUntil(cmd.Context(), bufio.NewScanner(cmd.InOrStdin()), o.Out, "All instances will be replaced. Start?") {
				return errCanceled
			}
			return runDrill(cmd.Context(), d)
		},
	}
	cmd.Flags().BoolVar(&o.TotalLoss, "total-loss", false, "also terminate all instances, and wait for the restore and the alarm; refused if the cluster has other keys")
	config.DurationVar(cmd.Flags(), &o.Patience, "step-timeout", 10*time.Minute, "maximum time to replace one instance")
	addNameserver(cmd.Flags(), &o.Nameserver)
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return cmd
}

// openDrill completes the options with the settings of the stack.
func openDrill(ctx context.Context, o *drill.Options) error {
	c, err := operator.DaemonHere()
	switch {
	case operator.Remote() == nil:
		return cli.UsageError(cli.WithHint(errors.New("the drill requires --stack, and must run on a machine outside that stack"), drillElsewhere))
	case err != nil:
		return cli.UsageError(err)
	case c.HostedZone == "" || c.Archive == "" || len(c.ActiveRegions) > 0:
		return errors.New("the drill requires a single-region cluster with a hosted zone and an archive")
	}
	var errs [6]error // all at once, so that missing permissions are not revealed one by one
	errs[0] = operator.NameZone(ctx, &c)
	o.AWS, errs[1] = awsclient.Settings(ctx)
	o.Groups, errs[2] = operator.OpenGroups(ctx, c.Group, nil)
	o.Archive, errs[3] = operator.OpenArchive(ctx, nil)
	o.TLS, errs[4] = operator.ClientTLS(ctx, &c)
	o.Nameserver, errs[5] = nameserverOf(o.Nameserver)
	if o.Config = &c; c.LogGroup != "" {
		o.Survey = remoteSurvey(&c)
	}
	o.Verify = func(ctx context.Context) error { return runQuietly(ctx, newArchiveVerifyCommand()) }
	o.Revert = func(ctx context.Context, prefix string, at time.Time) error {
		return runQuietly(ctx, newRevertCommand(), "--apply", "--prefix", prefix, "--at", operator.UTC(at))
	}
	return errors.Join(errs[:]...)
}

// runQuietly runs another command on the current instances of the stack.
func runQuietly(ctx context.Context, cmd *cobra.Command, args ...string) error {
	if err := operator.Remote().Refresh(ctx); err != nil {
		return err
	}
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	cmd.SetArgs(append([]string{}, args...)) // nil would be those of this process
	return cmd.ExecuteContext(ctx)
}

func runDrill(ctx context.Context, d *drill.Drill) error {
	err := d.Run(ctx)
	var seen *status.Survey
	if err != nil && d.Survey != nil {
		if seen, _ = d.Survey(ctx); seen != nil { // without it, the report is only shorter
			for _, problem := range seen.Problems {
				fmt.Fprintln(d.Out, "  ! "+events.Printable(problem))
			}
		}
	}
	fmt.Fprintf(d.Out, "\n--- report, without details of your account ---\n%s--- end of the report ---\n", d.Report(version, err, seen))
	if err != nil {
		return cli.WithHint(err, "a replacement or refresh that has started continues; see etcd-appliance events --stack "+cli.Quote(operator.Remote().Name))
	}
	return nil
}
