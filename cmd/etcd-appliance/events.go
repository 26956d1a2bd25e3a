package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// mostEvents bounds the memory and the time of the command.
const mostEvents = 100_000

func newEventsCommand() *cobra.Command {
	var since ui.PastTime
	cmd := builder.New(&cobra.Command{
		Use:   "events",
		Short: "show the cluster's event log",
		Long: `Show what has happened to a cluster, oldest first: changes of instances, members
and leaders, upgrades, restores, reported problems, and the commands that
operators ran.

The events come from CloudWatch, so you can also read those of a deleted
cluster. If the cluster does not use CloudWatch, the command shows the recent
events of one instance.`,
		Example: `  etcd-appliance events prod
  etcd-appliance events prod --since 12h`,
	}, command.Spec{Needs: command.LogGroup, Credentials: command.Instance, Prints: command.Script, Lists: true}, func(ctx context.Context, c *command.Call) error {
		settings, err := c.Config()
		if err != nil {
			return err
		}
		list, source, err := readEvents(ctx, c.Cluster, settings.LogGroup, since.Time)
		if err != nil {
			return err
		}
		if !c.JSON { // which has the events as they are stored
			list = events.WithCreations(list)
		}
		c.Note("%s since %s UTC, from %s", cli.Plural(len(list), "event", "events"), ui.UTC(since.Time), source)
		return printEvents(c, list)
	})
	since.Add(cmd.Flags(), "since", "24h")
	config.AddSettings(cmd.Flags(), config.Usage{"config", "the daemon's configuration file"}, config.Usage{"log-group", "the cluster's log group"})
	return cmd
}

// readEvents also returns where the events are from, and how current that is.
func readEvents(ctx context.Context, c *cluster.Cluster, logGroup string, since time.Time) (list []events.Event, source string, err error) {
	if list, source, err = storedEvents(ctx, c, logGroup, since); err == nil || c.Stack != nil {
		return list, source, c.ExplainLog(err)
	}
	here, silent := c.Daemon(ctx)
	if silent != nil && logGroup == "" {
		return nil, "", cli.WithHint(errors.New("no cluster specified, and no daemon responds on this machine"), "specify the cluster with --stack")
	}
	if silent != nil {
		return nil, "", err
	}
	source = fmt.Sprintf("the daemon of this instance only (%v)", err)
	list = slices.DeleteFunc(here.Events, func(e events.Event) bool { return e.Time.Before(since) })
	if len(list) >= events.InMemory {
		source += omitted(list, "it keeps only the last", events.InMemory)
	}
	return list, source, nil
}

func omitted(list []events.Event, why string, limit int) string {
	return fmt.Sprintf("\nwarning: events before %s UTC may be omitted: %s %d", ui.UTC(list[0].Time), why, limit)
}

func storedEvents(ctx context.Context, c *cluster.Cluster, logGroup string, since time.Time) (list []events.Event, source string, err error) {
	var isCut bool
	group, err := c.Log(ctx)
	if err == nil {
		list, isCut, err = group.LastEvents(ctx, since, mostEvents)
	}
	if err != nil {
		return nil, "", err
	}
	source = logGroup
	if sent, err := group.Statuses(ctx); err == nil { // there is none after a failed installation
		source += "; a daemon last wrote to it " + ui.Ago(sent[len(sent)-1].At)
	}
	if isCut && len(list) > 0 {
		source += omitted(list, "the command reads only the last", mostEvents)
	}
	return list, source, nil
}

func printEvents(c *command.Call, list []events.Event) (err error) {
	for i := 0; i < len(list) && err == nil; i++ {
		e := &list[i]
		if c.JSON {
			err = json.NewEncoder(c.Out).Encode(e)
			continue
		}
		line := fmt.Sprintf("%s  %-8s  %-19s  %s", ui.UTC(e.Time), e.Kind, cmp.Or(e.Instance, "-"), e.Text())
		if e.Kind != events.Command { // an operator's line stays as it was typed
			line = c.Complete(line)
		}
		_, err = fmt.Fprintln(c.Out, events.Printable(line))
	}
	return err
}
