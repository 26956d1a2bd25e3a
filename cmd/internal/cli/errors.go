package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"
)

// usageError is an error that a retry cannot fix: the user must correct the command line, the environment or a file.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// UsageError marks an error of the command line, the environment or a file. The program then exits with [ExitUsage].
func UsageError(err error) error { return usageError{err} }

// IsUsageError reports whether an error is from [UsageError].
func IsUsageError(err error) bool { return errors.As(err, &usageError{}) }

// Exit is the exit code of another process, which has printed its own error.
type Exit int

func (e Exit) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// hinted is an error with advice for the reader.
type hinted struct {
	error
	hint string
}

func (h hinted) Unwrap() error { return h.error }

// WithHint adds advice for the reader to an error.
func WithHint(err error, hint string) error { return hinted{err, hint} }

// HintOf returns the outermost hint of an error, or an empty string.
func HintOf(err error) string {
	var h hinted
	if errors.As(err, &h) {
		return h.hint
	}
	return ""
}

// printError prints an error and its hint. Each line begins with the name of the program.
func printError(w io.Writer, program string, err error, hint string) {
	prefix := program + ": "
	fmt.Fprintln(w, prefix+strings.ReplaceAll(err.Error(), "\n", "\n"+prefix))
	if hint != "" {
		fmt.Fprintln(w, prefix+"hint: "+hint)
	}
}

// Source describes where the value of a setting comes from.
type Source struct {
	Where string // as an error names it: "flag --stop-grace"
	Drop  string // how to remove the value: "leave the flag out"; empty if it is required
}

// Wrong returns an error with the source, the value and what is wrong with it. The hint lists the allowed values and the default.
func (s Source) Wrong(f *pflag.Flag, text string, err error) error {
	hint := HintOf(err)
	if hint != "" && s.Drop != "" {
		hint += ", or "
	}
	hint += s.Drop
	if f.DefValue != "" {
		hint += " for the default, " + f.DefValue
	}
	return WithHint(fmt.Errorf("%s: %q %w", s.Where, text, err), hint)
}

// Nearest returns the known name that is most similar to the wrong one, or an empty string. It ignores case and separators.
func Nearest(wrong string, known []string) string {
	plain := func(s string) string { return strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(s)) }
	best, least := "", len(plain(wrong))/3+1
	for _, name := range known {
		if d := distance(plain(wrong), plain(name)); d < least || d == least && best == "" {
			best, least = name, d
		}
	}
	return best
}

// IsSlip reports whether two texts differ in at most two characters.
func IsSlip(a, b string) bool { return distance(a, b) <= 2 }

// distance returns the number of insertions, deletions and replacements that change a into b (Levenshtein).
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			replace := diagonal
			if a[i] != b[j] {
				replace++
			}
			diagonal = row[j+1]
			row[j+1] = min(replace, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
