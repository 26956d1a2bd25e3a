package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim"
	"github.com/etcd-appliance/etcd-appliance/sim/scenario"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// newSimScenariosCommand runs the scenarios with every fault at every command.
func newSimScenariosCommand() *cobra.Command {
	var many campaign
	var pairs bool
	cmd := &cobra.Command{
		Use:   "scenarios [NAMES...]",
		Short: "run the scenarios with each single fault at each command, or with each pair of faults",
		Long: `Run the scenarios of sim/scenario/testdata, or only the named ones, once for each
command of each daemon and each fault that can happen there: the daemon dies before the
command, after it, or after the response; the response is lost; the daemon is paused; its
instance is terminated.`,
		Example: `  etcd-appliance-dev sim scenarios
  etcd-appliance-dev sim scenarios --pairs --for 10m --shard 3/16
  etcd-appliance-dev sim scenarios replace_leader --keep-going`,
		RunE: func(cmd *cobra.Command, names []string) error {
			all, err := sim.NewCombinations(names, pairs)
			if err != nil {
				return cli.UsageError(err)
			}
			many.sum.Of = map[bool]string{false: "single faults", true: "pairs of faults"}[pairs]
			many.from, many.seeds, many.planOf = 1, int(all.Len()), all.Plan
			return many.run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.BoolVar(&pairs, "pairs", false, "combine two faults instead of one")
	f.DurationVar(&many.limit, "for", 0, "stop after this time, with a sample of all combinations")
	f.StringVar(&many.shard, "shard", "1/1", "run part i of n only, as in 3/16")
	f.StringVar(&many.save, "save", "sim/testdata/regress", "where the smallest failing plan is written")
	f.BoolVar(&many.keepGoing, "keep-going", false, "do not stop at the first violation")
	f.BoolVar(&many.coverage, "coverage", false, "print which edges were taken under which faults, and the goals")
	return cmd
}

// newSimTraceCommand runs one scenario and prints its trace.
func newSimTraceCommand() *cobra.Command {
	var view simView
	cmd := &cobra.Command{
		Use:     "trace NAME",
		Short:   "run a scenario without other faults and print its trace",
		Example: "  etcd-appliance-dev sim trace replace_leader --html run.html",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			all, err := scenario.All()
			if err != nil {
				return err
			}
			for i := range all {
				if all[i].Name == args[0] {
					return view.show(cmd.OutOrStdout(), world.Options{Plan: &all[i].Plan})
				}
			}
			return cli.UsageError(fmt.Errorf("no scenario is called %q", args[0]))
		},
	}
	view.flags(cmd)
	return cmd
}
