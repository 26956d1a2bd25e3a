package operator

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command/plan"
)

// mostAttempts ends the questions to a pipe that never runs dry.
const mostAttempts = 5

// Ask prompts with a question, whatever the flags say, and reports whether the answer is yes.
func (t *Terminal) Ask(ctx context.Context, question string) bool {
	return t.prompt(ctx, func(target string) bool {
		if t.records != nil {
			return t.readRelayed(question)
		}
		return t.readYes(target + question)
	})
}

// prompt is the only way to an answer, so every prompt begins with its target. An interruption is a
// no, and leaves read running, because a read cannot be canceled.
func (t *Terminal) prompt(ctx context.Context, read func(target string) bool) (yes bool) {
	if t.answers == nil { // all prompts share it, because it reads ahead
		t.answers = bufio.NewScanner(t.In)
	}
	target := ""
	if t.Identify != nil && t.records == nil {
		target = t.Identify(ctx).String() + ": "
	}
	defer Hush(ctx)()
	answer := make(chan bool, 1)
	go func() { answer <- read(target) }()
	select {
	case yes = <-answer:
	case <-ctx.Done():
	}
	t.run.isConfirmed, t.run.isDeclined = t.run.isConfirmed || yes, t.run.isDeclined || !yes
	return yes
}

// readYes asks again after an answer that it does not understand.
func (t *Terminal) readYes(question string) bool {
	out := t.Out // see Aside
	for range mostAttempts {
		fmt.Fprint(out, question+plan.PromptEnd)
		if !t.answers.Scan() {
			fmt.Fprintln(out)
			break
		}
		switch strings.ToLower(strings.TrimSpace(t.answers.Text())) {
		case "y", "yes":
			return true
		case "", "n", "no":
			return false
		}
		fmt.Fprintf(out, "%.20q is not an answer: type yes or no\n", t.answers.Text())
	}
	fmt.Fprintln(out, "no answer, which counts as no; in a script, add --yes")
	return false
}

func (t *Terminal) readName(target, name string) bool {
	fmt.Fprintf(t.Out, "%sTo delete %s, type its name: ", target, name)
	if !t.answers.Scan() {
		t.Say("\nno answer; in a script, add --yes")
	}
	return strings.TrimSpace(t.answers.Text()) == name
}

// PromptEnd is [plan.PromptEnd], for package relay.
const PromptEnd = plan.PromptEnd

// ConfirmUntil is [Terminal.Ask] for package relay.
func ConfirmUntil(ctx context.Context, in *bufio.Scanner, out io.Writer, question string) bool {
	return (&Terminal{Out: out, answers: in}).Ask(ctx, question)
}
