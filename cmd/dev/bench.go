package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// benchSize is the number of instances of a cluster.
const benchSize = 3

// bench measures pairs of clusters, which run side by side so that both have the same conditions.
type bench struct {
	rig      rig.Options
	before   string // minor from which the upgrade starts; empty if its server is not installed
	gib      float64
	rounds   int
	seeds    int
	rest     time.Duration
	load     loadOptions
	clusters int // started until now
	table    benchTable
	progress io.Writer
}

type benchPart struct {
	name    string
	measure func(*bench, context.Context) error
}

// benchParts are measured in each round, in the order of the table.
var benchParts = []benchPart{
	{"requests", (*bench).measureUsualRequests},
	{"writes", (*bench).measureWrites},
	{"cluster", (*bench).measureCluster},
	{"loss", (*bench).measureLosses},
	{"upgrade", (*bench).measureUpgrade},
	{"archive", (*bench).measureArchive},
	{"watcher", (*bench).measureWatcher},
}

// namedParts are those that --only accepts.
var namedParts = slices.Concat(benchParts, []benchPart{
	{"operations", (*bench).measureCluster},
	{"other-requests", (*bench).measureOtherRequests},
	{"rest", (*bench).measureOnlyRest},
	{"restore", (*bench).measureOnlyRestores},
	{"tls", (*bench).measureTLS},
	{"daemon", (*bench).measureDaemon},
	{"refresh", (*bench).measureRefresh},
	{"load", (*bench).measureLoad},
	{"simulator", (*bench).measureSimulator},
})

// newBenchCommand measures what the daemon adds to what etcd itself needs.
func newBenchCommand() *cobra.Command {
	b := &bench{}
	c := cloudFlags{size: benchSize}
	var only, page string
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "measure the daemon beside bare etcd servers, and print a table",
		Long: `Form, repair, upgrade and restore clusters of real etcd processes in an AWS on loopback,
and print a table of what it took. Beside each cluster runs one that is compared with it.
docs/dev/performance.md explains the table. A round takes 12 minutes. The command fails if a
result is more than a fifth worse than its target, or if writes without an
archive are more than 5 % slower than those of bare etcd.`,
		Example: "  etcd-appliance-dev bench --rounds 1 --only upgrade",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if page != "" {
				if only != "" {
					return cli.UsageError(cli.WithHint(errors.New("--write needs the whole table, and --only measures a part"), "leave one of them out"))
				}
				if err := writeTable(page, nil); err != nil { // before half an hour of measurements
					return err
				}
			}
			ctx, release := holdSignals(cmd.Context())
			defer release()
			b.progress = cmd.ErrOrStderr()
			if (only == "simulator" || only == "load") && !cmd.Flags().Changed("rounds") {
				b.rounds = 1
			}
			if only == "load" && !cmd.Flags().Changed("gib") {
				b.gib = b.load.gib
			}
			var err error
			if only == "simulator" { // it needs no servers
				if err = b.run(ctx, only); err == nil {
					_, err = fmt.Fprint(cmd.OutOrStdout(), b.table.String())
				}
				return err
			}
			if b.rig, err = c.rigOptions(cmd); err != nil {
				return err
			}
			b.rig = c.stack(b.rig)
			b.before, _ = c.before(b.rig.EtcdDir)
			// Keep the binary open, because a build can replace the file.
			daemon, err := os.Open(b.rig.Daemon)
			if err != nil {
				return err
			}
			defer daemon.Close()
			b.rig.Daemon = fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), daemon.Fd())
			if err := b.run(ctx, only); err != nil {
				return err
			}
			text := b.describe() + b.table.String()
			if page != "" {
				err = writeTable(page, &text)
			} else {
				_, err = fmt.Fprint(cmd.OutOrStdout(), text)
			}
			return errors.Join(err, b.table.missed(b.gib))
		},
	}
	flags := cmd.Flags()
	c.add(flags)
	c.addStack(flags)
	config.AddSetting(flags, "rounds", &b.rounds, "5", config.ParseCount).Usage = "number of measurements of each figure"
	config.AddSetting(flags, "only", &only, "", config.Optional(parseBenchPart)).Usage = "measure only this part: " + benchPartNames()
	flags.Float64Var(&b.gib, "gib", 0, "load test: GiB of data in each cluster, up to 6; needs 10 times as much disk")
	config.AddSetting(flags, "rest", &b.rest, "60s", config.ParseDuration).Usage = "how long to measure an idle daemon"
	config.AddSetting(flags, "seeds", &b.seeds, "200", config.ParseCount).Usage = "with --only simulator: number of clusters"
	flags.Float64Var(&b.load.gib, "load-gib", 2, "with --only load: the default of --gib")
	flags.StringVar(&b.load.only, "load-case", "", "with --only load: only the cases whose names contain this")
	config.AddSetting(flags, "load-rate", &b.load.rate, "300", config.ParseCount).Usage = "with --only load: writes per second, and as many reads"
	config.AddSetting(flags, "load-lists", &b.load.lists, "60s", config.ParseDuration).Usage = "with --only load: how long clients list large ranges"
	flags.StringVar(&page, "write", "", "update the table in this Markdown file instead of printing it")
	return cmd
}

func benchPartNames() string {
	var names []string
	for _, p := range namedParts {
		names = append(names, p.name)
	}
	return strings.Join(names, ", ")
}

func parseBenchPart(text string) (string, error) {
	for _, p := range namedParts {
		if p.name == text {
			return text, nil
		}
	}
	return "", config.Refuse("is not a part of the benchmark", "give one of "+benchPartNames())
}

// run measures all parts, or only one.
func (b *bench) run(ctx context.Context, only string) error {
	b.rig.Look = 24 * time.Hour // the benchmark looks at the cluster itself, only while it measures
	if b.gib > 0 {
		b.rig.EtcdArgs = []string{"--quota-backend-bytes=8589934592"} // the maximum that etcd recommends
	}
	parts := benchParts
	if only != "" {
		parts = namedParts
	}
	for round := range b.rounds {
		for _, p := range parts {
			if only != "" && only != p.name {
				continue
			}
			b.say("round %d of %d: %s", round+1, b.rounds, p.name)
			err := p.measure(b, ctx)
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
		}
	}
	return nil
}

// add records one measurement for the table.
func (b *bench) add(c *benchCluster, name, unit string, value float64) {
	b.table.add(name, unit, c.baseline, value)
	kind := "measured"
	if c.baseline {
		kind = "baseline"
	}
	b.say("  %s  %s: %s %s", kind, name, number(value), unit)
}

// say prints the progress with the time.
func (b *bench) say(format string, args ...any) {
	fmt.Fprintf(b.progress, time.Now().Format("15:04:05 ")+format+"\n", args...)
}
