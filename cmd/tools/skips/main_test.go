package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// event returns what go test -json prints when a test of the package p logs a line and ends.
func event(action, test, logged string) string {
	const format = `{"Action":%q,"Package":"` + module + `p","Test":%q,"Output":%q}` + "\n"
	return fmt.Sprintf(format, "output", test, "    "+logged+"\n") + fmt.Sprintf(format, action, test, "")
}

func TestRun(t *testing.T) {
	short, missing := event("skip", "TestA", "short"), event("skip", "TestA", "no tool")
	pass := event("pass", "TestA", "")
	for name, c := range map[string]struct {
		list          string
		runs          []string
		prints, fails string
	}{
		"a later run executes the test":    {"", []string{short, pass}, "1 passed, 0 failed, 0 skipped\n", ""},
		"an earlier run executed the test": {"", []string{pass, short}, "1 passed, 0 failed, 0 skipped\n", ""},
		"a listed test is skipped":         {"# why\nslow\n\tp TestA\n", []string{short}, "skipped: slow\n  p TestA\n", ""},
		"a listed test runs":               {"slow\n\tp TestA\n", []string{pass}, "not skipped on this machine: p TestA", ""},
		"an unlisted test is skipped":      {"", []string{short, short, missing}, "1 skipped", ":\n    short\n    no tool\n"},
		"only the parent is listed": {
			"slow\n\tp TestA\n", []string{event("skip", "TestA/x", "") + pass}, "", "p TestA/x is skipped",
		},
		"a listed test does not exist": {"slow\n\tp TestB\n", []string{pass}, "", "p TestB has no result"},
		"a test has no reason":         {"slow\n\n\tp TestA\n", []string{short}, "", ":3: p TestA has no reason"},
		"a second try passes":          {"", []string{event("fail", "TestA", ""), pass}, "1 failed", "p TestA failed"},
		"the results are cut off":      {"", []string{pass[:20]}, "", "unexpected EOF"},
		"there are no results":         {"", nil, "", "usage"},
	} {
		t.Run(name, func(t *testing.T) {
			var args []string
			for _, text := range append([]string{c.list}, c.runs...) {
				file := filepath.Join(t.TempDir(), "file")
				if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
				args = append(args, file)
			}
			var out strings.Builder
			err := run(&out, args)
			if (err != nil) != (c.fails != "") || err != nil && !strings.Contains(err.Error(), c.fails) {
				t.Errorf("error %v, want %q", err, c.fails)
			}
			if !strings.Contains(out.String(), c.prints) {
				t.Errorf("prints %q, want %q", out.String(), c.prints)
			}
		})
	}
}
