package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"
)

// seedsPerSecond is far more than any machine simulates, so a later soak starts after the seeds of
// every earlier one.
const seedsPerSecond = 1_000_000

// firstFreshSeed returns a seed that no earlier soak has reached.
func firstFreshSeed(now time.Time) uint64 { return uint64(now.Unix()) * seedsPerSecond }

// newSimSoakCommand runs seeds that the daemon cannot have been tuned to.
func newSimSoakCommand() *cobra.Command {
	c := campaign{shard: "1/1", keepGoing: true, isSoak: true}
	cmd := &cobra.Command{
		Use:   "soak",
		Short: "run seeds that have never been run",
		Long: `Run consecutive seeds, starting at one that is derived from the clock. Each failure is
listed as it occurs, and shrunk at the end.

The command fails for a lost write, a split cluster, wrong data, access that came back, a
panic, or a seed whose two runs differ. It counts other violations, and fails only above 5
in 1,000. After such a violation the seed runs on, so that it cannot hide one of the former.`,
		Example: `  etcd-appliance-dev sim soak --seeds 10000
  etcd-appliance-dev sim soak --seeds 1000000 --for 8h`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c.from = firstFreshSeed(time.Now())
			repeat := fmt.Sprintf("dev sim --from %d --seeds %d --keep-going", c.from, c.seeds)
			if c.tier != "" {
				repeat += " --tier " + string(c.tier)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "starting at seed %d; to repeat: %s\n", c.from, repeat)
			return c.run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.IntVar(&c.seeds, "seeds", 2000, "how many seeds to run")
	f.StringVar((*string)(&c.tier), "tier", "", "run all seeds in the tier guarantees, accidents or tampering")
	f.DurationVar(&c.limit, "for", 0, "start no seed after this time (default no limit)")
	f.DurationVar(&c.shrinkFor, "shrink-for", time.Minute, "shrink each failure for at most this time")
	f.StringVar(&c.save, "save", ".cache/soak", "where the smallest failing plans are written")
	return cmd
}
