package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim"
	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// ciSeeds is the number of seeds that reach every goal. A campaign of all tiers with at least as many seeds fails if it misses one.
const ciSeeds = 1000

// garbage is the GC percentage for simulations. A run creates much garbage and keeps little, so more memory saves time for the collector.
const garbage = 800

// twice says how often a seed is run twice, to prove that runs are repeatable: once in so many seeds.
const twice = 100

// campaign simulates a range of seeds, or a part of it, on all cores.
type campaign struct {
	seeds     int
	from      uint64
	shard     string
	save      string
	keepGoing bool
	coverage  bool
	isSoak    bool                         // the seeds are new, so rare violations without a harm are only counted
	limit     time.Duration                // time after which no run starts; 0: no limit
	shrinkFor time.Duration                // each failure; 0: no limit
	planOf    func(seed uint64) *plan.Plan // nil: drawn from the seed
	tier      plan.Tier                    // empty: each seed has its own
	fault     string
	kind      *plan.Kind // the only class of faults; nil: drawn from the seed

	begun       time.Time
	part, parts uint64

	mu        sync.Mutex
	next      uint64 // seeds that were started
	sum       result.Summary
	failed    []result.Result
	different error // a seed whose two runs differ
}

func (c *campaign) run(ctx context.Context, out, errOut io.Writer) error {
	if _, err := fmt.Sscanf(c.shard, "%d/%d", &c.part, &c.parts); err != nil || c.part < 1 || c.part > c.parts {
		return cli.UsageError(fmt.Errorf("--shard %s: want i/n with i from 1 to n", c.shard))
	}
	if err := c.tier.UnmarshalText([]byte(c.tier)); err != nil {
		return cli.UsageError(fmt.Errorf("--tier: %w", err))
	}
	if c.fault != "" {
		kind, err := fault.KindNamed(c.fault)
		if c.kind = &kind; err != nil {
			return cli.UsageError(fmt.Errorf("--fault: %w (dev sim faults lists them)", err))
		}
	}
	defer debug.SetGCPercent(debug.SetGCPercent(garbage))
	bar := startProgress(errOut, c.line)
	c.begun = time.Now()
	var all sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		all.Go(func() {
			for seed, more := c.take(); more && ctx.Err() == nil; seed, more = c.take() {
				c.one(out, seed)
			}
		})
	}
	all.Wait()
	bar.stop()
	c.sum.Seconds = time.Since(c.begun).Seconds()
	if err := c.report(ctx, out); err != nil || ctx.Err() == nil {
		return err
	}
	return fmt.Errorf("interrupted after %d of %d runs", c.sum.Seeds, c.all())
}

// all returns the number of runs of this shard.
func (c *campaign) all() uint64 { return (uint64(c.seeds) + c.parts - c.part) / c.parts }

// take returns the next seed of this shard.
func (c *campaign) take() (seed uint64, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := c.next*c.parts + c.part - 1
	late := c.limit > 0 && time.Since(c.begun) > c.limit
	if i >= uint64(c.seeds) || late || c.different != nil || len(c.failed) > 0 && !c.keepGoing {
		return 0, false
	}
	c.next++
	return c.from + i, true
}

func (c *campaign) one(out io.Writer, seed uint64) {
	o := world.Options{Seed: seed}
	switch {
	case c.planOf != nil:
		o.Plan = c.planOf(seed)
	case c.kind != nil:
		plan := fault.Alone(seed, *c.kind)
		o.Plan = &plan
	case c.tier != "":
		o.Plan = new(fault.DrawIn(c.tier, seed))
	}
	defer func() {
		if p := recover(); p != nil {
			panic(fmt.Sprintf("seed %d: %v", seed, p))
		}
	}()
	r := sim.Run(o)
	again := r
	if seed%twice == 0 {
		again = sim.Run(o)
	}
	failure := r
	if c.keepGoing {
		if harmful, isFound := sim.FindHarm(&r); isFound {
			failure = harmful
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sum.Count(&r)
	if seed%twice == 0 {
		c.sum.Twice++
	}
	if again.Hash != r.Hash || again.Events != r.Events {
		c.different = fmt.Errorf("seed %d: two runs differ: %d events with hash %x, %d with %x", seed, r.Events, r.Hash, again.Events, again.Hash)
	}
	if r.Violation != nil {
		c.failed = append(c.failed, failure)
		if c.keepGoing { // shrinking takes long, and comes at the end
			fmt.Fprintf(out, "%s: %v\n", r.Plan.Group(), failure.Violation)
		}
	}
}

// report prints the results.
func (c *campaign) report(ctx context.Context, out io.Writer) error {
	slices.SortFunc(c.failed, func(a, b result.Result) int { return cmp.Compare(a.Plan.Seed, b.Plan.Seed) })
	if !c.keepGoing && len(c.failed) > 1 {
		c.failed = c.failed[:1] // the others were running when the first one failed
	}
	for i := range c.failed {
		begun := time.Now()
		late := func() bool { return ctx.Err() != nil || c.shrinkFor > 0 && time.Since(begun) > c.shrinkFor }
		c.sum.Violations = append(c.sum.Violations, sim.ExplainUntil(out, &c.failed[i], c.save, late))
	}
	c.sum.Print(out)
	if c.coverage {
		c.sum.Coverage.Print(out)
	}
	return errors.Join(c.different, c.verdict(out))
}

// verdict returns an error if a run failed, or if enough seeds missed a goal. New seeds can miss one
// by chance, so a soak only prints that.
func (c *campaign) verdict(out io.Writer) error {
	s := &c.sum
	var missed error
	isLarge := s.Of == "" && s.Seeds >= ciSeeds && len(s.Tiers) != 1
	if goals := s.Coverage.Missed(); isLarge && len(goals) > 0 {
		missed = fmt.Errorf("in %d seeds it never happened that %s", s.Seeds, goals[0])
	}
	switch {
	case c.isSoak:
		if missed != nil {
			fmt.Fprintln(out, missed)
		}
		return s.SoakVerdict()
	case len(s.Violations) > 0:
		return &s.Violations[0]
	}
	return missed
}
