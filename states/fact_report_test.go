package states

import (
	"encoding/json"
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// Alerts link to docs/reports.md, which must explain every code and no other. Its other sections have the names of alerts.
func TestReports_AreDocumented(t *testing.T) {
	page, err := os.ReadFile("../docs/reports.md")
	if err != nil {
		t.Fatal(err)
	}
	var documented []Code
	for _, heading := range regexp.MustCompile(`(?m)^### ([a-z_]+)$`).FindAllSubmatch(page, -1) {
		documented = append(documented, Code(heading[1]))
	}
	codes := Codes()
	if !slices.IsSorted(codes) {
		t.Errorf("Codes are not sorted: %q", codes)
	}
	slices.Sort(documented)
	if !slices.Equal(documented, codes) {
		t.Errorf("docs/reports.md explains\n%q, want\n%q", documented, codes)
	}
}

// The metric has a series for each code of the list, so that a code which is missing there would raise no alert.
func TestCodes_ListsEveryCode(t *testing.T) {
	declared := 0
	for _, file := range sourceOf(t).files {
		ast.Inspect(file, func(n ast.Node) bool {
			if spec, ok := n.(*ast.ValueSpec); ok {
				if kind, ok := spec.Type.(*ast.Ident); ok && kind.Name == "Code" {
					declared += len(spec.Names)
				}
			}
			return true
		})
	}
	if codes := slices.Compact(Codes()); declared != len(codes) {
		t.Errorf("%d codes are declared, and Codes lists %d", declared, len(codes))
	}
}

func TestReport_SurvivesJSON(t *testing.T) {
	want := []Report{{Code: QuorumLost, Text: "no member answers: wait"}}
	text, err := json.Marshal(want)
	if err != nil || string(text) != `["quorum_lost: no member answers: wait"]` {
		t.Errorf("%s %v", text, err)
	}
	var got []Report
	if err := json.Unmarshal(text, &got); err != nil || !slices.Equal(got, want) {
		t.Errorf("%v %v", got, err)
	}
}

// The status names no source for these reports.
func TestReports_OfTheClusterAreNotInTheFirstPerson(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	firstPerson, count := regexp.MustCompile(`report +([a-z_]+):.*\bthis (instance|member|daemon)\b`), 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range firstPerson.FindAllSubmatch(text, -1) {
			if count++; Code(m[1]).IsOfCluster() {
				t.Errorf("%s: %s", file, m[0])
			}
		}
	}
	if count == 0 {
		t.Error("no golden case has a report in the first person")
	}
}
