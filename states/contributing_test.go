package states

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The page explains how to add a rule with one that exists. Each row of its table names a file and
// quotes it.
func TestContributing_ExampleIsCurrent(t *testing.T) {
	page, err := os.ReadFile("../CONTRIBUTING.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\| .* \\| \\[.*\\]\\(([^)#:]+)(?:#.*)?\\) \\| `(.+)` \\|$").FindAllStringSubmatch(string(page), -1)
	for _, row := range rows {
		file, quote := row[1], row[2]
		text, err := os.ReadFile("../" + file)
		if err != nil {
			t.Error(err)
		} else if !strings.Contains(string(text), quote) {
			t.Errorf("%s does not contain %q", file, quote)
		}
	}
	if len(rows) != 6 {
		t.Errorf("the table has %d rows, want 6", len(rows))
	}
}
