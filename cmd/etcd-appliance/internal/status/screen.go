package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// shown is the number of decisions on a screen.
const shown = 6

// commandWidth cuts the commands that list a whole claim. The JSON and the log have the rest.
const commandWidth = 100

// Screen returns the survey as text for a terminal.
func (v *Survey) Screen(now time.Time) string {
	var b strings.Builder
	h := &v.Here
	line := func(format string, args ...any) { b.WriteString(events.Printable(fmt.Sprintf(format, args...)) + "\n") }
	line("%s. %s", v.Verdict.Title, v.Verdict.Cause)
	if !v.IsWorking() {
		for _, p := range v.Problems {
			line("  ! %s", p)
		}
	}
	if remedy := v.Verdict.Remedy; remedy != nil {
		line("%s", remedy.Text)
	}
	if code := v.Verdict.Report; code != "" {
		line("What to do: %s#%s", docs.Pages+"reports.md", code)
	}
	// Without a quorum, no member joins or leaves.
	if c := v.Change; c != nil && c.Kind != Restore && !v.IsWorking() && v.mayHaveQuorum() {
		line("In progress: %s. %s", c.title(), c.Progress)
	}
	for _, notice := range v.Notices {
		line("Note: %s", notice)
	}
	b.WriteString("\n")
	if v.Remote {
		line("Read from CloudWatch, %s old", ago(now, h.At))
	}
	line("Cluster %s, seen from %s %s%s", h.Cluster, h.Instance, h.Address, parenthesis(h.Zone))
	if v.isOutdated {
		line("Its daemon was %s at that time", h.State.Activity())
	} else {
		line("Its daemon has been %s", h.activity(now))
	}
	b.WriteString("\n")
	v.table(&b, now)
	b.WriteString("\n")
	for _, f := range v.facts(now) {
		if f.Text != "" {
			line("%-12s  %s", f.Name, f.Text)
		}
	}
	for _, a := range v.Others {
		terminated := slices.ContainsFunc(v.Members, func(m Member) bool { return m.Address == a.Address && m.Ended })
		if a.Status == nil && !terminated {
			line("The daemon of %s does not respond (by default a daemon listens on loopback only: see --status-address)", cmp.Or(a.Instance, a.Address))
		}
	}
	if len(h.Decisions) > 0 {
		b.WriteString("\nLast decisions of the daemon, newest first:\n")
	}
	for i := range h.Decisions[:min(shown, len(h.Decisions))] {
		d := &h.Decisions[i]
		line("%6s ago  %s: %s", ago(now, d.At), d.To.Activity(), reason(d.Why))
		for _, c := range d.Commands {
			if letters := []rune(c); len(letters) > commandWidth {
				c = string(letters[:commandWidth]) + "..."
			}
			line("            > %s", c)
		}
	}
	return b.String()
}

func (v *Survey) mayHaveQuorum() bool {
	return v.Verdict.Report != states.QuorumLost && v.clients().Unserved == nil && !v.hasOnlyDoubtedHealth()
}

// facts returns the lines below the table. Those without a text are not shown.
func (v *Survey) facts(now time.Time) []viewFact {
	h := &v.Here
	var facts []viewFact
	add := func(name string, texts ...string) {
		for _, text := range texts {
			facts, name = append(facts, viewFact{Name: name, Text: text}), ""
		}
	}
	add("Group", v.groupLine(now))
	add("etcd", etcdLine(&h.Etcd))
	if d := h.Database; d != nil {
		add("Database", d.String()+parenthesis(d.Mark())+d.upkeep(now))
	}
	if d := h.Disk; d != nil {
		add("Disk", d.String()+parenthesis(d.Mark()))
	}
	var speeds []string
	for i := range v.Members {
		if r := v.Members[i].row(now); r.Speed != "" {
			speeds = append(speeds, r.Name+": "+r.Speed)
		}
	}
	add("Latency", speeds...)
	add("Upgrade lock", lockLine(v.Upgrade(), now))
	add("DNS", dnsLine(v.dns()))
	add("Archive", v.archiveLine(now))
	add("Certificates", v.expiring(now)...)
	add("Applications", v.applicationsLine())
	add("Working on", strings.Join(h.Busy, "; "))
	return facts
}

// activity returns what the daemon is doing, for how long, and why.
func (s *Status) activity(now time.Time) string {
	return s.State.Activity() + " for " + ago(now, s.Since) + ": " + reason(s.Why)
}

// reason returns a reason as it is shown beside a state, which says already that the member leads.
func reason(why string) string { return strings.TrimPrefix(why, "leader: ") }

func (v *Survey) table(b *strings.Builder, now time.Time) {
	var rows strings.Builder
	w := tabwriter.NewWriter(&rows, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "  instance\tzone\trole\thealth\tetcd\tlag\taddress\t")
	for _, r := range v.rows(now) {
		mark := " "
		if r.Here {
			mark = "*"
		}
		for _, cell := range []string{mark + " " + r.Name, r.Zone, string(r.Role), r.Health, r.Etcd, r.Lag, r.Address} {
			fmt.Fprint(w, events.Printable(cell), "\t")
		}
		fmt.Fprintln(w)
	}
	if len(v.Members) == 0 {
		fmt.Fprintln(w, "  no members known")
	}
	_ = w.Flush() // into a builder
	for row := range strings.Lines(rows.String()) {
		b.WriteString(strings.TrimRight(row, " \n") + "\n")
	}
}

func (v *Survey) groupLine(now time.Time) string {
	g, current := v.group()
	if g.Known.Is != states.Yes {
		return "unknown"
	}
	line := fmt.Sprintf("%d of %d instances", g.size(), g.Desired)
	if !current && g.At != nil {
		line += " " + ago(now, *g.At) + " ago"
	}
	if len(g.Silent) > 0 {
		line += "; AWS does not respond in " + strings.Join(g.Silent, ", ")
	}
	return line
}

// size returns the number of instances in the group.
func (g *Group) size() (n int) {
	for _, in := range g.Instances {
		if in.InGroup {
			n++
		}
	}
	return n
}

func etcdLine(e *Etcd) string {
	s := cmp.Or(e.Running, "not running") + " on this instance"
	if e.Changing {
		s += ", configured: " + e.Wanted
	}
	return s + "; installed: " + strings.Join(e.Installed, ", ")
}

// lockLine is empty unless the lock is held, or an upgrade is halted.
func lockLine(u *Upgrade, now time.Time) string {
	var parts []string
	if l := u.Lock; l != nil {
		held := "held by " + l.Owner
		if l.Work != "" { // else it cannot be read
			held += ", which " + l.Work
		}
		if l.Since != nil {
			held += ", for " + ago(now, *l.Since)
		}
		parts = append(parts, held)
	}
	if h := u.Halted; h != nil {
		parts = append(parts, "upgrade HALTED at "+h.Owner+": "+h.Why)
	}
	return strings.Join(parts, "; ")
}

func dnsLine(d DNS) string {
	name := strings.TrimSuffix(d.Name, ".")
	switch {
	case !d.Configured:
		return "not configured"
	case d.Drift.Is == states.No:
		return name + " is up to date: " + strings.Join(d.Addresses, ", ")
	case d.Drift.Is == states.Yes:
		return name + " is OUT OF DATE: " + strings.Join(d.Wrong, ", ")
	case d.Name == "":
		return "not read yet"
	default:
		return name + ", updated by the leader"
	}
}

func parenthesis(s string) string {
	if s == "" {
		return ""
	}
	return " (" + s + ")"
}
