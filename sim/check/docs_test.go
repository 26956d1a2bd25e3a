package check

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the invariants and excuses in docs/dev/rules.md")

// TestGolden_DocumentedChecks compares two tables of the page with the code. Each table is found by
// its header.
func TestGolden_DocumentedChecks(t *testing.T) {
	const path = "../../docs/dev/rules.md"
	var invariants, excuses strings.Builder
	for i := range checks {
		fmt.Fprintf(&invariants, "| %s | %s | %s |\n", checks[i].ID, checks[i].Says, checks[i].Harm)
	}
	for _, e := range allExcuses {
		fmt.Fprintf(&excuses, "| %s | %s |\n", e.invariant, e.when)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	page := withRows(t, string(text), "| ID | Invariant | Harm |", invariants.String())
	page = withRows(t, page, "| Invariants | Excused if |", excuses.String())
	if page == string(text) {
		return
	}
	if !*rewrite {
		t.Fatal("the invariants or excuses in docs/dev/rules.md differ from the code: run make golden")
	}
	if err := os.WriteFile(path, []byte(page), 0o600); err != nil {
		t.Fatal(err)
	}
}

// withRows returns the page with new rows in the table that has the given header.
func withRows(t *testing.T, page, header, rows string) string {
	t.Helper()
	top := "\n" + header + "\n" + strings.Repeat("|---", strings.Count(header, "|")-1) + "|\n"
	table := regexp.MustCompile(regexp.QuoteMeta(top) + `(?:\|.*\n)*`)
	if n := len(table.FindAllString(page, -1)); n != 1 {
		t.Fatalf("docs/dev/rules.md has %d tables with the header %q, want 1", n, header)
	}
	return table.ReplaceAllLiteralString(page, top+rows)
}
