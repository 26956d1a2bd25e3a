package result

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/plan"
)

// Cost is the most that clients have lost through a failure, besides the exceptions of the guarantees.
type Cost struct {
	Wait plan.Span `json:"wait"` // for one write
	Lost plan.Span `json:"lost"` // of acknowledged writes
	Lag  plan.Span `json:"lag"`  // of the archive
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
	Seeds   uint64            `json:"seeds"`
	Failed  uint64            `json:"failed"`
	Excuses map[string]uint64 `json:"excuses"` // in how many runs a violation was accepted, and why
	Costs   Costs             `json:"costs,omitempty"`
}

func summaryOf(r *Result) TierSummary {
	t := TierSummary{Seeds: 1, Costs: r.Costs}
	if r.Violation != nil {
		t.Failed++
	}
	for why := range r.Excuses { // in any order: sums of integers
		add(&t.Excuses, why, 1)
	}
	return t
}

// addTier adds runs of a tier.
func (s *Summary) addTier(tier plan.Tier, o TierSummary) {
	if s.Tiers == nil {
		s.Tiers = map[plan.Tier]TierSummary{}
	}
	t := s.Tiers[tier]
	t.Seeds, t.Failed = t.Seeds+o.Seeds, t.Failed+o.Failed
	for why, n := range o.Excuses { // in any order: sums of integers
		add(&t.Excuses, why, n)
	}
	for row, cost := range o.Costs { // in any order: maxima by row
		t.Costs.Add(row, cost)
	}
	s.Tiers[tier] = t
}

func (t *TierSummary) print(out io.Writer, tier plan.Tier) {
	fmt.Fprintf(out, "%s: %d of %d held\n", tier, t.Seeds-t.Failed, t.Seeds)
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
