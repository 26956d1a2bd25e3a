package result

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/plan"
)

// Cost is the most that clients have lost through a failure, besides the exceptions of the guarantees.
type Cost struct {
	Wait plan.Span // for one write
	Lost plan.Span // of acknowledged writes
	Lag  plan.Span // of the archive
}

// Costs are those of each row of the guarantees.
type Costs map[string]Cost

// Add raises the figures of a row.
func (c *Costs) Add(row string, o Cost) {
	if *c == nil {
		*c = Costs{}
	}
	was := (*c)[row]
	(*c)[row] = Cost{max(was.Wait, o.Wait), max(was.Lost, o.Lost), max(was.Lag, o.Lag)}
}

// TierSummary is the part of a [Summary] that belongs to one tier.
type TierSummary struct {
	Seeds    uint64
	Failed   uint64
	Exceeded uint64            // failed seeds that have exceeded a time of the guarantees
	Excuses  map[string]uint64 // in how many runs a violation was accepted, and why
	Costs    Costs
}

// countTier adds a run to its tier.
func (s *Summary) countTier(r *Result) {
	if s.Tiers == nil {
		s.Tiers = map[plan.Tier]TierSummary{}
	}
	t := s.Tiers[r.Plan.Tier]
	t.Seeds++
	if r.Violation != nil {
		t.Failed++
		if strings.HasPrefix(r.Violation.Invariant, "G") {
			t.Exceeded++
		}
	}
	for why := range r.Excuses { // in any order: sums of integers
		add(&t.Excuses, why, 1)
	}
	for row, cost := range r.Costs { // in any order: maxima by row
		t.Costs.Add(row, cost)
	}
	s.Tiers[r.Plan.Tier] = t
}

func (t *TierSummary) print(out io.Writer, tier plan.Tier) {
	fmt.Fprintf(out, "%s: %d of %d held\n", tier, t.Seeds-t.Failed, t.Seeds)
	if tier == plan.Guarantees {
		fmt.Fprintf(out, "  the times of docs/guarantees.md were exceeded in %d of %d seeds\n", t.Exceeded, t.Seeds)
	}
	if len(t.Costs) > 0 {
		table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "  at most, after\twrites lost\tclients wait\tarchive lags")
		round := func(s plan.Span) time.Duration { return time.Duration(s).Round(time.Second) }
		for _, row := range slices.Sorted(maps.Keys(t.Costs)) {
			c := t.Costs[row]
			fmt.Fprintf(table, "  %s\t%s\t%s\t%s\n", row, round(c.Lost), round(c.Wait), round(c.Lag))
		}
		table.Flush()
	}
	printExcuses(out, t.Excuses)
}

func printExcuses(out io.Writer, excuses map[string]uint64) {
	for _, why := range slices.Sorted(maps.Keys(excuses)) {
		fmt.Fprintf(out, "  excused in %4d: %s\n", excuses[why], why)
	}
}
