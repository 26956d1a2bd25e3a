package drill

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/smithy-go"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/acts"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// showProgress prints each act when it starts, and twice a minute what it waits for.
func (d *Drill) showProgress() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var showing sync.WaitGroup
	showing.Go(func() {
		for shown, at := 0, time.Now(); wait.Sleep(ctx, 200*time.Millisecond) == nil; {
			all := d.play.Outcomes()
			for ; shown < len(all) && !all[shown].Begun.IsZero(); shown, at = shown+1, time.Now() {
				fmt.Fprintf(d.Out, "step %d of %d: %s\n", shown+1, len(all), all[shown].Title)
			}
			if shown > 0 && time.Since(at) >= 30*time.Second {
				at = time.Now()
				acked := d.client.log.Progress().Acked
				line := fmt.Sprintf("  after %s: %d writes", time.Since(all[shown-1].Begun).Round(time.Second), acked)
				if wrong, _, _ := strings.Cut(all[shown-1].Wrong, "\n"); wrong != "" {
					line += "; " + wrong
				}
				fmt.Fprintln(d.Out, events.Printable(line))
			}
		}
	})
	return func() { cancel(); showing.Wait() }
}

// Report returns the result, for a bug report. It has numbers and codes, and no text of an error:
// those contain names, addresses and the ID of the account. The survey may be nil.
func (d *Drill) Report(program string, failure error, seen *status.Survey) string {
	acked := d.client.log.Progress().Acked
	text := fmt.Sprintf("etcd-appliance %s, etcd %s, %d members, TLS: %t, %d acknowledged writes\n", program, d.version, d.size, d.TLS != nil, acked)
	text += d.play.Table()
	if failure == nil {
		return text + "PASSED\n"
	}
	text += "FAILED"
	outcomes := d.play.Outcomes()
	if i := slices.IndexFunc(outcomes, func(o acts.Outcome) bool { return !o.Over }); i >= 0 {
		text += ": " + outcomes[i].Title
	}
	if call, ok := errors.AsType[*smithy.OperationError](failure); ok {
		text += "\nfailed call: " + call.Service() + " " + call.Operation()
	}
	if refusal, ok := errors.AsType[smithy.APIError](failure); ok {
		text += "\nerror code: " + refusal.ErrorCode()
	}
	if seen != nil {
		text += fmt.Sprintf("\ndaemon %s, verdict: %s, reports: %s", seen.Here.Daemon, seen.Verdict.Title, codesOf(seen))
	}
	return text + "\n"
}

func codesOf(v *status.Survey) (codes []states.Code) {
	reports := slices.Clone(v.Here.Reports)
	for _, other := range v.Others {
		reports = append(reports, other.Status.Reports...)
	}
	for _, r := range reports {
		codes = append(codes, r.Code)
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}
