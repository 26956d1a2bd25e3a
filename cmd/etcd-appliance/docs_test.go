package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var (
	// mentioned finds etcd-appliance with its arguments in a block or between backticks, up to the end of the simple command.
	mentioned = regexp.MustCompile("(?:^|[\\s`(])etcd-appliance ([a-z][^`|;&<>\\n]*)")
	// prose follows the name of the product in a sentence.
	prose    = regexp.MustCompile(`^(?:itself|manual|command|does|work|and)\b`)
	flagName = regexp.MustCompile(`(?:^|\s)--([a-z][a-z0-9-]*)`)
)

// TestDocs_CommandsExist checks what no test runs: the flags of every command that a page mentions.
func TestDocs_CommandsExist(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	rules := []string{"../../docs/dev/commands.md", "../../docs/dev/data.md", "../../docs/dev/group.md", "../../docs/dev/recovery.md"}
	found := 0
	for _, page := range slices.Concat(pages, rules, []string{"../../README.md", "../../CHANGELOG.md"}) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range mentioned.FindAllStringSubmatch(strings.ReplaceAll(string(text), "\\\n", " "), -1) {
			if prose.MatchString(m[1]) {
				continue
			}
			found++
			if err := exists(m[1]); err != "" {
				t.Errorf("%s: etcd-appliance %s: %s", page, m[1], err)
			}
		}
	}
	if found < 50 {
		t.Errorf("found only %d commands: the test misses some", found)
	}
}

// exists returns what is wrong with the names in a command line. It does not look at values, which can be placeholders.
func exists(line string) string {
	cmd, _, err := newRootCommand().Find(strings.Fields(line))
	if err != nil {
		return err.Error()
	}
	if cmd.DisableFlagParsing { // it passes unknown flags on to another program
		return ""
	}
	for _, flag := range flagName.FindAllStringSubmatch(line, -1) {
		if !hasFlag(cmd, flag[1]) {
			return "it has no flag --" + flag[1]
		}
	}
	return ""
}

func hasFlag(cmd *cobra.Command, name string) bool {
	cmd.InitDefaultHelpFlag()
	for _, set := range []*pflag.FlagSet{cmd.Flags(), cmd.InheritedFlags()} {
		if set.Lookup(name) != nil {
			return true
		}
	}
	return false
}
