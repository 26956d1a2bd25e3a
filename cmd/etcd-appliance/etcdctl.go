package main

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/etcdctl"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/operator"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

func newEtcdctlCommand() *cobra.Command {
	var noInput bool
	cmd := command.New(&cobra.Command{
		Use:   "etcdctl ARGUMENT...",
		Short: "read or write keys with etcdctl",
		Long: `Run etcdctl against the cluster, as the etcd user root. A command that may change
something is confirmed first.

If this machine has etcdctl and a route to the members, the command signs a
certificate with your permission kms:Sign. Otherwise it runs on an instance, with
your permission ssm:SendCommand. Systems Manager then records the arguments and
the output for 30 days, so the command asks before it sends or reads keys. It
passes no standard input.`,
		Example: "  etcd-appliance etcdctl --stack prod get /app/ --prefix\n  etcd-appliance etcdctl --stack prod member list -w table",
		Args:    cobra.ArbitraryArgs,
	}, command.Spec{
		Needs: command.Members, Credentials: command.Instance, Changes: command.AfterPrompt, Prints: command.Data, PassesOn: true, Send: sendEtcdctl,
		When: func(c *command.Call, spec *command.Spec) {
			line := etcdctl.Line(c.Args)
			if settings, _ := c.Config(); etcdctl.Program(&settings) == "" {
				spec.Needs = command.Host
			}
			if !line.Changes() {
				spec.Changes = command.Nothing
			}
			spec.Endless, c.PublicWords = line.Verb() == "watch", strings.Fields(line.Verb())
		},
	}, func(ctx context.Context, c *command.Call) error {
		var members operator.Flags
		settings, err := members.Config(c.Target)
		if err != nil {
			return err
		}
		endpoints, err := members.Members(&settings)
		if err != nil {
			return err
		}
		if !confirmEtcdctl(ctx, c, false) {
			return operator.ErrCanceled
		}
		if noInput {
			c.In = nil
		}
		operator.WaitsFor(ctx, "etcdctl")
		return etcdctl.Run(ctx, c.Terminal, &settings, endpoints, c.Args)
	})
	cmd.Flags().BoolVar(&noInput, "no-input", false, "give etcdctl no input, because a relayed command's input never ends")
	_ = cmd.Flags().MarkHidden("no-input") // the flag exists
	return cmd
}

func sendEtcdctl(ctx context.Context, c *command.Call) error {
	line := etcdctl.Line(c.Args)
	if line.Verb() == "snapshot" {
		return cli.WithHint(errors.New("the file would stay on an instance"), "run etcd-appliance snapshot save FILE")
	}
	if !confirmEtcdctl(ctx, c, line.ShowsData()) {
		return operator.ErrCanceled
	}
	return c.Send(ctx, c.Out, append([]string{"etcdctl", "--yes", "--no-input", "--"}, line...))
}

// confirmEtcdctl reports whether the command is to run.
func confirmEtcdctl(ctx context.Context, c *command.Call, isRecorded bool) bool {
	line := etcdctl.Line(c.Args)
	if !isRecorded && !line.Changes() && !c.DryRun {
		return true
	}
	return c.Aside(func() bool {
		if line.Changes() && !c.Yes || c.DryRun {
			c.Show("Runs", "etcdctl %s, as root of %s", cli.Escaped(strings.Join(line, " ")), cmp.Or(c.Name, "the cluster"))
		}
		if isRecorded {
			c.Show("Recorded", "Systems Manager keeps the keys and values of this command and its output for 30 days,")
			c.Show("", "and anyone with ssm:ListCommands or ssm:GetCommandInvocation can read them")
		}
		return c.Confirm(ctx, "Continue?")
	})
}
