// Command skips prints the tests that no run has executed, and fails if one of them is not listed.
//
//	skips LIST RESULTS...
//
// Each file of RESULTS is the output of one go test -json. A test that one run skips and another
// one executes is not skipped. LIST has reasons, each followed by its tests on indented lines.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
)

const module = "github.com/etcd-appliance/etcd-appliance/"

func main() {
	if err := run(os.Stdout, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "skips:", err)
		os.Exit(1)
	}
}

func run(out io.Writer, args []string) error {
	if len(args) < 2 {
		return errors.New("usage: skips LIST RESULTS")
	}
	list, err := readList(args[0])
	if err != nil {
		return err
	}
	tests := results{}
	for _, file := range args[1:] {
		if err := tests.read(file); err != nil {
			return err
		}
	}

	var problems []error
	listed, reason := map[string]bool{}, ""
	for _, e := range list {
		listed[e.test] = true
		switch tests[e.test].outcome {
		case absent:
			problems = append(problems, fmt.Errorf("%s has no result: correct its name in %s, or remove it", e.test, args[0]))
		case skipped:
			if e.reason != reason {
				reason = e.reason
				fmt.Fprintf(out, "skipped: %s\n", reason)
			}
			fmt.Fprintf(out, "  %s\n", e.test)
		default: // no error, because another machine may skip it
			fmt.Fprintf(out, "listed, but not skipped on this machine: %s\n", e.test)
		}
	}
	count := map[outcome]int{}
	for _, test := range slices.Sorted(maps.Keys(tests)) {
		r := tests[test]
		count[r.outcome]++
		if r.outcome == failed {
			problems = append(problems, fmt.Errorf("%s failed", test))
		}
		if r.outcome == skipped && !listed[test] {
			problems = append(problems, fmt.Errorf("%s is skipped, and %s does not list it:\n%s", test, args[0], r.output))
		}
	}
	fmt.Fprintf(out, "%d passed, %d failed, %d skipped\n", count[passed], count[failed], count[skipped])
	return errors.Join(problems...)
}

// entry is a test that may be skipped, such as "effects/datadir TestInspect/unreadable".
type entry struct{ test, reason string }

func readList(file string) (list []entry, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	reason := ""
	for n, line := range strings.Split(string(text), "\n") {
		words := strings.Join(strings.Fields(line), " ")
		switch {
		case words == "":
			reason = ""
		case words[0] == '#':
		case line[0] != ' ' && line[0] != '\t':
			reason = words
		case reason == "":
			return nil, fmt.Errorf("%s:%d: %s has no reason above it", file, n+1, words)
		default:
			list = append(list, entry{words, reason})
		}
	}
	return list, nil
}

// outcome is the result of a test. Among those of several runs, the highest one counts.
type outcome int

const (
	absent outcome = iota
	skipped
	passed
	failed
)

var outcomes = map[string]outcome{"skip": skipped, "pass": passed, "fail": failed}

type result struct {
	outcome outcome
	output  string
}

// results has the result of each test, by package and name.
type results map[string]result

// read adds the results of one run. For the format, see go doc cmd/test2json.
func (r results) read(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	output := map[string]string{}
	for events := json.NewDecoder(bytes.NewReader(text)); events.More(); {
		var e struct{ Action, Package, Test, Output string }
		if err := events.Decode(&e); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		if e.Test == "" {
			continue
		}
		test := strings.TrimPrefix(e.Package, module) + " " + e.Test
		if strings.HasPrefix(e.Output, " ") { // what the test has logged, without === RUN and --- SKIP
			output[test] += e.Output
		}
		switch now, before := outcomes[e.Action], r[test]; {
		case now > before.outcome:
			r[test] = result{now, output[test]}
		case now == skipped && !strings.Contains(before.output, output[test]):
			r[test] = result{before.outcome, before.output + output[test]} // -short has another reason
		}
	}
	return nil
}
