package scenario

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// Transcript writes what happened below each step of a scenario: changes of state, members, DNS, claim and locks, reports and faults, one
// line each. It leaves out lines that repeat or follow from others.
type Transcript struct {
	player *player
	world  *world.World
	lines  []line
	begun  time.Duration     // of the step
	last   map[string]string // the last line about each subject

	records []awsfake.RecordSet // of the hosted zone, as last seen
	booted  int                 // how many instances had booted then
}

// line is one line: when, which instance, and what.
type line struct {
	at        time.Duration
	who, what string
}

// NewTranscript returns an empty transcript. Its Entry watches the trace of the world that Play gets.
func NewTranscript() *Transcript { return &Transcript{last: map[string]string{}} }

// Play runs a scenario in a world, and returns its text with what happened.
func (t *Transcript) Play(w *world.World, s *Scenario) (string, error) {
	t.player = newPlayer(w)
	t.world = w
	w.AfterEvent = t.look
	w.Launch()
	launched := false
	var out strings.Builder
	for text := range strings.Lines(s.Text) {
		text = strings.TrimRight(text, " \n")
		if strings.HasPrefix(text, ">") {
			continue
		}
		out.WriteString(text + "\n")
		words := wordsOf(text)
		switch {
		case len(words) == 0:
		case words[0] == "cluster":
			launched = true
			t.player.do("wait whole")
			t.lines = t.lines[:0]
			t.add("", "members: "+t.memberList())
		case words[0] == "launch":
			launched = true
		case launched:
			t.begun = w.Now
			if t.player.do(strings.Join(words, " ")); t.player.err != nil && w.Result.Violation == nil {
				return out.String(), fmt.Errorf("%s: %w", text, t.player.err)
			}
		}
		t.write(&out)
	}
	if w.Result.Violation != nil {
		return out.String(), w.Result.Violation
	}
	return out.String(), nil
}

// write writes the lines of a step. Equal lines about several instances at the same time become one.
func (t *Transcript) write(out *strings.Builder) {
	for i := 0; i < len(t.lines); i++ {
		l := t.lines[i]
		for ; i+1 < len(t.lines); i++ {
			if next := t.lines[i+1]; next.what != l.what || t.seconds(next) != t.seconds(l) {
				break
			} else if !strings.Contains(l.who, next.who) {
				l.who += " " + next.who
			}
		}
		out.WriteString(strings.TrimRight(fmt.Sprintf("> %7s  %-8s %s", t.seconds(l), l.who, l.what), " ") + "\n")
	}
	t.lines = nil
}

// seconds is the time of a line since the step began.
func (t *Transcript) seconds(l line) string {
	return "+" + (l.at - t.begun).Round(time.Second).String()
}

func (t *Transcript) add(who, what string) {
	t.lines = append(t.lines, line{t.world.Now, who, t.renamed(what)})
}

// Entry gets each entry of the trace.
func (t *Transcript) Entry(e *result.Entry) {
	who := ""
	if e.Column >= 0 {
		who = letter(t.world.Nodes[e.Column])
	}
	switch {
	case e.Sort == result.Changed, e.Sort == result.Happening && e.Column >= 0, e.Sort == result.Violated:
		if e.Text != "daemon starts" && e.Text != "instance stops" {
			text, _, _ := strings.Cut(e.Text, " | ") // the effect of the commands has lines of its own
			t.add(who, text)
		}
	case e.Sort == result.Reported, e.Sort == result.FaultMade && e.Column >= 0:
		if t.last[who+e.Text] == "" {
			t.last[who+e.Text] = "seen"
			text := e.Text
			if e.Sort == result.Reported {
				text = "reports: " + text
			}
			t.add(who, text)
		}
	case e.Sort == result.Happening && (strings.HasPrefix(e.Text, "converged") || strings.HasPrefix(e.Text, "excused")):
		t.add("", strings.TrimSuffix(e.Text, " after 0s"))
	}
}

// look adds a line for each subject that has changed.
func (t *Transcript) look() {
	t.subject("members", t.memberList())
	t.lookAtZone()
	t.subject("join lock", t.player.joinLock())
	t.subject("upgrade lock", t.player.upgradeLock())
	t.subject("upgrade halted", t.player.halt())
	if c := t.world.Served(); c != nil {
		t.subject("cluster version", c.Version().String())
	}
}

// lookAtZone renames the instances in the records only after a change, because that takes as long
// as the rest of an event.
func (t *Transcript) lookAtZone() {
	records := t.world.Cloud.Records(t.world.ZoneID)
	isSame := func(a, b awsfake.RecordSet) bool { return a.Type == b.Type && slices.Equal(a.Values, b.Values) }
	if t.booted == len(t.world.Nodes) && slices.EqualFunc(records, t.records, isSame) {
		return
	}
	t.records, t.booted = records, len(t.world.Nodes)
	t.subject("dns", t.sorted(strings.Join(addressesIn(t.player.world), " ")))
	state, named, _ := strings.Cut(t.player.claim(), " ")
	t.subject("claim", strings.TrimSpace(state+" "+t.sorted(named)))
}

func (t *Transcript) subject(name, is string) {
	if t.last[name] == is {
		return
	}
	t.last[name] = is
	if is == "" {
		is = "none"
	}
	t.add("", name+": "+is)
}

// memberList lists the members. The leader has a star, and a member that is no started voter says so.
func (t *Transcript) memberList() string {
	c := t.world.Served()
	if c == nil {
		return ""
	}
	var list, minors []string
	for _, m := range c.Members() {
		s := t.letterOf(m.Key(), m.Address)
		server := c.Server(m.ID)
		switch {
		case m.ID == c.Leader():
			s += "*"
		case !m.Started():
			s += "(added)"
		case m.Learner:
			s += "(learner)"
		case !server.Known():
			s += "(down)"
		}
		if server.Known() {
			minors = append(minors, server.MinorOf().String())
			s += "/" + server.MinorOf().String()
		}
		list = append(list, s)
	}
	slices.Sort(list)
	text := strings.Join(list, " ")
	if slices.Sort(minors); len(slices.Compact(minors)) == 1 {
		text = strings.ReplaceAll(text, "/"+minors[0], "")
	}
	if !c.HasQuorum() {
		text += ", no quorum"
	}
	return text
}

// sorted replaces instances by their letters, in order.
func (t *Transcript) sorted(instances string) string {
	return strings.Join(slices.Sorted(strings.FieldsSeq(t.renamed(instances))), " ")
}

func (t *Transcript) letterOf(key, address string) string {
	for _, n := range t.world.Launched() {
		if n.ID == key || n.Etcd != nil && n.Address == address {
			return letter(n)
		}
	}
	for _, n := range t.world.External {
		if n.Address == address {
			return n.ID
		}
	}
	return "?"
}

var names = regexp.MustCompile(`192\.0\.2\.[0-9]=?|i-[0-9a-f]{17}=|i-[0-9a-f]{17}|\b10\.[0-9]+\.[0-9]+\.[0-9]+|\b[0-9a-f]{15,16}\b`)

// renamed replaces IDs and addresses of instances and members by letters, and those of clusters by numbers.
func (t *Transcript) renamed(text string) string {
	return names.ReplaceAllStringFunc(text, func(name string) string {
		if strings.HasSuffix(name, "=") {
			return ""
		}
		if letter := t.letterOf(name, name); letter != "?" {
			return letter
		}
		for i, c := range t.world.Etcd.Clusters() {
			if fmt.Sprintf("%x", c.ID()) == name {
				return fmt.Sprintf("cluster-%d", i+1)
			}
			for _, m := range c.Members() {
				if fmt.Sprintf("%x", m.ID) == name {
					return t.letterOf(m.Key(), m.Address)
				}
			}
		}
		return name
	})
}
