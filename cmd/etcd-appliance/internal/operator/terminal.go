package operator

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
)

// ErrCanceled means that the operator has declined a plan.
var ErrCanceled = errors.New("canceled: nothing was changed")

// DryRunLine ends the plan of a dry run.
const DryRunLine = "This was a dry run: nothing was changed."

// Terminal is where a command shows its plan, and has it confirmed.
type Terminal struct {
	In          io.Reader
	Out, Err    io.Writer
	Yes, DryRun bool

	answers    *bufio.Scanner
	hasStopped bool
}

// Say prints a line.
func (t *Terminal) Say(line string) { fmt.Fprintln(t.Out, line) }

// Note prints a line that is not a part of the command's result.
func (t *Terminal) Note(format string, args ...any) { fmt.Fprintf(t.Err, format+"\n", args...) }

// Show prints a line of a plan.
func (t *Terminal) Show(label, format string, args ...any) {
	fmt.Fprintf(t.Out, "%-10s %s\n", label, fmt.Sprintf(format, args...))
}

// Confirm reports whether the plan that was shown is to be applied. In a dry run it is not.
func (t *Terminal) Confirm(ctx context.Context, question string) bool {
	if t.answers == nil {
		t.answers = bufio.NewScanner(t.In)
	}
	return !t.StopsAt("") && (t.Yes || ConfirmUntil(ctx, t.answers, t.Out, question))
}

// StopsAt shows the plan of a change without a prompt, if this is a dry run. The command must then return.
func (t *Terminal) StopsAt(plan string) bool {
	if t.hasStopped = t.DryRun; t.DryRun && plan != "" {
		t.Say(plan)
	}
	return t.DryRun
}

// HasStopped reports whether a dry run has come to a change.
func (t *Terminal) HasStopped() bool { return t.hasStopped }

// Aside runs a function whose plan and prompt go to standard error, because a shell or another
// program reads the output. A dry run has no other output.
func (t *Terminal) Aside(confirm func() bool) bool {
	if out := t.Out; !t.DryRun {
		t.Out = t.Err
		defer func() { t.Out = out }()
	}
	return confirm()
}
