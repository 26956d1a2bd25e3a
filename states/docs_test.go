package states

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// docs/dev/rules.md says which function has which rule. It must name every function that a state or the table of duties calls, and none that does not exist.
func TestRules_AreDocumented(t *testing.T) {
	page, err := os.ReadFile(filepath.Join("..", "docs", "dev", "rules.md"))
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	var source strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(file, "_test.go") {
			source.Write(text)
		}
	}
	_, rules, _ := strings.Cut(string(page), "\n## Where each rule is\n")
	rules, _, _ = strings.Cut(rules, "\n## ")
	for _, name := range regexp.MustCompile("`([a-zA-Z]+)`").FindAllStringSubmatch(rules, -1) {
		if !strings.Contains(source.String(), "func (t *turn) "+name[1]+"(") {
			t.Errorf("docs/dev/rules.md names %s, which is not a rule", name[1])
		}
	}
	called := regexp.MustCompile(`\(\*turn\)\.(\w+)|return t\.(discover|bootstrap|join|run|upgrade|housekeep|leave)\(\)`).FindAllStringSubmatch(source.String(), -1)
	for _, m := range called {
		if name := m[1] + m[2]; !strings.Contains(rules, "`"+name+"`") {
			t.Errorf("docs/dev/rules.md does not name %s", name)
		}
	}
	if len(called) < 20 {
		t.Errorf("found only %d functions: the test misses some", len(called))
	}
}

func TestStates_AreDocumented(t *testing.T) {
	page, err := os.ReadFile(filepath.Join("..", "docs", "dev", "states.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, state := range States() {
		if !strings.Contains(string(page), "\n| "+string(state)+" | ") {
			t.Errorf("the first table of docs/dev/states.md has no row for %s", state)
		}
	}
}
