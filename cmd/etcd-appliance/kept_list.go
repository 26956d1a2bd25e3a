package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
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

// onEachInstance runs the same command on the instances of a stack. Only they have the data of a replaced cluster.
func onEachInstance(ctx context.Context, c *command.Call, each func(id string, send func(io.Writer) error)) {
	if c.Stack == nil {
		return
	}
	c.NotHere = errors.New("this reads an instance's disk")
	for _, id := range c.Stack.Instances() {
		each(id, func(out io.Writer) error { return c.Send(ctx, out, c.Line(), id) })
	}
}

func listOnInstances(ctx context.Context, c *command.Call) {
	onEachInstance(ctx, c, func(id string, send func(io.Writer) error) {
		c.Say("\nOn " + id + ":")
		if err := send(c.Out); err != nil {
			c.Say("Unknown: " + cli.Escaped(strings.ReplaceAll(err.Error(), "\n", ": ")))
		}
	})
}

func keptOnInstances(ctx context.Context, c *command.Call) (all []listedData, unknown error) {
	onEachInstance(ctx, c, func(id string, send func(io.Writer) error) {
		var out bytes.Buffer
		var list []listedData
		if err := cmp.Or(send(&out), json.Unmarshal(out.Bytes(), &list)); err != nil {
			unknown = errors.Join(unknown, fmt.Errorf("list the data of %s: %s", id, err.Error()))
		}
		for _, item := range list {
			if item.Instance = id; item.Where != "archive" {
				all = append(all, item)
			}
		}
	})
	return all, unknown
}
