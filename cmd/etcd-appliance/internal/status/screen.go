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
		line("What to do: %s#%s", docs.Reports, code)
	}
	if c := v.Change; c != nil && c.Kind != Restore && !v.IsWorking() {
		line("In progress: %s. %s", c.title(), c.Progress)
	}
	for _, notice := range v.Notices {
		line("Note: %s", notice)
	}
	b.WriteString("\n")
	if v.Remote {
		line("read from CloudWatch, %s old", ago(now, h.At))
	}
	line("cluster %s, seen from %s %s%s", h.Cluster, h.Instance, h.Address, parenthesis(h.Zone))
	line("%s for %s: %s", h.State, ago(now, h.Since), h.Why)
	b.WriteString("\n")
	v.table(&b, now)
	b.WriteString("\n")
	line("group  %s", v.groupLine(now))
	line("etcd   %s", etcdLine(&h.Etcd))
	line("space  %s", spaceLine(h, now))
	title := "speed"
	for i := range v.Members {
		if r := v.Members[i].row(now); r.Speed != "" {
			line("%-5s  %s: %s", title, r.Name, r.Speed)
			title = ""
		}
	}
	line("lock   %s", lockLine(v.Upgrade(), now))
	line("DNS    %s", dnsLine(v.dns()))
	if a := v.archiveLine(now); a != "" {
		line("S3     %s", a)
	}
	for _, c := range v.expiring(now) {
		line("TLS    %s", c)
	}
	if text := v.applicationsLine(); text != "" {
		line("certs  %s", text)
	}
	if len(h.Busy) > 0 {
		line("busy   %s", strings.Join(h.Busy, "; "))
	}
	for _, a := range v.Others {
		terminated := slices.ContainsFunc(v.Members, func(m Member) bool { return m.Address == a.Address && m.Ended })
		if a.Status == nil && !terminated {
			line("daemon of %s does not answer (by default a daemon listens on loopback only: see --status-address)", cmp.Or(a.Instance, a.Address))
		}
	}
	if len(h.Decisions) > 0 {
		b.WriteString("\nlast decisions\n")
	}
	for i := range h.Decisions[:min(shown, len(h.Decisions))] {
		d := &h.Decisions[i]
		line("  %6s  %s%s: %s", ago(now, d.At), from(d), d.To, d.Why)
		for _, c := range d.Commands {
			if letters := []rune(c); len(letters) > commandWidth {
				c = string(letters[:commandWidth]) + "..."
			}
			line("          > %s", c)
		}
	}
	return b.String()
}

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
		return "not known"
	}
	line := fmt.Sprintf("%d of %d instances", g.size(), g.Desired)
	if !current && g.At != nil {
		line += " " + ago(now, *g.At) + " ago"
	}
	if len(g.Silent) > 0 {
		line += "; AWS does not answer in " + strings.Join(g.Silent, ", ")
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
	s := cmp.Or(e.Running, "not running") + " here"
	if e.Changing {
		s += ", wanted: " + e.Wanted
	}
	return s + "; installed: " + strings.Join(e.Installed, " ")
}

func lockLine(u *Upgrade, now time.Time) string {
	var parts []string
	if l := u.Lock; l != nil {
		held := l.Owner
		if l.Work != "" { // else it cannot be read
			held += ", which " + l.Work
		}
		if l.Since != nil {
			held += ", for " + ago(now, *l.Since)
		}
		parts = append(parts, held)
	} else if u.Known.Is == states.Yes {
		parts = append(parts, "free")
	} else {
		parts = append(parts, "not known")
	}
	if h := u.Halted; h != nil {
		parts = append(parts, "HALTED at "+h.Owner+": "+h.Why)
	}
	return strings.Join(parts, "; ")
}

func dnsLine(d DNS) string {
	switch {
	case !d.Configured:
		return "not configured"
	case d.Drift.Is == states.No:
		return d.Name + " is up to date: " + strings.Join(d.Addresses, " ")
	case d.Drift.Is == states.Yes:
		return d.Name + " is OUT OF DATE: " + strings.Join(d.Wrong, ", ")
	case d.Name == "":
		return "not read yet"
	default:
		return d.Name + ", updated by the leader"
	}
}

func from(d *LoggedDecision) string {
	if d.From == d.To {
		return ""
	}
	return string(d.From) + " -> "
}

func parenthesis(s string) string {
	if s == "" {
		return ""
	}
	return " (" + s + ")"
}
