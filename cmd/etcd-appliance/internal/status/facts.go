package status

import (
	"cmp"
	"net"
	"net/netip"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// row is the text about a member, for the terminal and for the page. The page also has rows for
// instances that are not members.
type row struct {
	Name    string `json:"name"`
	Page    string `json:"page"` // URL of its daemon's page; empty if the browser cannot reach it
	Here    bool   `json:"here"`
	Zone    string `json:"zone"`
	Role    Role   `json:"role"`
	Health  string `json:"health"`
	Grade   Grade  `json:"grade"`
	Etcd    string `json:"etcd"`
	Lag     string `json:"lag"`
	Address string `json:"address"`
	Speed   string `json:"speed"` // empty if it is not known
	ended   bool   // see [Member]
}

type viewSection struct {
	Title string     `json:"title"`
	Facts []viewFact `json:"facts"`
}

type viewFact struct {
	Name  string  `json:"name"`
	Text  string  `json:"text"`
	Mark  string  `json:"mark,omitempty"` // a warning or a remark
	Grade Grade   `json:"grade,omitempty"`
	Copy  bool    `json:"copy,omitempty"` // with a button that copies the text
	Used  float64 `json:"used,omitempty"` // part of a limit that is in use, for a bar
}

// row converts a member to text.
func (m *Member) row(now time.Time) row {
	r := row{
		Name: cmp.Or(m.Instance, m.ID), Here: m.Here, Zone: cmp.Or(m.Zone, "-"), Role: m.Role,
		Etcd: cmp.Or(m.Version, "-"), Lag: "-", Address: m.Address, ended: m.Ended,
	}
	if m.External {
		r.Zone = "external"
	}
	if m.Speed != nil {
		r.Speed = m.Speed.String()
	}
	if m.Lag != nil {
		r.Lag = strconv.FormatUint(*m.Lag, 10)
	}
	r.Health, r.Grade = m.condition(now)
	return r
}

// condition returns the health of a member in words, and its grade.
func (m *Member) condition(now time.Time) (string, Grade) {
	switch {
	case m.Ended:
		return "TERMINATED", Bad
	case m.Alarm != "":
		return "ALARM", Bad
	case m.Health.Is == states.Yes:
		return "healthy", Good
	case m.Health.Is == states.Unknown:
		return "unknown", ""
	case m.Role == Voter && m.Version != "": // it runs and has its data
		return "NO QUORUM", Bad
	case m.Unhealthy != nil:
		return "UNHEALTHY for " + ago(now, *m.Unhealthy), Bad
	default:
		return "UNHEALTHY", Bad
	}
}

func (v *Survey) rows(now time.Time) []row {
	rows := []row{}
	for i := range v.Members {
		m := &v.Members[i]
		r := m.row(now)
		if step := v.step(m.Instance); step != "" && !m.Ended && (v.IsWorking() || r.Grade == Good) {
			r.Health, r.Grade = step, Busy
		}
		rows = append(rows, r)
	}
	for _, in := range v.NonMembers {
		r := row{Name: in.ID, Here: in.ID == v.Here.Instance, Zone: cmp.Or(in.Zone, "-"), Role: "none", Etcd: "-", Lag: "-", Address: in.Address}
		if r.Health, r.Grade = v.step(in.ID), Busy; v.migrating() > 0 {
			r.Health = cmp.Or(r.Health, "waiting")
		} else if r.Health == "" {
			r.Health, r.Grade = "NOT A MEMBER", Bad
		}
		rows = append(rows, r)
	}
	for _, s := range v.Statuses() {
		if !v.hasLeft(s.Instance) && !slices.ContainsFunc(rows, func(r row) bool { return r.Name == s.Instance }) {
			rows = append(rows, unlisted(s, s == &v.Here))
		}
	}
	return rows
}

// unlisted returns the row of an instance that no member list contains: it is not a member yet, or the list cannot be read.
func unlisted(s *Status, here bool) row {
	r := row{
		Name: cmp.Or(s.Instance, "this instance"), Here: here, Zone: s.Zone, Role: "new",
		Health: s.State.Activity(), Grade: Busy, Etcd: cmp.Or(s.Etcd.Running, "-"), Lag: "-", Address: s.Address,
	}
	if s.State == states.Running {
		r.Role, r.Health, r.Grade = "member", "not ready", Bad
	}
	return r
}

// link links the members to the pages of their daemons. A browser that sees this daemon on loopback uses a tunnel, and cannot reach the others.
func (v *PageText) link(seen *Survey, host, port string) {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	ip, err := netip.ParseAddr(host)
	tunnel := host != seen.Here.Address && (host == "localhost" || err == nil && ip.IsLoopback())
	for _, a := range seen.Others {
		i := slices.IndexFunc(v.Members, func(r row) bool { return r.Name == a.Instance })
		switch {
		case i < 0 || !isHost(a.Address):
		case a.Status != nil && !tunnel:
			v.Members[i].Page = "http://" + net.JoinHostPort(a.Address, port) + "/"
		case v.Hidden == "" && !v.Members[i].ended:
			v.Hidden = forwarding(&a, port)
		}
	}
}

// forwarding returns a command that forwards the local port 2382 to a daemon. The stack has no SSH.
func forwarding(a *Agent, port string) string {
	if states.IsInstanceID(a.Instance) && isHost(a.Instance) {
		return "aws ssm start-session --target " + a.Instance + " --document-name AWS-StartPortForwardingSession --parameters localPortNumber=2382,portNumber=" + port
	}
	return "ssh -L 2382:127.0.0.1:" + port + " " + a.Address
}

// hostName matches names that mean nothing else to a shell or to ssh.
var hostName = regexp.MustCompile(`^\w[\w.-]*$`)

// isHost reports whether a text from the member list is an IP address or a host name. A member can
// publish any text, and operators paste what the page offers into a shell.
func isHost(s string) bool {
	ip, err := netip.ParseAddr(s)
	return err == nil && ip.Zone() == "" || hostName.MatchString(s)
}

// endpoints returns the client URLs of the voters, as etcdctl wants them.
func (v *Survey) endpoints() string {
	var urls []string
	for i := range v.Members {
		if u, err := url.Parse(v.Members[i].ClientURL); err == nil && v.Members[i].Role != Learner && isHost(u.Hostname()) {
			urls = append(urls, u.Scheme+"://"+u.Host) // without a user and a path, which could contain anything
		}
	}
	return strings.Join(urls, ",")
}

func (v *Survey) sections(now time.Time) []viewSection {
	h := &v.Here
	sections := []viewSection{
		{"Connect", v.connect()},
		{"Archive", v.archived(now)},
		{"Storage on this instance", h.space(now)},
		{"Cluster", []viewFact{
			{Name: "group", Text: v.groupLine(now)}, {Name: "etcd", Text: etcdLine(&h.Etcd)}, {Name: "upgrade lock", Text: lockLine(v.Upgrade(), now)}, {Name: "cluster ID", Text: h.Members.ID},
		}},
	}
	if len(h.Certificates) > 0 {
		sections = append(sections, viewSection{"Certificates of this instance", certificateFacts(h.Certificates, now)})
	}
	return append(sections, viewSection{"Daemon of this instance", []viewFact{
		{Name: "state", Text: h.activity(now)}, {Name: "working on", Text: strings.Join(h.Busy, ", ")}, {Name: "version", Text: h.Daemon},
	}})
}

func (v *Survey) connect() []viewFact {
	d := v.dns()
	name := viewFact{Name: "DNS name", Text: strings.TrimSuffix(d.Name, "."), Copy: true}
	if d.Drift.Is == states.Yes {
		name.Mark, name.Grade = "OUT OF DATE: "+strings.Join(d.Wrong, ", "), Warn
	}
	endpoints, tls := v.endpoints(), ""
	switch {
	case strings.HasPrefix(endpoints, "https:"):
		tls = "on"
	case endpoints != "":
		tls = "off: connections are not encrypted"
	}
	// The members' addresses change with each replacement, so clients get only the name to copy.
	facts := []viewFact{name, {Name: "members", Text: endpoints}, {Name: "TLS", Text: tls}}
	for _, notice := range v.Notices {
		facts = append(facts, viewFact{Name: "note", Text: notice})
	}
	return facts
}

func (v *Survey) archived(now time.Time) []viewFact {
	restorable, verified := viewFact{Name: "restore", Text: v.restorable(now)}, viewFact{Name: "verification", Text: v.verified(now)}
	switch {
	case !v.Here.Archived:
		return []viewFact{{Name: "restore", Text: "off: if all members are lost, their data is lost (--archive)"}}
	case restorable.Text == "":
		restorable.Text = "not known on this instance yet"
	case v.archive() == nil:
		restorable.Text += ". Only the leader's daemon knows about newer changes, and it does not respond to this instance"
	}
	return []viewFact{restorable, verified}
}

func (s *Status) space(now time.Time) (facts []viewFact) {
	if d := s.Database; d != nil {
		used := 0.0
		if d.Quota > 0 {
			used = float64(d.Size) / float64(d.Quota)
		}
		facts = append(facts, viewFact{Name: "database", Text: d.String() + d.upkeep(now), Mark: d.Mark(), Grade: Warn, Used: used})
	}
	if d := s.Disk; d != nil {
		facts = append(facts, viewFact{Name: "disk", Text: d.String(), Mark: d.Mark(), Grade: Warn, Used: 1 - d.free()})
	}
	return facts
}

// certificateFacts lists only the certificates that need an operator.
func certificateFacts(list []Certificate, now time.Time) (facts []viewFact) {
	for _, c := range list {
		if g := grade(now, c); g != Good {
			facts = append(facts, viewFact{Name: filepath.Base(c.File), Text: c.Subject + ", " + c.Setting + " " + c.File, Mark: term(now, c), Grade: g})
		}
	}
	if len(facts) > 0 {
		return facts
	}
	first := slices.MinFunc(list, func(a, b Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
	return []viewFact{{Name: "all valid", Text: "the next one " + term(now, first)}}
}
