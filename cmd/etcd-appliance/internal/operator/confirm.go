package operator

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
)

// mostAttempts ends the questions to a pipe that never runs dry.
const mostAttempts = 5

// PromptEnd follows each question of [Confirm]. Package relay recognizes a prompt by it, also in the
// output of earlier releases.
const PromptEnd = " [y/N] "

// Confirm asks a question, and reports whether the answer is yes. It asks again after an answer
// that it does not understand. Commands with several questions read all answers from one scanner.
func Confirm(in *bufio.Scanner, out io.Writer, question string) bool {
	for range mostAttempts {
		fmt.Fprint(out, question+PromptEnd)
		if !in.Scan() {
			fmt.Fprintln(out)
			break
		}
		switch strings.ToLower(strings.TrimSpace(in.Text())) {
		case "y", "yes":
			return true
		case "", "n", "no":
			return false
		}
		fmt.Fprintf(out, "%.20q is not an answer: type yes or no\n", in.Text())
	}
	fmt.Fprintln(out, "no answer, which counts as no; in a script, add --yes")
	return false
}

// ConfirmUntil is [Confirm], and takes an interruption for a no.
func ConfirmUntil(ctx context.Context, in *bufio.Scanner, out io.Writer, question string) bool {
	return unlessInterrupted(ctx, func() bool { return Confirm(in, out, question) })
}

// ConfirmDeletion prompts for a name, and reports whether it was typed. An interruption is a no.
func ConfirmDeletion(ctx context.Context, in *bufio.Scanner, out io.Writer, name string) bool {
	fmt.Fprintf(out, "To delete %s, type its name: ", name)
	return unlessInterrupted(ctx, func() bool {
		if !in.Scan() {
			fmt.Fprintln(out, "\nno answer; in a script, add --yes")
		}
		return strings.TrimSpace(in.Text()) == name
	})
}

// unlessInterrupted leaves read running after an interruption, because a read cannot be canceled.
func unlessInterrupted(ctx context.Context, read func() bool) bool {
	defer Hush(ctx)()
	answer := make(chan bool, 1)
	go func() { answer <- read() }()
	select {
	case yes := <-answer:
		return yes
	case <-ctx.Done():
		return false
	}
}
