package roll

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Lines prints a line whenever the roll does or waits for something else.
func Lines(out io.Writer) func(*Picture) {
	last := ""
	return func(p *Picture) {
		if p.Doing == last {
			return
		}
		last = p.Doing
		fmt.Fprintf(out, "%s  %d of %d  %s\n", clock(time.Since(p.Began)), p.Done, len(p.InService()), cli.Printable(p.Doing))
	}
}

// Table draws the state of a roll on a terminal, over the one that it has drawn before. say prints a
// line that stays, with the next table below it.
func Table(out io.Writer, to states.MinorVersion) (show func(*Picture), say func(string)) {
	drawn := 0 // lines
	say = func(line string) {
		if drawn > 0 {
			fmt.Fprintf(out, "\x1b[%dA\x1b[J", drawn)
		}
		fmt.Fprintln(out, cli.Printable(line))
		drawn = 0
	}
	return func(p *Picture) {
		text := cli.Printable(p.table(to))
		if drawn > 0 {
			fmt.Fprintf(out, "\x1b[%dA", drawn) // up to the first line of the last one
		}
		for line := range strings.Lines(text) {
			fmt.Fprint(out, strings.TrimSuffix(line, "\n"), "\x1b[K\n")
		}
		fmt.Fprint(out, "\x1b[J")
		drawn = strings.Count(text, "\n")
	}, say
}

// table formats the instances of the group, with the progress of the roll below them.
func (p *Picture) table(to states.MinorVersion) string {
	var b strings.Builder
	n := len(p.InService())
	fmt.Fprintf(&b, "to etcd %s: %d of %d, %s", to, p.Done, n, clock(time.Since(p.Began)))
	if p.Left > 0 {
		fmt.Fprintf(&b, ", about %s left", p.Left.Round(time.Second))
	}
	b.WriteString("\n\n")
	row := func(cells ...any) { fmt.Fprintf(&b, "  %-19s  %-15s  %-12s  %-9s  %-9s  %s\n", cells...) }
	row("instance", "address", "zone", "etcd", "role", "")
	for _, i := range p.Instances {
		if i.State == "terminated" {
			continue
		}
		row(i.ID, i.Address, i.Zone, i.Etcd.Version, role(&i), p.remark(&i, to))
	}
	fmt.Fprintf(&b, "\n  DNS           %s\n  upgrade lock  %s\n  now           %s\n", p.dns(), p.lock(), p.Doing)
	return b.String()
}

func role(i *clusterview.Instance) string {
	switch e := &i.Etcd; {
	case i.State != "running" && i.State != clusterview.Undescribed:
		return i.State
	case e.ClusterID == 0:
		return "-"
	case e.Learner:
		return "learner"
	case !e.Serves:
		return "starting"
	case e.Leader == e.MemberID:
		return "leader"
	}
	return "follower"
}

func (p *Picture) remark(i *clusterview.Instance, to states.MinorVersion) string {
	switch {
	case i.ID == p.Current || i.State == "shutting-down":
		return "being replaced"
	case i.ID == p.Lock.Owner:
		return "upgrading etcd"
	case i.State == clusterview.Undescribed:
		return "EC2 cannot describe it"
	case minorOf(i.Etcd.Version) == to:
		return "done"
	}
	return ""
}

func (p *Picture) dns() string {
	if err := p.DNSRight(); err != nil {
		return err.Error()
	}
	return "correct: " + strings.Join(p.DNS.A, " ")
}

func (p *Picture) lock() string {
	switch {
	case p.LockErr != nil:
		return "unknown: " + p.LockErr.Error()
	case p.Lock.Owner != "":
		return fmt.Sprintf("held by %s, from %s to %s", p.Lock.Owner, p.Lock.From, p.Lock.To)
	}
	return "not held"
}

// clock formats a duration as 01:23.
func clock(d time.Duration) string {
	return fmt.Sprintf("%02d:%02d", int(d.Minutes()), int(d.Seconds())%60)
}
