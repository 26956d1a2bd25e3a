package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/data/revert"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/diagnose/drill"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

var drillElsewhere = "the drill needs a machine in the VPC that is not a member; run it there with --stack, or create one with etcd-appliance template drill-host: " + docs.Pages + "guarantees.md#run-a-failure-drill"

func newDrillCommand() *cobra.Command {
	var o drill.Options
	cmd := builder.New(&cobra.Command{
		Use:   "drill",
		Short: "test that a stack recovers from failures without data loss",
		Long: `Test in your own account that a cluster survives failures. While a client writes
continuously, the drill reverts deleted keys, terminates a follower and the
leader, replaces all instances, and verifies the archive. After each step, it
checks that no acknowledged write is lost.

The cluster needs 3 or 5 healthy members and an archive. The drill must run on a
machine in the VPC that is not a member. Create one with template drill-host.
From outside the VPC, the command then runs there through Systems Manager:
` + docs.Pages + `guarantees.md#run-a-failure-drill

The command shows its steps and prompts for confirmation. It stops at the first
failure, and ends with a summary that has no account details, so you can share
it. If you interrupt it, a replacement that has started continues.`,
		Example: `  etcd-appliance drill prod
  etcd-appliance drill prod --total-loss`,
	}, command.Spec{Needs: command.Members, Changes: command.AfterPrompt, Resumes: true, Send: sendDrill}, func(ctx context.Context, c *command.Call) error {
		if err := openDrill(ctx, c, &o); err != nil {
			return err
		}
		d := drill.New(o)
		defer d.Close()
		if err := d.Check(ctx); err != nil {
			return fmt.Errorf("the drill has not started: %w", err)
		}
		c.Show("Writes", "keys under %s", drill.Prefix)
		c.Show("Runs", "these steps on the group %s in %s, which replace all its instances:", o.Config.Group, o.AWS.Region)
		for n, act := range d.Program() {
			c.Show("", "%d. %s", n+1, act.Title)
		}
		c.ReplacesInstances()
		if !c.Confirm(ctx, "All instances will be replaced. Start?") {
			return ui.ErrCanceled
		}
		ui.WaitsFor(ctx, "the cluster to recover from this step")
		return runDrill(ctx, c, d)
	})
	cmd.Flags().BoolVar(&o.TotalLoss, "total-loss", false, "also terminate all instances, and wait for the automatic restore and its alarm; only for a cluster without application keys")
	config.DurationVar(cmd.Flags(), &o.Patience, "step-timeout", 10*time.Minute, "maximum time to replace one instance")
	cluster.AddNameserver(cmd.Flags())
	return cmd
}

// sendDrill uses a machine that is no member, because the drill terminates all of those.
func sendDrill(ctx context.Context, c *command.Call) error {
	settings, _ := c.Config() // a command is sent only with valid settings
	hosts, err := c.Stack.DrillHosts(ctx, settings.ClusterName)
	if len(hosts) > 0 {
		if err = c.Send(ctx, c.Out, append(c.Line(), "--stack="+c.Stack.Group), hosts...); !errors.Is(err, relay.ErrUnavailable) {
			return err
		}
		return cli.WithHint(err, drillElsewhere)
	}
	return cli.WithHint(errors.Join(c.NotHere, err), drillElsewhere)
}

// openDrill completes the options with the settings of the stack.
func openDrill(ctx context.Context, call *command.Call, o *drill.Options) error {
	c, err := call.Config()
	switch {
	case call.Stack == nil:
		return cli.UsageError(cli.WithHint(errors.New("the drill requires --stack, and must run on a machine outside that stack"), drillElsewhere))
	case err != nil:
		return err
	case c.HostedZone == "" || c.Archive == "" || len(c.ActiveRegions) > 0:
		return errors.New("the drill requires a single-region cluster with a hosted zone and an archive")
	}
	var errs [6]error // all at once, so that missing permissions are not revealed one by one
	o.AWS, errs[0] = awsclient.Settings(ctx)
	o.Groups, errs[1] = call.Groups(ctx)
	o.Archive, errs[2] = call.Archive(ctx, nil)
	o.TLS, errs[3] = cluster.ClientTLS(ctx, &c)
	o.Nameserver, errs[4] = call.Nameserver()
	o.Watcher, errs[5] = call.Watcher(ctx, o.TLS)
	c, _ = call.Config() // now with the name of the zone
	o.Config = &c
	o.Out = call.Out
	if c.LogGroup != "" {
		o.Survey = call.Survey
	}
	o.Verify = func(ctx context.Context) error {
		return withMembers(ctx, call, func(etcd *cluster.Keyspace) error {
			_, err := archive.Verify(ctx, o.Archive, "", call.SpoolDir(), etcd, func(string, int64, int64) {})
			return err
		})
	}
	o.Revert = func(ctx context.Context, prefix string, at time.Time) error {
		r := operation.RevertRequest{Apply: true, At: ui.UTC(at), UntilNow: true}
		r.Prefixes, r.Target.Time = []string{prefix}, at.Truncate(time.Second)
		return withMembers(ctx, call, func(etcd *cluster.Keyspace) error {
			return revert.Run(ctx, &ui.Terminal{Out: io.Discard, Err: io.Discard}, etcd, o.Archive, call.SpoolDir(), r, false)
		})
	}
	return errors.Join(errs[:]...)
}

// withMembers connects to the current instances of the stack.
func withMembers(ctx context.Context, c *command.Call, use func(*cluster.Keyspace) error) error {
	if err := c.Stack.Refresh(ctx); err != nil {
		return err
	}
	etcd, err := c.Keyspace(ctx)
	if err != nil {
		return err
	}
	return use(etcd)
}

func runDrill(ctx context.Context, c *command.Call, d *drill.Drill) error {
	err := d.Run(ctx)
	var seen *status.Survey
	if err != nil && d.Survey != nil {
		if seen, _ = d.Survey(ctx); seen != nil { // without it, the report is only shorter
			for _, problem := range seen.Problems {
				fmt.Fprintln(d.Out, "  ! "+events.Printable(problem))
			}
		}
	}
	fmt.Fprintf(d.Out, "\n--- report, without details of your account ---\n%s--- end of the report ---\n", d.Report(c.Version(), err, seen))
	if err != nil {
		return cli.WithHint(err, "a replacement or refresh that has started continues; see etcd-appliance events")
	}
	return nil
}
