package acts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

// Outcome is the progress and the result of an act. Its times count from the trigger.
type Outcome struct {
	Title          string
	Begun          time.Time     // zero before the act
	Healthy, Right time.Duration // until the members were healthy, and until DNS was right too
	Gap            time.Duration // the longest time without an acknowledged write
	Lost           *int          // acknowledged writes; nil if they were not counted
	Wrong          string        // what the act still waits for
	Over           bool
}

// Play performs acts. Any goroutine may read its outcomes.
type Play struct {
	Cluster  Cluster
	Patience time.Duration                      // the timeout of an act
	Lap      func() time.Duration               // returns the longest write gap since its last call
	Lost     func(context.Context) (int, error) // counts the lost writes after each act; may be nil

	mu       sync.Mutex
	outcomes []Outcome
}

// Perform runs the acts, with a pause after each, and stops at the first failure.
func (p *Play) Perform(ctx context.Context, program []Act, pause time.Duration) error {
	p.mu.Lock()
	for _, a := range program {
		p.outcomes = append(p.outcomes, Outcome{Title: a.Title})
	}
	p.mu.Unlock()
	for n, a := range program {
		if err := p.performOne(ctx, n, &a); err != nil {
			return fmt.Errorf("step %d of %d, %s: %w", n+1, len(program), a.Title, err)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pause):
		}
	}
	return nil
}

func (p *Play) performOne(ctx context.Context, n int, a *Act) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(a.Timeout, p.Patience))
	defer cancel()
	p.Lap()
	p.edit(n, func(o *Outcome) { o.Begun = time.Now() })
	err := a.Trigger(ctx)
	if err == nil {
		_, err = p.Cluster.Wait(ctx, func(v *clusterview.View) error { return p.judge(n, a, v) })
	}
	if err == nil && p.Lost != nil {
		err = p.count(ctx, n)
	}
	p.edit(n, func(o *Outcome) { o.Over, o.Gap = err == nil, p.Lap() })
	return err
}

func (p *Play) count(ctx context.Context, n int) error {
	lost, err := p.Lost(ctx)
	if err != nil {
		return err
	}
	if p.edit(n, func(o *Outcome) { o.Lost = &lost }); lost > 0 {
		return fmt.Errorf("%d acknowledged writes are lost", lost)
	}
	return nil
}

// judge records the progress of an act. It returns what is missing until the act is complete.
func (p *Play) judge(n int, a *Act, v *clusterview.View) error {
	healthy, settled := v.Healthy(a.Size), v.Settled(a.Size)
	if healthy == nil && a.Minor != "" {
		healthy = v.Run(a.Minor)
		settled = errors.Join(settled, healthy)
	}
	p.edit(n, func(o *Outcome) {
		since := v.Ended.Sub(o.Begun)
		switch {
		case healthy != nil:
			o.Healthy, o.Right, o.Wrong = 0, 0, healthy.Error()
		case o.Healthy == 0:
			o.Healthy = since
		}
		switch {
		case settled == nil:
			o.Right, o.Wrong = since, ""
		case healthy == nil:
			o.Wrong = settled.Error()
		}
	})
	return settled
}

func (p *Play) edit(n int, change func(*Outcome)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.outcomes[n])
}

// Outcomes returns a copy of the current outcomes.
func (p *Play) Outcomes() []Outcome {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.outcomes)
}

// Table returns the outcomes as text.
func (p *Play) Table() string {
	var b strings.Builder
	row := func(title, healthy, right, gap string, lost any) {
		if fmt.Fprintf(&b, "%-49s %9s %9s %10s", title, healthy, right, gap); p.Lost != nil {
			fmt.Fprintf(&b, " %12v", lost)
		}
		b.WriteString("\n")
	}
	row("", "healthy", "DNS", "write gap", "writes lost")
	for _, o := range p.Outcomes() {
		var lost any = "-"
		if o.Lost != nil {
			lost = *o.Lost
		}
		row(o.Title, Seconds(o.Healthy), Seconds(o.Right), Gap(o.Gap), lost)
	}
	return b.String()
}

// Seconds formats a time of an outcome.
func Seconds(d time.Duration) string {
	if d == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f s", d.Seconds())
}

// Gap formats the longest time without a write.
func Gap(d time.Duration) string {
	switch {
	case d < time.Millisecond: // the clients have ended
		return "-"
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return Seconds(d)
}
