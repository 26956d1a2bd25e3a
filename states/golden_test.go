package states

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var rewrite = flag.Bool("rewrite", false, "write the decisions to testdata/*.txt; read the diff, and keep it only if you can say for each line why it changed")

// TestGolden runs the golden cases of testdata. Each is a sequence of turns of one daemon: lines that start with a verb
// set facts (see verbs for examples), "step" takes a turn, and the lines after it that start with "> " are the
// decision. Facts remain until another line changes them. Their age grows with "tick".
//
// After a change of the rules, run
//
//	go test ./states -run TestGolden -rewrite
//
// and read the diff. It is the review of the change: accept a line only if you can say why it is better than the old
// one. A command that appears where the previous line says "unknown", "silent" or "unread" is almost always a bug.
func TestGolden(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no golden cases in testdata, error %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got, err := replay(string(want))
			if err != nil {
				t.Fatalf("%s:%v", file, err)
			}
			if got == string(want) {
				return
			}
			if !*rewrite {
				t.Errorf("%s: decisions have changed (to accept them: -rewrite, and read the diff)\n%s", file, diff(string(want), got))
			} else if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// replay runs a golden case, and returns it with the current decisions.
func replay(text string) (string, error) {
	var out strings.Builder
	d := newGoldenCase()
	n := 0
	for line := range strings.Lines(text) {
		n++
		line = strings.TrimRight(line, " \n")
		if strings.HasPrefix(line, ">") {
			continue
		}
		out.WriteString(line + "\n")
		decisions, err := d.run(line)
		if err != nil {
			return "", fmt.Errorf("%d: %q: %w", n, line, err)
		}
		out.WriteString(decisions)
	}
	return out.String(), nil
}

// run executes one line. The text after " #" is a comment.
func (d *goldenCase) run(line string) (string, error) {
	line, _, _ = strings.Cut(line, " #")
	name, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
	switch {
	case name == "" || strings.HasPrefix(name, "#"):
		return "", nil
	case name == "step":
		return d.step()
	case verbs[name] == nil:
		return "", fmt.Errorf("no such verb")
	}
	return "", verbs[name](d, strings.TrimSpace(rest))
}

func (d *goldenCase) step() (string, error) {
	if d.isClaimCurrent {
		d.followMembers()
	}
	o := d.o
	decision, err := d.machine.Step(&o)
	if err != nil {
		return "", err
	}
	return describe(&decision), nil
}

// describe returns a decision as text, with one line for each part.
func describe(d *Decision) string {
	var b strings.Builder
	say := func(format string, args ...any) { fmt.Fprintf(&b, "> "+format+"\n", args...) }
	if len(d.Path) == 0 {
		say("%s: %s", d.To, d.Why)
	} else {
		say("%s -> %s (%s): %s", d.From, d.To, joinEvents(d.Path), d.Why)
	}
	for _, c := range d.Commands {
		say("  do %s%s", strings.ReplaceAll(c.String(), "."+testZone, ""), details(c))
	}
	for _, r := range d.Reports {
		say("  report %s", r)
	}
	say("  needs %s", describeNeeds(d.Needs))
	if d.Done {
		say("  done")
	}
	return b.String()
}

func joinEvents(path []Event) string {
	words := make([]string, len(path))
	for i, e := range path {
		words[i] = string(e)
	}
	return strings.Join(words, ", ")
}

// details returns what the description of a command omits, but an executor uses.
func details(c Command) string {
	switch c := c.(type) {
	case StartEtcd:
		if len(c.Plain) > 0 {
			return fmt.Sprintf(" (as %s at %s, http: %v)", c.Name, c.Address, c.Plain)
		}
		if c.State == ClusterRestart {
			return fmt.Sprintf(" (as %s at %s)", c.Name, c.Address)
		}
		return fmt.Sprintf(" (as %s at %s, token %s:%s)", c.Name, c.Address, c.Token, listMembers(c.Cluster))
	case SetAsideData:
		if c.Keep {
			return " (in kept/)"
		}
	case RecordJoined:
		return " (voters: " + ParseVoters(c.Voters).Instances() + ")"
	case UpdateClaim:
		return " (was " + c.Old.String() + ")"
	case PublishDNS:
		return describeSets("-", c.Old) + describeSets("+", c.New)
	}
	return ""
}

func listMembers(list []ClaimMember) string {
	s := ""
	for _, m := range list {
		s += " " + m.ID + "=" + m.Address
	}
	return s
}

func describeSets(sign string, sets []Record) string {
	s := ""
	for _, r := range sets {
		s += fmt.Sprintf("\n>      %s %s %s %d %s", sign, strings.TrimSuffix(r.Name, "."+testZone), r.Type, r.TTL, strings.Join(r.Values, ", "))
	}
	return s
}

func describeNeeds(n Needs) string {
	var parts []string
	add := func(what string, age time.Duration) {
		if age > 0 {
			parts = append(parts, what+" "+age.String())
		}
	}
	add("group", n.Group)
	add("zone", n.Zone)
	add("peers", n.Peers)
	add("cluster", n.Cluster)
	add("holders", n.Holders)
	add("mark", n.Mark)
	add("sizes", n.Sizes)
	add("writes", n.Writes)
	if n.Wide {
		parts = append(parts, "wide")
	}
	if len(parts) == 0 {
		return "nothing"
	}
	return strings.Join(parts, ", ")
}

// diff returns the first lines that differ, of both sides.
func diff(want, got string) string {
	w, g := strings.Split(want, "\n"), strings.Split(got, "\n")
	first := 0
	for first < len(w) && first < len(g) && w[first] == g[first] {
		first++
	}
	show := func(sign string, lines []string) string {
		s := ""
		for i := first; i < min(first+12, len(lines)); i++ {
			s += fmt.Sprintf("%s %d: %s\n", sign, i+1, lines[i])
		}
		return s
	}
	return show("-", w) + show("+", g)
}
