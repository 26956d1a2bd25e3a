package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
)

// Failure is an error as --json prints it.
type Failure struct {
	// `failed`, `problem` (a check has found one), `busy`, `unavailable` or `usage`. Each has its exit code.
	Code string `json:"code"`
	// The exit code of the command.
	ExitCode int `json:"exit_code"`
	// What is wrong, as text for people.
	Message string `json:"message"`
	// What to do, as text for people.
	Hint string `json:"hint,omitempty"`
	// Each obstacle, if there are several.
	Causes []Cause `json:"causes,omitempty"`
}

// Cause is one of several obstacles.
type Cause struct {
	// What is wrong, as text for people.
	Message string `json:"message"`
	// What to do, as text for people.
	Hint string `json:"hint,omitempty"`
}

// FailedResult is what --json prints for a command that has printed nothing else.
type FailedResult struct {
	// Why the command has failed.
	Error *Failure `json:"error"`
}

// classified is an error with its own code.
type classified struct {
	error
	code string
	exit int
}

func (c classified) Unwrap() error { return c.error }

// Problem marks what a check has found.
func Problem(err error) error { return classified{err, "problem", ExitFailure} }

// Busy marks the result of a check during a change that goes well.
func Busy(err error) error { return classified{err, "busy", ExitBusy} }

// UnlessFound marks every other error of a check: it could not look. It accepts nil.
func UnlessFound(err error) error {
	if err == nil || IsUsageError(err) || errors.As(err, &classified{}) {
		return err
	}
	return classified{err, "unavailable", ExitUnavailable}
}

// Obstacles are errors that are independent of each other, each with its own hint.
type Obstacles []error

func (o Obstacles) Error() string {
	text := fmt.Sprintf("%d things are in the way:", len(o))
	for i, err := range o {
		text += fmt.Sprintf("\n%d. %s", i+1, strings.ReplaceAll(err.Error(), "\n", "\n   "))
		if hint := HintOf(err); hint != "" {
			text += "\n   hint: " + hint
		}
	}
	return text
}

// Err returns nil without obstacles, and a single one as it is.
func (o Obstacles) Err() error {
	switch len(o) {
	case 0:
		return nil
	case 1:
		return o[0]
	}
	return o
}

// Describe returns an error as a value.
func Describe(err error) *Failure {
	f := &Failure{Code: "failed", ExitCode: ExitFailure, Message: err.Error(), Hint: HintOf(err)}
	if c, is := errors.AsType[classified](err); is {
		f.Code = c.code
		f.ExitCode = c.exit
	}
	if code, is := errors.AsType[Exit](err); is {
		f.Code = "failed"
		f.ExitCode = int(code)
	}
	if IsUsageError(err) || f.ExitCode == ExitUsage {
		f.Code = "usage"
		f.ExitCode = ExitUsage
	}
	obstacles, _ := errors.AsType[Obstacles](err)
	for _, one := range obstacles {
		f.Causes = append(f.Causes, Cause{one.Error(), HintOf(one)})
	}
	return f
}

// wantsJSON reads the words itself, because the error may be that they cannot be parsed.
func wantsJSON(args []string) bool {
	if end := slices.Index(args, "--"); end >= 0 {
		args = args[:end]
	}
	return slices.Contains(args, "--json") || slices.Contains(args, "--json=true")
}

// watched is an output that knows whether it was used.
type watched struct {
	io.Writer
	isUsed atomic.Bool
}

func (w *watched) Write(text []byte) (int, error) {
	w.isUsed.Store(true)
	return w.Writer.Write(text)
}
