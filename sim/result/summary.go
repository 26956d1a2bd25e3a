package result

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/plan"
)

// Summary is the outcome of many runs. Summaries of parts of a campaign can be merged.
type Summary struct {
	Of         string                    `json:"of,omitempty"` // what was run; empty: seeds
	Seeds      uint64                    `json:"seeds"`
	Twice      uint64                    `json:"run_twice"` // of them; both runs were the same
	Events     uint64                    `json:"events"`
	Hash       uint64                    `json:"hash"` // the sum of the hashes of all runs, which does not depend on their order
	Simulated  time.Duration             `json:"-"`
	Hours      float64                   `json:"simulated_hours"`
	Seconds    float64                   `json:"seconds"` // of real time, on all machines together
	Coverage   Coverage                  `json:"coverage"`
	Excused    map[string]uint64         `json:"excused"` // how many runs did not have to converge, by reason
	Excuses    map[string]uint64         `json:"excuses"` // in how many runs a check was excused, by invariant and excuse
	Tiers      map[plan.Tier]TierSummary `json:"tiers,omitempty"`
	Violations []Broken                  `json:"violations"`
}

// Broken is a violation, and how to replay it.
type Broken struct {
	Seed      uint64    `json:"seed"`
	Scenario  string    `json:"scenario,omitempty"`
	Invariant string    `json:"invariant"`
	Detail    string    `json:"detail"`
	At        plan.Span `json:"at"`
	Faults    int       `json:"faults"` // of the minimal plan
	File      string    `json:"file,omitempty"`
}

// run names the run with the violation.
func (b *Broken) run() string {
	if b.Scenario != "" {
		return "scenario " + b.Scenario
	}
	return fmt.Sprintf("seed %d", b.Seed)
}

func (b *Broken) Error() string { return b.run() + " breaks invariant " + b.Invariant }

// Count adds a run.
func (s *Summary) Count(r *Result) {
	s.Seeds++
	s.Events += r.Events
	s.Hash += r.Hash
	s.Simulated += r.Simulated
	s.Hours = s.Simulated.Hours()
	s.Coverage.Add(&r.Coverage)
	if r.Plan.Tier != "" {
		s.addTier(r.Plan.Tier, summaryOf(r))
	}
	if r.Excused != "" {
		add(&s.Excused, r.Excused, 1)
	}
	for why := range r.Excuses { // in any order: sums of integers
		add(&s.Excuses, why, 1)
	}
}

func add(counts *map[string]uint64, key string, n uint64) {
	if *counts == nil {
		*counts = map[string]uint64{}
	}
	(*counts)[key] += n
}

// Merge adds another summary.
func (s *Summary) Merge(o *Summary) {
	s.Of = cmp.Or(s.Of, o.Of)
	s.Seeds += o.Seeds
	s.Twice += o.Twice
	s.Events += o.Events
	s.Hash += o.Hash
	s.Simulated += o.Simulated
	s.Hours += o.Hours
	s.Seconds += o.Seconds
	s.Coverage.Add(&o.Coverage)
	for why, n := range o.Excused { // in any order: sums of integers
		add(&s.Excused, why, n)
	}
	for why, n := range o.Excuses { // in any order: sums of integers
		add(&s.Excuses, why, n)
	}
	for tier, t := range o.Tiers { // in any order: each has its own sums
		s.addTier(tier, t)
	}
	s.Violations = append(s.Violations, o.Violations...)
	slices.SortStableFunc(s.Violations, func(a, b Broken) int { return cmp.Compare(a.Seed, b.Seed) })
}

// JSON writes the summary.
func (s *Summary) JSON() []byte {
	text, _ := json.MarshalIndent(s, "", "  ") // nothing in it can fail
	return append(text, '\n')
}

const hoursOfYear = 365 * 24

// Print writes the summary for people.
func (s *Summary) Print(out io.Writer) {
	runs := cmp.Or(s.Of, "seeds")
	held := fmt.Sprintf("%d %s held every invariant", s.Seeds, runs)
	if n := len(s.Violations); n > 0 {
		held = fmt.Sprintf("%d of %d %s broke an invariant", n, s.Seeds, runs)
	}
	excused := uint64(0)
	for _, n := range s.Excused { // in any order: a sum of integers
		excused += n
	}
	var faults uint64
	for _, n := range s.Coverage.Faults { // in any order: a sum of integers
		faults += n
	}
	fmt.Fprintf(out, "%s (%d excused from converging): %.1f M events; %.0f simulated hours (%.3f years) with %d faults (%.0f an hour) in %s; %.2f M events/s; hash %016x\n",
		held, excused, float64(s.Events)/1e6, s.Hours, s.Hours/hoursOfYear, faults, float64(faults)/max(s.Hours, 1e-9),
		time.Duration(s.Seconds*1e9).Round(time.Millisecond), float64(s.Events)/1e6/max(s.Seconds, 1e-9), s.Hash)
	if s.Twice > 0 {
		fmt.Fprintf(out, "%d %s were run twice, and both runs were the same event for event\n", s.Twice, runs)
	}
	for _, tier := range plan.Tiers() {
		if t, has := s.Tiers[tier]; has {
			t.print(out, tier)
		}
	}
	if len(s.Tiers) == 0 {
		printExcuses(out, s.Excuses)
	}
	for _, v := range s.Violations {
		fmt.Fprintf(out, "  %s breaks %s: %s %s\n", v.run(), v.Invariant, v.Detail, v.File)
	}
}
