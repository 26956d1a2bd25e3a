package demo

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/acts"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// scene is the data of a frame.
type scene struct {
	name      string // of the cluster
	since     time.Duration
	outcomes  []acts.Outcome
	view      *clusterview.View
	written   rig.Progress
	decisions []rig.Decision
	begun     time.Time
}

func (p *play) scene() *scene {
	return &scene{
		name: p.rig.Name(), since: time.Since(p.begun), outcomes: p.Outcomes(), view: p.rig.Latest(),
		written: p.writer.Progress(), decisions: p.rig.Decisions(), begun: p.begun,
	}
}

// frame returns the lines of the screen.
func (s *scene) frame(width, height int) []line {
	airy := height >= 28 // room for empty lines
	lines := []line{s.headline(width)}
	add := func(more []line) {
		if airy {
			lines = append(lines, nil)
		}
		lines = append(lines, more...)
	}
	add(s.acts(width))
	add(s.instances(width))
	add([]line{s.dns(width), s.client(width), s.waits()})
	room := height - len(lines) - 1
	if airy {
		room--
	}
	add(s.latest(room))
	return lines
}

func (s *scene) headline(width int) line {
	title, where, now := "etcd-appliance demo", "  "+s.name, clock(s.since)
	fill := max(1, width-len(title)-len(where)-len(now))
	return line{{bold, title}, {dim, where}, {plain, strings.Repeat(" ", fill) + now}}
}

// narrow is the width below which a frame shows only the most important columns.
const narrow = 72

// acts lists the acts, and how long the cluster took to recover from each.
func (s *scene) acts(width int) []line {
	columns := 9 + 9 + 11
	if width < narrow {
		columns = 9
	}
	head := max(20, min(54, width-2-columns))
	row := func(title, healthy, dns, gap string) string {
		text := fmt.Sprintf("%-*s%9s", head, title, healthy)
		if width >= narrow {
			text += fmt.Sprintf("%9s%11s", dns, gap)
		}
		return text
	}
	lines := []line{{{dim, "  " + row("act", "healthy", "DNS", "write gap")}}}
	for _, o := range s.outcomes {
		switch {
		case o.Over:
			lines = append(lines, line{{good, "✓ "}, {plain, row(o.Title, acts.Seconds(o.Healthy), acts.Seconds(o.Right), acts.Gap(o.Gap))}})
		case o.Begun.IsZero():
			lines = append(lines, line{{dim, "  " + o.Title}})
		default:
			lines = append(lines, line{{busy, "▸ "}, {bold, fmt.Sprintf("%-*s", head, o.Title)}, {busy, fmt.Sprintf("%9s", acts.Seconds(time.Since(o.Begun)))}})
		}
	}
	return lines
}

// waits shows what the current act waits for.
func (s *scene) waits() line {
	for _, o := range s.outcomes {
		if !o.Begun.IsZero() && !o.Over {
			return line{{dim, "  waiting "}, {busy, o.Wrong}}
		}
	}
	return line{{dim, "  waiting "}, {dim, "-"}}
}

// wide is the width from which a frame has room for details.
const wide = 92

// instances lists the instances with the state of their daemon and etcd.
func (s *scene) instances(width int) []line {
	idWidth := 19
	if width >= narrow && width < wide {
		idWidth = 10
	}
	state := map[string]string{}
	for _, d := range s.decisions {
		state[d.Instance] = states.State(d.To).Activity()
	}
	row := func(id, address, ec2, daemon string) string {
		text := fmt.Sprintf("  %-*.*s  ", idWidth, idWidth, id)
		if width < narrow {
			return text + fmt.Sprintf("%-13s  ", ec2)
		}
		return text + fmt.Sprintf("%-15s  %-13s  %-21s  ", address, ec2, daemon)
	}
	lines := []line{{{dim, row("instance", "address", "EC2", "daemon") + "etcd"}}}
	for _, i := range s.view.Instances {
		switch i.State {
		case "terminated":
		case "running":
			what, look := role(i.Etcd)
			l := line{{plain, row(i.ID, i.Address, i.State, state[i.ID])}, {look, fmt.Sprintf("%-10s", what)}}
			if width >= wide || width < narrow {
				l = append(l, piece{plain, i.Etcd.Version})
			}
			lines = append(lines, l)
		default:
			lines = append(lines, line{{dim, row(i.ID, i.Address, i.State, "")}})
		}
	}
	return lines
}

// role returns the role of a server in its cluster.
func role(e clusterview.Etcd) (string, style) {
	switch {
	case e.ClusterID == 0:
		return "-", dim
	case e.Learner:
		return "learner", busy
	case e.Err != nil || e.Leader == 0:
		return "starting", busy
	case e.Leader == e.MemberID:
		return "leader", bold
	}
	return "follower", plain
}

// dns shows the published records. Each address after the first is shortened to its last part.
func (s *scene) dns(width int) line {
	v := s.view
	if len(v.DNS.A) == 0 {
		return line{{dim, "  DNS     "}, {plain, "nothing published"}}
	}
	var addresses []string
	for n, a := range v.DNS.A {
		if n > 0 {
			a = a[strings.LastIndex(a, "."):]
		}
		addresses = append(addresses, a)
	}
	srv := "SRV server %d, client %d, etcd %d"
	if width < wide {
		srv = "SRV %d, %d, %d"
	}
	published := func(service string) int { return len(v.DNS.SRV[service]) + len(v.DNS.SRV[service+"-ssl"]) } // never both
	srv = fmt.Sprintf(srv, published("_etcd-server"), published("_etcd-client"), published("_etcd"))
	look := plain
	if v.DNSRight() != nil {
		look = busy
	}
	return line{{dim, "  DNS     "}, {look, "A " + strings.Join(addresses, " ") + "   " + srv}, {plain, "   claim " + v.Claim.State}}
}

// client shows the progress of the writer.
func (s *scene) client(width int) line {
	p := s.written
	text := fmt.Sprintf("%d keys acknowledged   longest gap %s", p.Acked, acts.Gap(p.Longest))
	if p.Failed > 0 && width >= narrow {
		text += fmt.Sprintf("   retries %d", p.Failed)
	}
	return line{{dim, "  client  "}, {plain, text}}
}

// latest shows as many of the last decisions as fit.
func (s *scene) latest(room int) []line {
	lines := []line{{{dim, "  decisions"}}}
	for _, d := range s.decisions[max(0, len(s.decisions)-max(0, room)):] {
		lines = append(lines, line{{dim, "  " + clock(d.At.Sub(s.begun)) + "  "}, {plain, decisionText(d)}})
	}
	return lines
}
