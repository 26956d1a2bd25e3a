package sim

import (
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/check"
	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// explained is how many events of a failure are printed. The command that replays it prints all.
const explained = 15

// Explain shrinks a failure, writes the smallest plan to a directory, and prints the invariant, the plan, the command that replays it, and
// the end of the trace.
func Explain(out io.Writer, r *result.Result, dir string) result.Broken {
	return ExplainUntil(out, r, dir, nil)
}

// ExplainUntil is [Explain], and stops shrinking once late reports true.
func ExplainUntil(out io.Writer, r *result.Result, dir string, late func() bool) result.Broken {
	small := (&shrinker{late: late}).shrink(*r)
	b := result.Broken{
		Seed:      r.Plan.Seed,
		Scenario:  r.Plan.Scenario,
		Invariant: r.Violation.Invariant,
		Harm:      check.HarmOf(r.Violation.Invariant),
		Detail:    small.Violation.Detail,
		At:        plan.Span(small.Violation.At),
		Faults:    len(small.Faults),
	}
	fmt.Fprintf(out, "%s\n%s\n%d faults happened, of which %d are enough\n", small.Violation.Error(), r.Plan, len(r.Faults), len(small.Faults))
	path := filepath.Join(dir, b.Invariant+"-"+name(&r.Plan)+".json")
	err := os.MkdirAll(dir, 0o755)
	if err == nil {
		err = os.WriteFile(path, small.Plan.JSON(), 0o644)
	}
	switch {
	case err != nil:
		fmt.Fprintf(out, "the plan could not be kept: %v\n%s", err, small.Plan.JSON())
	default:
		b.File = path
		fmt.Fprintf(out, "%splan:   %s\nreplay: go run ./cmd/dev sim replay %s\n", small.Plan.JSON(), path, path)
	}
	// With --fault, the seed alone is another run.
	if drawn := fault.Draw(b.Seed); b.Scenario == "" && !r.Plan.OnlyHarm && drawn.String() == r.Plan.String() {
		fmt.Fprintf(out, "drawn:  go run ./cmd/dev sim --seed %d\n", b.Seed)
	}
	fmt.Fprintln(out)
	var entries []result.Entry
	Run(world.Options{Plan: &small.Plan, Watch: func(e *result.Entry) { entries = append(entries, *e) }})
	last, left := result.Last(entries, explained)
	if left > 0 {
		fmt.Fprintf(out, "  (%d earlier events are left out)\n", left)
	}
	for i := range last {
		fmt.Fprintln(out, last[i].Line())
	}
	fmt.Fprintln(out)
	return b
}

// name is the plan's part of the name of a file: its seed, or its scenario and a hash.
func name(p *plan.Plan) string {
	if p.Scenario == "" {
		return fmt.Sprint(p.Seed)
	}
	h := fnv.New32a()
	_, _ = h.Write(p.JSON())
	return fmt.Sprintf("%s-%08x", p.Scenario, h.Sum32())
}

// shrinkEvents is how many events are replayed at most to make a plan smaller. That takes a minute or two.
const shrinkEvents = 50_000_000

// shrinker makes a plan smaller for as long as it violates the same invariant.
type shrinker struct {
	options   world.Options
	late      func() bool // nil: there is no time limit
	invariant string
	best      result.Result // of the smallest plan so far
	events    uint64        // replayed so far
}

// shrink finds a smaller plan that violates the same invariant, by delta debugging over the faults
// that happened (Zeller's ddmin), and then over the rest of the plan. It returns the run of that
// plan, or the run itself if a replay of its faults does not violate the invariant.
func (s *shrinker) shrink(r result.Result) result.Result {
	if r.Violation == nil {
		return r
	}
	s.invariant, s.best = r.Violation.Invariant, r
	p := r.Plan
	p.Mode = "" // a list of faults replaces both
	p.Rates = nil
	if !s.breaks(p, r.Faults) {
		return r
	}
	for before := -1; before != len(s.best.Plan.Only); { // each removal can make something else superfluous
		before = len(s.best.Plan.Only)
		s.rest()
		s.byStep()
		s.byKind()
		s.byPart()
	}
	return s.best
}

// reachedLimit reports whether the limit of events or of time is reached.
func (s *shrinker) reachedLimit() bool {
	return s.events >= shrinkEvents || s.late != nil && s.best.Plan.Only != nil && s.late() // the first replay lists the faults
}

// breaks replays the plan with these faults only, and keeps it if it violates the invariant.
func (s *shrinker) breaks(p plan.Plan, only []plan.Fault) bool {
	if s.reachedLimit() {
		return false
	}
	p.Only = append([]plan.Fault{}, only...)
	o := s.options
	o.Plan = &p
	r := Run(o)
	s.events += r.Events
	if r.Violation == nil || r.Violation.Invariant != s.invariant {
		return false
	}
	// A fault that was listed and did not happen is no part of the failure.
	r.Plan.Only = append([]plan.Fault{}, r.Faults...)
	s.best = r
	return true
}

// byKind leaves out all faults of a class at once: most runs have hundreds that do not matter.
func (s *shrinker) byKind() {
	var tried []plan.Kind
	for _, e := range slices.Clone(s.best.Plan.Only) {
		k := e.Kind
		if slices.Contains(tried, k) {
			continue
		}
		tried = append(tried, k)
		all := s.best.Plan.Only
		rest := slices.DeleteFunc(slices.Clone(all), func(e plan.Fault) bool { return e.Kind == k })
		if len(rest) < len(all) {
			s.breaks(s.best.Plan, rest)
		}
	}
}

// byPart is ddmin: it leaves out one part of the list after the other, in smaller and smaller parts down to single faults.
func (s *shrinker) byPart() {
	for parts := 2; len(s.best.Plan.Only) > 0; {
		all := s.best.Plan.Only
		size := (len(all) + parts - 1) / parts
		smaller := false
		for from := 0; from < len(all) && !smaller && !s.reachedLimit(); from += size {
			to := min(from+size, len(all))
			smaller = s.breaks(s.best.Plan, slices.Concat(all[:from], all[to:]))
		}
		switch {
		case smaller:
			parts = max(2, min(parts-1, len(s.best.Plan.Only)))
		case size == 1:
			return
		default:
			parts = min(2*parts, len(all))
		}
	}
}

// rest tries a simpler group: without the archive, the hook, a change of the configuration, and the time after the last fault.
func (s *shrinker) rest() {
	if s.best.Plan.Tier == plan.Guarantees { // its numbers hold only for its stack
		return
	}
	for _, simpler := range []func(*plan.Plan){
		func(p *plan.Plan) { p.Stack = false },
		dropArchive,
		func(p *plan.Plan) { p.Hook = false },
		func(p *plan.Plan) { p.Drain = 0 },
		func(p *plan.Plan) { p.Latency = 0 },
		func(p *plan.Plan) { p.Answers = awsfake.Answers{} },
		func(p *plan.Plan) { p.Newer = 0 },
		func(p *plan.Plan) { p.Rekey = 0 },
		func(p *plan.Plan) { p.Long = false },
		func(p *plan.Plan) { p.Claim = "route53" },
		func(p *plan.Plan) { p.Nodes = 1 },
		func(p *plan.Plan) { p.Nodes = min(3, p.Nodes) },
		func(p *plan.Plan) { p.Chaos = min(p.Chaos, lastFault(p)+plan.Span(time.Minute)) },
		func(p *plan.Plan) { p.Quiet = min(p.Quiet, plan.Span(time.Minute)) },
	} {
		p := s.best.Plan
		if simpler(&p); !samePlan(&p, &s.best.Plan) {
			s.breaks(p, p.Only)
		}
	}
}

// byStep leaves out steps of the script, the last first, but those that demand a whole cluster.
func (s *shrinker) byStep() {
	if s.invariant == "L1" {
		return // without the step that ends a fault, such as heal, no cluster becomes whole
	}
	for i := len(s.best.Plan.Script) - 1; i >= 0; i-- {
		p := s.best.Plan
		if p.Script[i] != "stabilize" {
			p.Script = slices.Delete(slices.Clone(p.Script), i, i+1)
			s.breaks(p, p.Only)
		}
	}
}

func lastFault(p *plan.Plan) (last plan.Span) {
	for _, e := range p.Only {
		last = max(last, e.At+e.For)
	}
	return last
}

func samePlan(a, b *plan.Plan) bool {
	return a.Stack == b.Stack && a.Archive == b.Archive && a.Hook == b.Hook && a.Drain == b.Drain && a.Latency == b.Latency && a.Answers == b.Answers && a.Newer == b.Newer && a.Rekey == b.Rekey && a.Long == b.Long && a.Claim == b.Claim && a.Nodes == b.Nodes && a.Chaos == b.Chaos && a.Quiet == b.Quiet
}

// dropArchive also turns the automatic restore off. Without an archive it can only fail, which would
// replace the violation that is being shrunk.
func dropArchive(p *plan.Plan) {
	p.Archive = 0
	if p.Loss == states.RestoreOnTotalLoss {
		p.Loss = states.HaltOnTotalLoss
	}
}
