package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

// listedData is an element of kept list --json.
type listedData struct {
	// The name, for `kept diff` and `kept delete`.
	Name string `json:"name"`
	// Where the data is: `instance`, `archive` or `instance, archive`. A volume is in the `Recycle Bin`,
	// or else in `EBS`.
	Where string `json:"where"`
	// What is known about its contents, as text for people.
	State string `json:"state"`
	// When the Recycle Bin deletes the volume. Omitted for other data.
	Until time.Time `json:"until,omitzero"`
	// The instance that has it, if the command ran on another machine.
	Instance string `json:"instance,omitempty"`
}

func newKeptListCommand(k *keptData) *cobra.Command {
	return builder.New(&cobra.Command{
		Use:   "list",
		Short: "list the kept data on instances and volumes, and in the archive",
		Long: `List the old data of former members, where each copy is, and whether it may have
writes that the cluster lacks. The command reads the archive, and queries each
instance through Systems Manager.

On your own machine, the command also lists the volumes of terminated members,
and until when the Recycle Bin keeps each. An instance has no permission for
that.`,
		Example: "  etcd-appliance kept list prod",
	}, command.Spec{Credentials: command.Instance, Lists: true}, func(ctx context.Context, c *command.Call) error {
		k.target = c.Cluster
		items, err := k.list(ctx)
		list := []listedData{}
		for _, item := range items {
			list = append(list, listedData{Name: item.name, Where: item.where(), State: item.state()})
		}
		volumes, unlisted := k.listVolumes(ctx, c, items)
		list, err = append(list, volumes...), cmp.Or(err, unlisted)
		if c.JSON {
			more, unknown := keptOnInstances(ctx, c)
			return errors.Join(c.PrintJSON(append(list, more...)), err, unknown)
		}
		switch {
		case len(list) > 0 || err != nil:
		case c.Stack != nil:
			c.Say("The archive has no kept data.")
		default:
			c.Say("No data is kept.")
		}
		defer listOnInstances(ctx, c)
		table := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
		for i, item := range list {
			if i == 0 {
				fmt.Fprintln(table, "NAME\tWHERE\tSTATE")
			}
			fmt.Fprintf(table, "%s\t%s\t%s\n", cli.Escaped(item.Name), item.Where, item.State)
		}
		return errors.Join(table.Flush(), err)
	})
}

// response is what a command has printed on an instance.
type response struct {
	instance string
	out      bytes.Buffer
	err      error
}

// onEachInstance runs the same command on the instances of a stack. Only they have the data of a
// replaced cluster. It queries all together, because each dead host takes half a minute.
func onEachInstance(ctx context.Context, c *command.Call) []*response {
	if c.Stack == nil {
		return nil
	}
	c.NotHere = errors.New("this reads an instance's disk")
	line, instances := c.Line(), c.Stack.Instances()
	all := make([]*response, len(instances))
	clusterview.Parallel(len(all), func(i int) {
		r := &response{instance: instances[i]}
		r.err = c.Send(ctx, &r.out, line, r.instance)
		all[i] = r
	})
	return all
}

func listOnInstances(ctx context.Context, c *command.Call) {
	for _, r := range onEachInstance(ctx, c) {
		fmt.Fprintf(c.Out, "\nOn %s:\n%s", r.instance, &r.out)
		if r.err != nil {
			c.Say("Unknown: " + cli.Escaped(strings.ReplaceAll(r.err.Error(), "\n", ": ")))
		}
	}
}

func keptOnInstances(ctx context.Context, c *command.Call) (all []listedData, unknown error) {
	for _, r := range onEachInstance(ctx, c) {
		var list []listedData
		if err := cmp.Or(r.err, json.Unmarshal(r.out.Bytes(), &list)); err != nil {
			unknown = errors.Join(unknown, fmt.Errorf("list the data of %s: %s", r.instance, err.Error()))
		}
		for _, item := range list {
			if item.Instance = r.instance; item.Where != "archive" {
				all = append(all, item)
			}
		}
	}
	return all, unknown
}
