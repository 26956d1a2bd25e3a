package states

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestRemedies_ExistForEveryReport(t *testing.T) {
	for _, code := range Codes() {
		if (Report{Code: code}).Remedy().String() == "" {
			t.Errorf("%s has no remedy", code)
		}
	}
	if later := (Report{Code: "of_a_later_release"}).Remedy(); later != (Remedy{}) {
		t.Errorf("an unknown report has the remedy %v", later)
	}
}

func TestRemedies_AreInTheRunbook(t *testing.T) {
	table := "| Remedy | What to do | Reports |\n|---|---|---|\n"
	for _, action := range slices.Sorted(maps.Keys(instructions)) {
		var links []string
		for _, code := range Codes() {
			if slices.Contains(code.Actions(), action) {
				links = append(links, fmt.Sprintf("[%s](#%[1]s)", code))
			}
		}
		table += fmt.Sprintf("| `%s` | %s | %s |\n", action, inRunbook(action), strings.Join(links, ", "))
	}
	page, err := os.ReadFile("../docs/reports.md")
	if err != nil || !strings.Contains(string(page), table+"\n") {
		t.Errorf("%v: docs/reports.md must have this table:\n%s", err, table)
	}
}

// inRunbook returns an instruction for the manual's cluster, as it works on a laptop.
func inRunbook(action Action) string {
	text := regexp.MustCompile(`etcd-appliance((?: [a-z]+)+)`).ReplaceAllString(Remedy{action, "INSTANCE"}.String(), "etcd-appliance$1 prod")
	if action == Recover {
		return strings.ReplaceAll(text, "` on INSTANCE", "`")
	}
	return strings.ReplaceAll(text, "` on INSTANCE", " --instance INSTANCE`")
}
