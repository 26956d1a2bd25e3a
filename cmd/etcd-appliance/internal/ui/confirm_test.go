package ui

import (
	"strings"
	"testing"
)

func TestConfirm_AsksUntilItUnderstands(t *testing.T) {
	for input, want := range map[string]struct {
		yes       bool
		questions int
		says      string
	}{
		"y\n": {true, 1, ""}, "yes\n": {true, 1, ""}, " YES\r\n": {true, 1, ""},
		"\nyes\n": {false, 1, ""}, "n\nyes\n": {false, 1, ""}, "No\nyes\n": {false, 1, ""},
		"yse\nyes\n": {true, 2, `"yse" is not an answer`}, "ok\n": {false, 2, "no answer"}, "": {false, 1, "add --yes"},
		strings.Repeat("?\n", 99): {false, mostAttempts, "no answer"},
	} {
		var out strings.Builder
		yes := (&Terminal{In: strings.NewReader(input), Out: &out}).Confirm(t.Context(), "Sure?")
		if yes != want.yes || strings.Count(out.String(), "Sure? [y/N] ") != want.questions || !strings.Contains(out.String(), want.says) {
			t.Errorf("%q is %t:\n%s", input, yes, &out)
		}
	}
}
