// planted-bugs shows that the tests notice bugs. It plants one known bug at a time, runs the test that should notice it, and prints a
// line with the outcome. Your source files stay as they are: the compiler reads changed copies, by its flag -overlay.
//
// A test runs as in make ci. So a run shows that the gate notices each bug.
//
//	go run ./cmd/planted-bugs            all bugs
//	go run ./cmd/planted-bugs M03 F05    these two
package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
)

func main() {
	bugs := readBugs()
	if names := os.Args[1:]; len(names) > 0 {
		bugs = slices.DeleteFunc(bugs, func(b *bug) bool { return !slices.Contains(names, b.name) })
		if len(bugs) < len(names) {
			fmt.Fprintln(os.Stderr, "unknown bug among:", strings.Join(names, " "))
			os.Exit(2)
		}
	}
	next, lines := make(chan *bug), make(chan string)
	for range runtime.NumCPU() {
		go func() {
			for b := range next {
				lines <- b.try()
			}
		}()
	}
	go func() {
		for _, b := range bugs {
			next <- b
		}
	}()
	failed := false
	fmt.Printf(row, "result", "bug", "noticed by", "time", "what is wrong")
	for range bugs {
		line := <-lines
		failed = failed || strings.HasPrefix(line, "FAILED")
		fmt.Print(line)
	}
	if failed {
		os.Exit(1)
	}
}

// row is a line of the table.
const row = "%-7s %-5s %-45.45s %5s  %s\n"

// try plants the bug, runs its test, and returns the row with the outcome.
func (b *bug) try() string {
	start, result := time.Now(), "ok"
	by, err := b.noticedBy()
	if err != nil || by == "" {
		result = "FAILED"
	}
	line := fmt.Sprintf(row, result, b.name, cmp.Or(by, "nothing"), time.Since(start).Round(time.Second), b.what)
	if err != nil {
		line += err.Error() + "\n"
	}
	return line
}

// arguments returns the arguments of go test for the part of the gate that should notice the bug.
func (b *bug) arguments() []string {
	if b.test == "simulator" {
		return []string{"./sim", "-run", "TestSeedsHoldEveryInvariant"}
	}
	return append([]string{"-short"}, strings.Fields(b.test)...) // the stored plans override the flag
}

// noticed matches a failed test, and the invariant that a seed breaks.
var noticed = regexp.MustCompile(`(?m)--- FAIL: (\S+)|^ +([A-Z]\d+) at `)

// noticedBy plants the bug and runs its test. It returns the broken invariant, or else the test that failed.
func (b *bug) noticedBy() (string, error) {
	overlay, err := b.plant(filepath.Join(".cache/planted-bugs", b.name))
	if err != nil {
		return "", err
	}
	// A surviving bug plays all seeds, which can take longer than Go's default of 10 minutes.
	test := exec.Command("go", append([]string{"test", "-vet=off", "-failfast", "-timeout=1h"}, b.arguments()...)...)
	test.Env = append([]string{"SEEDS=100"}, os.Environ()...) // a SEEDS of the user counts
	// In the environment, the overlay also applies to a program that the test builds. The programs that
	// make has built lack the bug.
	absolute, err := filepath.Abs(overlay)
	if err != nil {
		return "", err
	}
	test.Env = append(test.Env, "GOFLAGS="+os.Getenv("GOFLAGS")+" -overlay="+absolute, "EA_BIN=", "EA_DEV=")
	out, err := test.CombinedOutput()
	if err == nil {
		return "", nil
	}
	all := noticed.FindAllStringSubmatch(string(out), -1)
	if len(all) == 0 {
		return "", fmt.Errorf("no test ran: %s\n%s", test, out)
	}
	last := all[len(all)-1] // go test prints a subtest, and the invariant, after the test that they belong to
	return last[1] + last[2], nil
}

// plant writes the changed files to a directory. It returns the file that makes the compiler read them in place of the source.
func (b *bug) plant(dir string) (overlay string, err error) {
	files, err := b.files(".")
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	replace := map[string]string{}
	for path, text := range files {
		replace[path] = filepath.Join(dir, strings.ReplaceAll(path, "/", "-"))
		if err := os.WriteFile(replace[path], []byte(text), 0o644); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay = filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o644)
}
