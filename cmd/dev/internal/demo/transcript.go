package demo

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/acts"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// transcript prints the demo as lines, each with the time since the start.
type transcript struct {
	out       io.Writer
	printed   []acts.Outcome
	decisions int
}

func newTranscript(out io.Writer) *transcript { return &transcript{out: out} }

func (t *transcript) run(ctx context.Context, p *play) error {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done(): // print the last events
		case <-tick.C:
		}
		if err := t.print(p); err != nil {
			return err
		}
	}
	return nil
}

// event is a line of the transcript.
type event struct {
	at   time.Time
	text string
}

// print prints new events: started acts, decisions and completed acts.
func (t *transcript) print(p *play) error {
	outcomes, decisions := p.Outcomes(), p.rig.Decisions()
	var events []event
	for n, o := range outcomes {
		var before acts.Outcome
		if n < len(t.printed) {
			before = t.printed[n]
		}
		name := fmt.Sprintf("act %d of %d", n+1, len(outcomes))
		if before.Begun.IsZero() && !o.Begun.IsZero() {
			events = append(events, event{o.Begun, name + ": " + o.Title})
		}
		if o.Over && !before.Over {
			events = append(events, event{o.Begun.Add(o.Right), fmt.Sprintf("%s completed: cluster healthy after %s, DNS up to date after %s, longest time without a write %s",
				name, acts.Seconds(o.Healthy), acts.Seconds(o.Right), acts.Gap(o.Gap))})
		}
	}
	for _, d := range decisions[t.decisions:] {
		events = append(events, event{d.At, decisionText(d)})
	}
	slices.SortStableFunc(events, func(a, b event) int { return a.at.Compare(b.at) })
	for _, e := range events {
		if _, err := fmt.Fprintf(t.out, "%s  %s\n", clock(e.at.Sub(p.begun)), e.text); err != nil {
			return err
		}
	}
	t.printed, t.decisions = outcomes, len(decisions)
	return nil
}

// decisionText returns a decision as one line.
func decisionText(d rig.Decision) string {
	if d.Report != "" {
		return short(d.Instance) + "  reports " + d.Report + ": " + d.Message
	}
	var b strings.Builder
	b.WriteString(short(d.Instance) + "  ")
	b.WriteString(states.State(d.To).Activity() + ": " + strings.TrimPrefix(d.Why, "leader: "))
	if len(d.Commands) > 0 {
		b.WriteString("; commands: " + strings.Join(d.Commands, ", "))
	}
	return b.String()
}

// short shortens the ID of an instance. The IDs in a demo still differ.
func short(id string) string { return id[:min(len(id), 10)] }

// clock formats a duration like 01:23.4.
func clock(d time.Duration) string {
	tenths := max(0, d).Milliseconds() / 100
	return fmt.Sprintf("%02d:%02d.%d", tenths/600, tenths/10%60, tenths%10)
}
