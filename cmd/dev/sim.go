package main

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim"
	"github.com/etcd-appliance/etcd-appliance/sim/check"
	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// newSimCommand runs the simulator: one seed with its trace, or many without.
func newSimCommand() *cobra.Command {
	var seed uint64
	var view simView
	var many campaign
	cmd := &cobra.Command{
		Use:   "sim",
		Short: "run the simulator: many daemons over an AWS and an etcd in memory",
		Long: `Run the real daemon over an AWS and an etcd in memory, in virtual time, with faults
drawn from a seed. One seed prints its trace; many print the first that fails, with
the smallest plan that breaks the same invariant.`,
		Example: `  etcd-appliance-dev sim --seed 1 --html run.html
  etcd-appliance-dev sim --seeds 1000
  etcd-appliance-dev sim --seeds 1000000 --shard 3/16
  etcd-appliance-dev sim replay sim/testdata/regress/L1-99.json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if many.seeds > 0 {
				return many.run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
			}
			return view.show(cmd.OutOrStdout(), world.Options{Seed: seed})
		},
	}
	f := cmd.Flags()
	f.Uint64Var(&seed, "seed", 1, "run this seed and print its trace")
	view.flags(cmd)
	f.IntVar(&many.seeds, "seeds", 0, "run this many seeds on all cores, without traces")
	f.Uint64Var(&many.from, "from", 1, "with --seeds: the first seed")
	f.StringVar(&many.shard, "shard", "1/1", "with --seeds: run part i of n only, as in 3/16")
	f.StringVar(&many.save, "save", "sim/testdata/regress", "with --seeds: where the smallest failing plan is written")
	f.BoolVar(&many.keepGoing, "keep-going", false, "with --seeds: do not stop at the first violation")
	f.DurationVar(&many.shrinkFor, "shrink-for", 0, "with --seeds: shrink each failure for at most this time (default no limit)")
	f.StringVar(&many.fault, "fault", "", "with --seeds: make faults of this class only")
	f.StringVar((*string)(&many.tier), "tier", "", "with --seeds: run all of them in the tier guarantees, accidents or tampering")
	f.BoolVar(&many.coverage, "coverage", false, "with --seeds: print which edges were taken under which faults, and the goals")
	cmd.AddCommand(newSimReplayCommand(), newSimFaultsCommand(), newSimChecksCommand(), newSimScenariosCommand(),
		newSimTraceCommand(), newSimSoakCommand())
	return cmd
}

// newSimFaultsCommand lists the classes of faults.
func newSimFaultsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "faults",
		Short: "list the faults that the simulator makes",
		Args:  cobra.NoArgs,
		Run:   func(cmd *cobra.Command, _ []string) { fmt.Fprint(cmd.OutOrStdout(), fault.FaultTable()) },
	}
}

// newSimChecksCommand lists the invariants.
func newSimChecksCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "checks",
		Short: "list the invariants that the simulator checks",
		Args:  cobra.NoArgs,
		Run:   func(cmd *cobra.Command, _ []string) { fmt.Fprint(cmd.OutOrStdout(), check.Table()) },
	}
}

// newSimReplayCommand runs a saved plan.
func newSimReplayCommand() *cobra.Command {
	var view simView
	cmd := &cobra.Command{
		Use:     "replay FILE",
		Short:   "run a plan file and print its trace",
		Example: "  etcd-appliance-dev sim replay sim/testdata/regress/L1-99.json --html run.html",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			plan, err := sim.ReadPlan(args[0])
			if err != nil {
				return cli.UsageError(err)
			}
			return view.show(cmd.OutOrStdout(), world.Options{Seed: plan.Seed, Plan: &plan})
		},
	}
	view.flags(cmd)
	return cmd
}

// simView has the output options of a single run.
type simView struct {
	quiet bool
	html  string
}

func (v *simView) flags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&v.quiet, "quiet", false, "print no trace")
	cmd.Flags().StringVar(&v.html, "html", "", "also write the trace to this file, as a page for a browser")
}

// show simulates one run and prints it.
func (v *simView) show(out io.Writer, o world.Options) error {
	var entries []result.Entry
	if v.html != "" {
		o.Watch = func(e *result.Entry) { entries = append(entries, *e) }
	}
	if !v.quiet {
		o.Trace = out
	}
	r := sim.Run(o)
	if v.html != "" {
		page, err := os.Create(v.html)
		if err != nil {
			return err
		}
		defer page.Close()
		if err := result.HTML(page, &r, entries); err != nil {
			return err
		}
		if err := page.Close(); err != nil {
			return err
		}
	}
	if r.Violation == nil {
		return nil
	}
	return fmt.Errorf("seed %d breaks invariant %s", r.Plan.Seed, r.Violation.Invariant)
}
