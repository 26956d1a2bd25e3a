package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/apply"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// settings is what settings --json prints.
type settings struct {
	// The stack's parameters. It is null without a stack.
	Parameters []lifecycle.Setting `json:"parameters"`
	// The stack's outputs, by name.
	Outputs map[string]string `json:"outputs"`
	// The daemons' environment variables, by name. It is null without a group.
	Variables map[string]string `json:"variables"`
}

func newSettingsCommand() *cobra.Command {
	var all, exports bool
	cmd := builder.New(&cobra.Command{
		Use:   "settings",
		Short: "show a cluster's settings",
		Long: `Show how a cluster is configured: the stack parameters that differ from their
defaults, the stack's outputs such as the endpoint, and the daemons' environment
variables.

To change a parameter, run update with --set NAME=VALUE.

With --export, the command prints the settings and the applications as a file
for apply.`,
		Example: `  etcd-appliance settings prod
  etcd-appliance settings prod --all
  etcd-appliance settings prod --export > prod.yaml`,
	}, command.Spec{Needs: command.Stack, Prints: command.Script, Lists: true}, func(ctx context.Context, c *command.Call) error {
		if exports {
			return apply.Export(ctx, c, newSession(c))
		}
		s, err := readSettings(ctx, c)
		if err != nil {
			return err
		}
		if c.JSON {
			return c.PrintJSON(s)
		}
		return s.print(c.Out, all)
	})
	cmd.Flags().BoolVar(&all, "all", false, "also show the parameters that have their default")
	cmd.Flags().BoolVar(&exports, "export", false, "print the cluster's file for apply")
	cmd.MarkFlagsMutuallyExclusive("export", "all")
	cmd.MarkFlagsMutuallyExclusive("export", "json")
	return cmd
}

func readSettings(ctx context.Context, c *command.Call) (s settings, err error) {
	s.Parameters, s.Outputs, err = newSession(c).Settings(ctx, c.Name)
	if errors.Is(err, lifecycle.ErrNoStack) {
		err = nil
	}
	if err != nil {
		return s, err
	}
	t, err := cluster.Find(ctx, c.Name, c.Command.Flags(), func(_ context.Context, s *cluster.Stack) { s.Variables = nil })
	if err == nil && t.Stack != nil {
		s.Variables, err = t.Stack.Variables, t.Stack.Unread // they include the group's other tags
		maps.DeleteFunc(s.Variables, func(name, value string) bool { return value == "" || !strings.HasPrefix(strings.ToLower(name), "etcd") })
	}
	return s, err
}

func (s *settings) print(out io.Writer, all bool) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	section := func(title string, values map[string]string) {
		if len(values) > 0 {
			fmt.Fprintln(table, title)
		}
		for _, name := range slices.Sorted(maps.Keys(values)) {
			fmt.Fprintf(table, "  %s\t%s\n", cli.Escaped(name), cli.Escaped(values[name]))
		}
	}
	parameters := map[string]string{}
	for _, p := range s.Parameters {
		if p.Actual != "" {
			parameters[p.Name] = fmt.Sprintf("%s (a tag of the group overrides %q)", p.Actual, p.Value)
		} else if all || !p.IsDefault {
			parameters[p.Name] = p.Value
		}
	}
	section("Parameters", parameters)
	section("Outputs", s.Outputs)
	section("Daemons", s.Variables)
	return table.Flush()
}
