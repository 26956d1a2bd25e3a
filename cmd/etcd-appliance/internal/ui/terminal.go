// Package ui is what a command shows to a person and reads from them: plans, prompts, progress, and
// flag values such as times.
package ui

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// ErrCanceled means that the operator has declined a plan.
var ErrCanceled = errors.New("canceled: nothing was changed")

// ErrAWSContinues means that Ctrl-C has ended the wait for a change, but not the change.
var ErrAWSContinues = errors.New("interrupted")

// Terminal is where a command shows its plan, and has it confirmed. It keeps the plan as a value,
// and renders each line when it gets it.
type Terminal struct {
	In          io.Reader
	Out, Err    io.Writer
	Yes, DryRun bool

	// Identify returns the cluster that prompts name. It may be nil.
	Identify func(context.Context) plan.Target
	// Plan is what the command has shown so far.
	Plan plan.Plan

	records   io.Writer // if set, another machine renders the plan and the prompts
	collector *lineWriter
	run       answered
}

// answered records the prompts of one command. [Terminal.Conclude] resets it.
type answered struct {
	answers                 *bufio.Scanner // all prompts share it, because it reads ahead
	hasCome                 bool           // to a change
	isUnchanged             bool           // see [Terminal.Unchanged]
	isConfirmed, isDeclined bool           // at any prompt
}

// Say prints a line.
func (t *Terminal) Say(line string) { fmt.Fprintln(t.Out, line) }

// Note prints a line that is not a part of the command's result.
func (t *Terminal) Note(format string, args ...any) { fmt.Fprintf(t.Err, format+"\n", args...) }

// Show adds a line to the plan. Without a label, it continues the line above.
func (t *Terminal) Show(label, format string, args ...any) {
	t.ShowLine(plan.Line{Label: label, Text: fmt.Sprintf(format, args...), Continues: label == ""})
}

// ShowLine adds a line to the plan.
func (t *Terminal) ShowLine(l plan.Line) {
	l.Text = cli.Printable(l.Text)
	t.Plan.Add(l)
	if !t.send(plan.Record{Line: &l}) && t.collector == nil {
		t.Say(l.String())
	}
}

// ShowData sets the fields of a plan that brings data back. Its lines say the same for people.
func (t *Terminal) ShowData(d plan.Data) {
	t.Plan.Data = d
	t.send(plan.Record{Data: &d})
}

// Collect makes the terminal print no text, because its caller prints the plan as JSON. Whatever else
// the command prints becomes remarks of the plan.
func (t *Terminal) Collect() {
	t.collector = &lineWriter{take: func(line string) error {
		t.Plan.Add(plan.Line{Text: line})
		return nil
	}}
	t.Out = t.collector
}

// Confirm reports whether the plan that was shown is to be applied. In a dry run it is not.
func (t *Terminal) Confirm(ctx context.Context, question string) bool {
	return !t.Stops() && (t.Yes || t.Ask(ctx, question))
}

// ConfirmDeletion is [Terminal.Confirm] with a prompt for the name of what is deleted.
func (t *Terminal) ConfirmDeletion(ctx context.Context, name string) bool {
	return !t.Stops() && (t.Yes || t.ask(ctx, func(p prompt) bool { return p.readName(name) }))
}

// Stops reports whether this is a dry run, which has now come to a change. The command must then
// return. Only a change without a prompt calls it.
func (t *Terminal) Stops() bool {
	t.run.hasCome = true
	return t.DryRun
}

// StopsAt is [Terminal.Stops], and shows the plan if this is a dry run.
func (t *Terminal) StopsAt(label, text string) bool {
	if t.DryRun {
		t.Show(label, "%s", text)
	}
	return t.Stops()
}

// Conclude returns the result of a command, given the error of its work. A dry run that has come to
// a change succeeds, although the command has taken it for a no. A declined prompt always fails.
func (t *Terminal) Conclude(err error) error {
	if t.collector != nil {
		t.collector.flush()
	}
	run := t.run
	t.run = answered{}
	t.Plan.Changes = run.hasCome && !run.isUnchanged
	if !t.DryRun && !t.Plan.Changes {
		t.send(plan.Record{Unchanged: true})
	}
	switch {
	case run.hasCome && t.DryRun && run.isUnchanged:
		t.Say("Nothing to change.")
		return nil
	case run.hasCome && t.DryRun:
		if !t.send(plan.Record{Changes: true}) && t.collector == nil {
			t.Say(plan.DryRunText)
		}
		return nil
	case err != nil || !run.isDeclined:
		return err
	case run.isConfirmed:
		return partlyCanceled{}
	}
	return ErrCanceled
}

// partlyCanceled is [ErrCanceled] for a command with several prompts, of which one was confirmed.
type partlyCanceled struct{}

func (partlyCanceled) Error() string        { return "canceled: only what you confirmed was changed" }
func (partlyCanceled) Is(target error) bool { return target == ErrCanceled }

// Aside runs a function whose plan and prompt go to standard error, because a shell or another
// program reads the output. A dry run has no other output.
func (t *Terminal) Aside(confirm func() bool) bool {
	if out := t.Out; !t.DryRun {
		t.Out = t.Err
		defer func() { t.Out = out }()
	}
	return confirm()
}
