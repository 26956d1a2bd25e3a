package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/diagnose/slow"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/hostmemory"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// newSlowCommand says why a cluster is slow.
func newSlowCommand() *cobra.Command {
	measure := 10 * time.Second
	var since ui.PastTime
	cmd := builder.New(&cobra.Command{
		Use:   "slow",
		Short: "diagnose high latency",
		Long: `Find out why a cluster is slow. The command measures all members for 10 seconds,
and lists the likely causes with what to do about each. It looks at disks, the
network, large requests, defragmentation and, on an instance, CPU and memory.

On an instance, it also names the busiest clients of that member. To choose the
instance, use --instance.

Run the command while the cluster is slow. To see when the slowdown began, use
--since. The command then measures nothing, and plots data from CloudWatch:
database size, request rate, disk latency, memory use and leader changes.`,
		Example: `  etcd-appliance slow prod
  etcd-appliance slow prod --for 1m
  etcd-appliance slow prod --since 24h`,
	}, command.Spec{
		Needs: command.Members, Credentials: command.Instance, Lists: true,
		When: func(_ *command.Call, spec *command.Spec) {
			if !since.IsZero() {
				spec.Needs = command.LogGroup
			}
		},
	}, func(ctx context.Context, c *command.Call) error {
		if !since.IsZero() {
			return plotSince(ctx, c, since.Time)
		}
		if measure < time.Second {
			return cli.UsageError(cli.WithHint(fmt.Errorf("--for %s is too short", measure), "measure for at least 1s"))
		}
		etcd, err := c.Etcd(ctx)
		if err != nil {
			return err
		}
		v := clusterview.List(ctx, etcd.Any, etcd.Endpoints)
		if v.ListErr != nil {
			hint := cluster.AccessHint(ctx, v.ListErr, "specify a running member with --endpoints", etcd.Endpoints...)
			return cli.WithHint(fmt.Errorf("read the member list: %w", v.ListErr), hint)
		}
		var leader uint64
		for i := range v.Servers {
			leader = cmp.Or(leader, v.Servers[i].Status.Leader)
		}
		list := v.Members()
		fmt.Fprintf(c.Err, "measuring the %d members for %s\n", len(list), measure)
		ui.WaitsFor(ctx, "the end of the measurement")
		members, host := measureAll(ctx, etcd.Web.Metrics, list, leader, measure)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if host.Name != "" { // a restart resets etcd's metrics, so only the daemon remembers a lack of memory
			host.Memory = hostmemory.Read()
			if own, err := c.Daemon(ctx); err == nil && own.Member.OutOfMemory != nil && time.Since(*own.Member.OutOfMemory) < 5*time.Minute {
				host.OutOfMemory = *own.Member.OutOfMemory
			}
		}
		if slices.ContainsFunc(members, func(m slow.Member) bool { return len(m.Clients) > 0 }) {
			// A cluster that is too slow for this read is the one that needs the result.
			certificates, err := etcd.Certificates().List(ctx, time.Now())
			if err != nil {
				c.Note("cannot name the applications of the clients: %v", err)
			}
			slow.NameClients(members, list, certificates)
		}
		if c.JSON {
			return c.PrintJSON(slow.ReportOf(members, host))
		}
		_, err = fmt.Fprint(c.Out, slow.Text(members, host))
		return err
	})
	cluster.AddMembers(cmd.Flags(), config.Usage{"log-group", "with --since: the cluster's log group"})
	config.DurationVar(cmd.Flags(), &measure, "for", measure, "how long to measure")
	since.Add(cmd.Flags(), "since", "")
	cmd.Flags().Lookup("since").Usage = "plot the metrics since this time in UTC, or since this long ago, such as 24h; at most 14 days"
	cmd.MarkFlagsMutuallyExclusive("for", "since")
	return cmd
}

// measureAll looks at the metrics of all members twice, and meters their clients in between.
func measureAll(ctx context.Context, metrics func(context.Context, string) (effects.EtcdMetrics, error), list []states.Member, leader uint64, over time.Duration) ([]slow.Member, slow.Host) {
	members := make([]slow.Member, len(list))
	look := func() []effects.EtcdMetrics {
		seen := make([]effects.EtcdMetrics, len(list))
		clusterview.Parallel(len(list), func(i int) {
			var err error
			if seen[i], err = metrics(ctx, list[i].ClientURL); err != nil {
				members[i].Err = err
			}
		})
		return seen
	}
	begun, processor := time.Now(), slow.ReadProcessor()
	before := look()
	for i := range list {
		members[i].IsHere = slow.IsHere(list[i].ClientURL)
	}
	stopMeter := slow.MeterClients(members, list)
	select {
	case <-ctx.Done():
	case <-time.After(over):
	}
	stopMeter()
	after, took := look(), time.Since(begun)
	host := slow.Host{}
	for i, m := range list {
		members[i].Name, members[i].Leader = cmp.Or(m.Name, m.Address), m.ID == leader
		if members[i].Err == nil {
			members[i].Speed = after[i].Speed(&before[i], took, leader)
		}
		if members[i].IsHere {
			host = slow.ReadProcessor().Since(processor)
			host.Name = members[i].Name
		}
	}
	return members, host
}
