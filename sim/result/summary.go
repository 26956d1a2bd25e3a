package result

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/plan"
)

// Summary is the outcome of many runs.
type Summary struct {
	Of         string // what was run; empty: seeds
	Seeds      uint64
	Twice      uint64 // seeds that were run twice, with equal runs
	Events     uint64
	Hash       uint64 // the sum of the hashes of all runs, which does not depend on their order
	Simulated  time.Duration
	Seconds    float64 // of real time
	Coverage   Coverage
	Excused    map[string]uint64 // how many runs did not have to converge, by reason
	Excuses    map[string]uint64 // in how many runs a check was excused, by invariant and excuse
	Tiers      map[plan.Tier]TierSummary
	Violations []Broken
}

// Broken is a violation, and how to replay it.
type Broken struct {
	Seed      uint64
	Scenario  string
	Invariant string
	Harm      Harm // empty if it is none
	Detail    string
	At        plan.Span
	Faults    int // of the minimal plan
	File      string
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
	s.Coverage.Add(&r.Coverage)
	if r.Plan.Tier != "" {
		s.countTier(r)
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
	hours := s.Simulated.Hours()
	fmt.Fprintf(out, "%s (%d excused from converging): %.1f M events; %.0f simulated hours (%.3f years) with %d faults (%.0f an hour) in %s; %.2f M events/s; hash %016x\n",
		held, excused, float64(s.Events)/1e6, hours, hours/hoursOfYear, faults, float64(faults)/max(hours, 1e-9),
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
	var broken map[string]uint64
	for _, v := range s.Violations {
		fmt.Fprintf(out, "  %s breaks %s: %s %s\n", v.run(), v.Invariant, v.Detail, v.File)
		add(&broken, v.Invariant, 1)
	}
	for _, invariant := range slices.Sorted(maps.Keys(broken)) {
		fmt.Fprintf(out, "%s was broken in %d of %d %s\n", invariant, broken[invariant], s.Seeds, runs)
	}
}

// toleratedIn1000 is how many of 1,000 new seeds may break an invariant without a harm.
const toleratedIn1000 = 5

// SoakVerdict returns an error for any harm, and for too many other violations.
func (s *Summary) SoakVerdict() error {
	if i := slices.IndexFunc(s.Violations, func(b Broken) bool { return b.Harm != "" }); i >= 0 {
		return fmt.Errorf("%w, which is %s", &s.Violations[i], s.Violations[i].Harm)
	}
	if n := uint64(len(s.Violations)); n*1000 > toleratedIn1000*s.Seeds {
		return fmt.Errorf("%d of %d seeds break an invariant: more than %d in 1,000", n, s.Seeds, toleratedIn1000)
	}
	return nil
}
