package operator

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
)

// Confirm asks a question, and reports whether the answer is yes. Commands with several questions
// read all answers from one scanner.
func Confirm(in *bufio.Scanner, out io.Writer, question string) bool {
	fmt.Fprintf(out, "%s [y/N] ", question)
	return in.Scan() && strings.EqualFold(strings.TrimSpace(in.Text()), "y")
}

// ConfirmUntil is [Confirm], and takes an interruption for a no.
func ConfirmUntil(ctx context.Context, in *bufio.Scanner, out io.Writer, question string) bool {
	answer := make(chan bool, 1)
	go func() { answer <- Confirm(in, out, question) }()
	select {
	case yes := <-answer:
		return yes
	case <-ctx.Done():
		return false
	}
}
