package etcdconformance

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/states"
)

var (
	newest = states.MinorVersion{Major: 3, Minor: 7}
	v23    = states.MinorVersion{Major: 2, Minor: 3}
	v30    = states.MinorVersion{Major: 3}
	v31    = states.MinorVersion{Major: 3, Minor: 1}
	v32    = states.MinorVersion{Major: 3, Minor: 2}
	v33    = states.MinorVersion{Major: 3, Minor: 3}
	v34    = states.MinorVersion{Major: 3, Minor: 4}
	v35    = states.MinorVersion{Major: 3, Minor: 5}
	minors = []states.MinorVersion{v23, v30, v31, v32, v33, v34, v35, {Major: 3, Minor: 6}, newest}
)

// testCase is one script. It runs on a range of minors: on the newest if nothing is said, and on more if its outcome depends on the version.
type testCase struct {
	name      string
	from, to  states.MinorVersion
	snapshots uint64 // --snapshot-count; 0 for the default
	small     bool   // the quota is so small that fill takes a moment
	short     bool   // it is the only test of a safety rule, so it runs on the newest server with -short too
	run       func(s *script)
	want      string // the transcript; "3.0-3.4: " before a line limits it to these minors
}

// on reports whether the script runs on a minor.
func (c testCase) on(minor states.MinorVersion) bool {
	from, to := c.from, c.to
	if !from.Known() {
		from = newest
	}
	if !to.Known() {
		to = newest
	}
	return within(minor, from, to)
}

// diff runs the script, and returns how its transcript differs from the expected one; empty if they are equal.
func (c testCase) diff(t *testing.T, env environment) string {
	s := &script{environment: env, t: t, etcd: env.etcd(), compared: true}
	s.run(c.run)
	got, want := strings.Join(s.lines, "\n"), strings.Join(transcript(c.want, env.minor()), "\n")
	if got == want {
		return ""
	}
	return "got\n" + got + "\nwant\n" + want
}

// run runs the steps until the end or until a timeout, which it adds to the transcript.
func (s *script) run(steps func(s *script)) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case timedOut:
			s.note("%s", r)
		default:
			panic(r)
		}
	}()
	steps(s)
}

// limited matches a line that only some minors have in their transcripts.
var limited = regexp.MustCompile(`^(\d\.\d)-(\d\.\d): (.*)$`)

// transcript returns the lines that are expected of a minor, without the indentation of the source.
func transcript(want string, minor states.MinorVersion) (lines []string) {
	for line := range strings.Lines(strings.TrimSpace(want)) {
		line = strings.TrimSpace(line)
		if m := limited.FindStringSubmatch(line); m != nil {
			from, _ := states.ParseVersion(m[1] + ".0")
			to, _ := states.ParseVersion(m[2] + ".0")
			if !within(minor, from.MinorOf(), to.MinorOf()) {
				continue
			}
			line = m[3]
		}
		lines = append(lines, line)
	}
	return lines
}

func within(minor, from, to states.MinorVersion) bool { return !minor.Less(from) && !to.Less(minor) }

var cases = slices.Concat(forming, joining, removing, losing, locking, swapping, upgrading, operating, etcd23)
