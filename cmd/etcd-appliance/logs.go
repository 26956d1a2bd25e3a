package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/diagnose/logs"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// logsFlags are the flags of logs.
type logsFlags struct {
	logs.Request
	since           ui.PastTime
	level           string
	follow, journal bool
}

func newLogsCommand() *cobra.Command {
	var f logsFlags
	cmd := builder.New(&cobra.Command{
		Use:   "logs [CLUSTER] [INSTANCE]",
		Short: "show the log of one instance or all",
		Long: `Show the log of the daemon and etcd, for one instance or for all. The log comes
from CloudWatch, so you can also read the log of a terminated instance. The
daemon removes keys and values before it sends a line there.

If an instance has sent no log, as after a failed boot, the command shows its
installation output and systemd journal through Systems Manager. If that fails
too, it shows the serial console. The journal can contain keys.`,
		Example: "  etcd-appliance logs prod --level warn\n  etcd-appliance logs prod i-0123456789abcdef0 --follow",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 || len(args) == 1 && !states.IsInstanceID(args[0]) {
				return fmt.Errorf("%q is not one instance ID", strings.Join(args, " "))
			}
			return nil
		},
	}, command.Spec{
		Needs: command.LogGroup, Prints: command.Script, Lists: true, HasName: command.NameUnlessInstance,
		When: func(c *command.Call, spec *command.Spec) {
			if settings, _ := c.Config(); settings.LogGroup == "" {
				spec.Needs, f.journal = command.AWS, true
			}
			spec.Endless = f.follow
		},
	}, f.run)
	flags := cmd.Flags()
	flags.IntVar(&f.Lines, "lines", 100, "`number` of most recent lines to show for each instance (default: 100, or all with --since)")
	f.since.Add(flags, "since", "")
	config.AddSetting(flags, "level", &f.level, "info", config.OneOf("info", "warn", "error")).Usage = "the lowest `level` to show: info, warn or error (default: info)"
	flags.BoolVar(&f.follow, "follow", false, "show new lines until Ctrl-C")
	flags.BoolVar(&f.journal, "journal", false, "read the instance's systemd journal instead")
	config.AddSettings(flags, config.Usage{"config", "the daemon's configuration file"}, config.Usage{"log-group", "the cluster's log group"})
	cmd.MarkFlagsMutuallyExclusive("journal", "follow")
	cmd.MarkFlagsMutuallyExclusive("journal", "json")
	return cmd
}

// mostLogLines bounds the memory and the time of the command.
const mostLogLines = 100_000

func (f *logsFlags) run(ctx context.Context, c *command.Call) error {
	settings, err := c.Config()
	if f.Instances = c.Args; len(c.Args) == 0 && c.Stack != nil {
		f.Instances = c.Stack.Instances()
	}
	if f.Since = f.since.Time; !f.Since.IsZero() && c.Flag("lines") == "" {
		f.Lines = mostLogLines
	}
	switch {
	case err != nil:
		return err
	case f.Lines < 1 || f.Lines > mostLogLines:
		return cli.UsageError(cli.WithHint(fmt.Errorf("flag --lines: %d is out of range", f.Lines), fmt.Sprint("use a number from 1 to ", mostLogLines)))
	case c.Stack == nil && (len(f.Instances) == 0 || f.journal):
		return cli.UsageError(cli.WithHint(errors.New("no cluster specified"), "name the cluster; on an instance, run journalctl --unit etcd-appliance"))
	case len(f.Instances) == 0 && c.Stack.Group == "":
		return c.Stack.Missing()
	case len(f.Instances) == 0:
		return cli.WithHint(fmt.Errorf("%s has no running instances", c.Name), "name a former one; etcd-appliance events shows their IDs")
	case f.journal:
		return f.printMachines(ctx, c, f.Instances)
	}
	group, err := c.Log(ctx)
	if err != nil {
		return err
	}
	f.JSON = c.JSON
	f.Level, _ = zerolog.ParseLevel(f.level) // the flag has checked it
	r := &logs.Reader{Request: f.Request, Group: group, Out: c.Out}
	var notes []string // they follow the lines, where a person sees them
	r.Omitted = func(id string, shown int) {
		notes = append(notes, fmt.Sprintf("%s has more lines than the last %d: %s", id, shown, adviceForMore(shown)))
	}
	silent, err := r.Print(ctx)
	for _, note := range notes {
		c.Note("%s", note)
	}
	r.Omitted = func(id string, _ int) { c.Note("warning: %s logs too fast, so some lines are omitted", id) }
	for _, id := range silent {
		c.Note("the daemon of %s has sent no log to %s", id, settings.LogGroup)
	}
	for err == nil && f.follow && wait.Sleep(ctx, 2*time.Second) == nil {
		_, err = r.Print(ctx)
	}
	switch {
	case f.follow && ctx.Err() != nil:
		return nil //nolint:nilerr // Ctrl-C is its normal end
	case err != nil || c.JSON || c.Stack == nil:
		return err
	}
	return f.printMachines(ctx, c, silent)
}

func adviceForMore(shown int) string {
	if shown < mostLogLines {
		return "raise --lines, or use --since without it"
	}
	return "raise --level, or search the log group in CloudWatch"
}

// printMachines shows what instances have logged without CloudWatch.
func (f *logsFlags) printMachines(ctx context.Context, c *command.Call, instances []string) error {
	shell, err := c.Shell(ctx)
	if err != nil {
		return err
	}
	var failed []error
	for _, id := range instances {
		text, source, unreachable := "", "journal", errors.New("it is not a running instance of the cluster")
		if c.Stack.Runs(id) {
			text, unreachable = logs.Journal(ctx, shell, id, f.Lines, f.Since)
		}
		if unreachable != nil {
			source = "serial console"
			if text, err = logs.Console(ctx, id, f.Lines); err != nil {
				failed = append(failed, fmt.Errorf("read the journal of %s: %w\nread its serial console: %w", id, unreachable, err))
				continue
			}
		}
		c.Note("the %s of %s:", source, id)
		text, isCut := strings.CutSuffix(text, logs.Cut)
		c.Say(strings.TrimSuffix(text, "\n"))
		if isCut {
			c.Note("the %s of %s has older lines, beyond --lines or what AWS returns", source, id)
		}
	}
	if len(failed) > 0 {
		return cli.WithHint(errors.Join(failed...), "check the ID; etcd-appliance events shows why an installation has failed")
	}
	return nil
}
