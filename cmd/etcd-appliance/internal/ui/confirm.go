package ui

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
)

// mostAttempts ends the questions to a pipe that never runs dry.
const mostAttempts = 5

// Ask prompts with a question, whatever the flags say, and reports whether the answer is yes.
func (t *Terminal) Ask(ctx context.Context, question string) bool {
	if t.records != nil {
		return t.ask(ctx, func(p prompt) bool { return p.readRelayed(question) })
	}
	return t.ask(ctx, func(p prompt) bool { return p.readYes(question) })
}

// prompt has copies of the terminal's fields, because its read can outlive the command.
type prompt struct {
	in     *bufio.Scanner
	out    io.Writer
	target string // precedes the question
}

// ask is the only way to an answer, so every prompt begins with its target. An interruption is a no.
func (t *Terminal) ask(ctx context.Context, read func(prompt) bool) (yes bool) {
	if t.run.answers == nil {
		t.run.answers = bufio.NewScanner(t.In)
	}
	p := prompt{in: t.run.answers, out: t.Out}
	if t.records != nil { // the other machine names the target
		p.out = t.records
	} else if t.Identify != nil {
		p.target = t.Identify(ctx).String() + ": "
	}
	defer Hush(ctx)()
	yes, _ = wait.UnlessInterrupted(ctx, func() (bool, error) { return read(p), nil })
	t.run.isConfirmed, t.run.isDeclined = t.run.isConfirmed || yes, t.run.isDeclined || !yes
	return yes
}

// readYes asks again after an answer that it does not understand.
func (p prompt) readYes(question string) bool {
	for range mostAttempts {
		fmt.Fprint(p.out, p.target+question+plan.PromptEnd)
		if !p.in.Scan() {
			fmt.Fprintln(p.out)
			break
		}
		switch strings.ToLower(strings.TrimSpace(p.in.Text())) {
		case "y", "yes":
			return true
		case "", "n", "no":
			return false
		}
		fmt.Fprintf(p.out, "%.20q is not an answer: type yes or no\n", p.in.Text())
	}
	fmt.Fprintln(p.out, "no answer, which counts as no; in a script, add --yes")
	return false
}

func (p prompt) readName(name string) bool {
	fmt.Fprintf(p.out, "%sTo delete %s, type its name: ", p.target, name)
	if !p.in.Scan() {
		fmt.Fprintln(p.out, "\nno answer; in a script, add --yes")
	}
	return strings.TrimSpace(p.in.Text()) == name
}
