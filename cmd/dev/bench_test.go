package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestBench_WritesOnlyTheTableOfThePage(t *testing.T) {
	var table benchTable
	for _, seconds := range []float64{3, 1, 2, 100} {
		table.add("restore", "s", false, seconds)
		table.add("restore", "s", true, 2*seconds)
	}
	table.add("memory", "MiB", false, 28.24)
	text := table.String()
	want := "| restore | 2.5 s (1 to 100) | 5 s (2 to 200) | 0.50 |\n| memory | 28.2 MiB |  |  |\n"
	if !strings.HasSuffix(text, want) {
		t.Errorf("got\n%swant\n%s", text, want)
	}
	page := filepath.Join(t.TempDir(), "page.md")
	for _, before := range []string{"", "old\n"} {
		if err := os.WriteFile(page, []byte("a\n"+tableBegins+before+tableEnds+"b\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := writeTable(page, &text); err != nil {
			t.Fatal(err)
		}
		if got, _ := os.ReadFile(page); string(got) != "a\n"+tableBegins+text+tableEnds+"b\n" {
			t.Errorf("the page is\n%s", got)
		}
	}
}

func TestBench_FailsIfItMissesDocumentedFigure(t *testing.T) {
	page, err := os.ReadFile("../../docs/dev/performance.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range documentedFigures {
		if !strings.Contains(string(page), "| "+d.row+" |") {
			t.Errorf("the benchmark has no row %q", d.row)
		}
		for worse, fails := range map[float64]bool{-0.5: false, 0.15: d.isLimit, 0.25: true} {
			if d.atLeast {
				worse = -worse
			}
			var table benchTable
			table.add(d.row, "", false, d.figure*(1+worse))
			table.add(d.row, "", true, 1)
			if err := table.missed(map[bool]float64{true: 3}[d.isLarge]); fails != (err != nil) {
				t.Errorf("%s, changed by %.2f: %v", d.row, worse, err)
			}
		}
	}
}

func TestBench_RejectsWhatItCannotDoBeforeItMeasures(t *testing.T) {
	for flags, want := range map[string]string{
		"--only nothing":                "give one of requests, writes, cluster, loss, upgrade, archive",
		"--only archive --write x.md":   "--only measures a part",
		"--write ../../docs/backups.md": "no place for the table",
	} {
		var stderr strings.Builder
		if code := run(t.Context(), append([]string{"bench"}, strings.Fields(flags)...), &stderr, &stderr); code == 0 || !strings.Contains(stderr.String(), want) {
			t.Errorf("%s: exit code %d, %s", flags, code, &stderr)
		}
	}
	if err := writeTable("../../docs/dev/performance.md", nil); err != nil {
		t.Error(err)
	}
}

func TestUsage_MeasuresTheOwnProcess(t *testing.T) {
	for begun := time.Now(); time.Since(begun) < 10*time.Second; {
		processor, memory, err := usage(os.Getpid())
		if err != nil || memory < 1 || memory > 10_000 {
			t.Fatalf("%f MiB, %v", memory, err)
		}
		if processor > 0 {
			return // a tick is enough
		}
	}
	t.Error("no processor time after 10 s")
}

func TestBench_MeasuresSimulatorWithoutServers(t *testing.T) {
	t.Setenv("ETCD_DIR", t.TempDir())
	var out strings.Builder
	if code := run(t.Context(), strings.Fields("bench --only simulator --seeds 1"), &out, &out); code != 0 || !strings.Contains(out.String(), "| simulated events") {
		t.Errorf("exit code %d, %s", code, &out)
	}
}
