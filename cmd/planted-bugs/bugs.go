package main

import (
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

var (
	//go:embed bugs.txt
	bugsText string
	//go:embed fakes.txt
	fakesText string
)

// bug is a mistake that can be planted. The head of bugs.txt explains how to write one.
type bug struct {
	name, test, what string // as in the first line of its text: NAME [TEST] WHAT
	changes          []change
}

// change replaces a text in a source file.
type change struct{ file, old, new string }

// readBugs returns the bugs of both files.
func readBugs() []*bug { return append(parse(bugsText), parse(fakesText)...) }

// parse reads the format that the head of bugs.txt explains.
func parse(text string) (bugs []*bug) {
	file, before := "", byte(0)
	for line := range strings.Lines(text) {
		switch first := line[0]; first {
		case '#', '\n':
		case '@':
			file = strings.TrimSpace(line[1:])
		case '-', '+':
			b := bugs[len(bugs)-1]
			if first == '-' && before != '-' {
				b.changes = append(b.changes, change{file: file})
			}
			c := &b.changes[len(b.changes)-1]
			if first == '-' {
				c.old += line[1:]
			} else {
				c.new += line[1:]
			}
		default:
			name, rest, _ := strings.Cut(strings.TrimSpace(line), " [")
			test, what, _ := strings.Cut(rest, "] ")
			bugs = append(bugs, &bug{name: name, test: test, what: what})
		}
		before = line[0]
	}
	return bugs
}

// files returns the changed source files by their paths. The error lists every text that is not in its file exactly once.
func (b *bug) files(root string) (map[string]string, error) {
	files := map[string]string{}
	var wrong []error
	for _, c := range b.changes {
		if files[c.file] == "" {
			text, err := os.ReadFile(filepath.Join(root, c.file))
			wrong = append(wrong, err)
			files[c.file] = string(text)
		}
		old := strings.TrimSuffix(c.old, "\n")
		if n := strings.Count(files[c.file], old); n != 1 {
			wrong = append(wrong, fmt.Errorf("%s: %s contains %d times: %s", b.name, c.file, n, old))
		}
		files[c.file] = strings.Replace(files[c.file], old, strings.TrimSuffix(c.new, "\n"), 1)
	}
	return files, errors.Join(wrong...)
}
