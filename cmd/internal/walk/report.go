package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aws/smithy-go"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/acts"
)

// reportOf returns the report. Like the drill's, it has numbers and codes, and no text of an error:
// those contain names, addresses and the ID of the account.
func (w *walk) reportOf(version string, s *seen, failure error, left leftovers, cleanupErr error) string {
	var b strings.Builder
	version, _, _ = strings.Cut(version, "\n")
	place := "AWS"
	if w.endpoint != "" {
		place = "a local cloud, not on AWS"
	}
	fmt.Fprintf(&b, "%s, on %s, %d acknowledged writes\n\n", version, place, w.application.acked)
	const row = "%-14s %-7s %9s %12v %13s\n"
	fmt.Fprintf(&b, row, "step", "result", "time", "lost writes", "longest wait")
	for _, r := range w.results {
		var lost any = "-"
		verdict, wait := "FAILED", "-"
		if r.passed {
			verdict = "passed"
			s.passed = append(s.passed, r.step)
		}
		if r.reading != nil {
			lost, wait = r.reading.Lost, acts.Gap(r.reading.Wait)
		}
		fmt.Fprintf(&b, row, r.step, verdict, r.took.Round(time.Second), lost, wait)
	}
	b.WriteString("A step with - has no application or no cluster. The figures of create-again include delete.\n")
	fmt.Fprintf(&b, "\nThe unknowns of docs/dev/assumptions.md, from %d samples about %s apart:\n", len(s.samples), poll)
	for _, a := range assumptions {
		fmt.Fprintf(&b, "%s: %s\n", a.id, a.answer(s))
	}
	b.WriteString("\n")
	for _, l := range left {
		fmt.Fprintf(&b, "remains: %s\n", l.kind)
	}
	if cleanupErr != nil {
		fmt.Fprintf(&b, "THE CLEANUP IS INCOMPLETE: %s\n", redacted(cleanupErr))
	}
	switch {
	case failure != nil:
		fmt.Fprintf(&b, "FAILED: %s\n", redacted(failure))
	case cleanupErr == nil:
		fmt.Fprintf(&b, "PASSED: %d of %d steps\n", len(w.results), len(allSteps))
	}
	return b.String()
}

// redacted returns what can be said of an error without its text.
func redacted(err error) string {
	if m, is := errors.AsType[mismatch](err); is {
		return m.Error()
	}
	if b, is := errors.AsType[broken](err); is {
		return b.Error()
	}
	switch call, isCall := errors.AsType[*smithy.OperationError](err); {
	case errors.Is(err, errInterrupted):
		return "interrupted"
	case isCall && codeOf(err) != "":
		return call.Service() + " " + call.Operation() + ": " + codeOf(err)
	case errors.Is(err, context.DeadlineExceeded):
		return "timeout"
	}
	return "see the output"
}
