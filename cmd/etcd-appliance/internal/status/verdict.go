package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Verdict answers whether the cluster is well. The terminal and the page show the same words.
type Verdict struct {
	// `good`, `busy` (a change is in progress, and nothing is wrong), `warn`, or `bad` (clients
	// cannot write, or data is at risk).
	Grade Grade `json:"grade"`
	// A few words, such as `Healthy` or `Quorum lost`.
	Title string `json:"title"`
	// The explanation, as text for people.
	Cause string `json:"cause"`
	// The code under which docs/reports.md explains the problem.
	Report states.Code `json:"report,omitempty"`
	// What to do about it.
	Remedy *Remedy `json:"remedy,omitempty"`

	namedReport states.Report // the problem that it names
	kind        verdictKind
}

// verdictKind is where the title of a verdict comes from.
type verdictKind int

const (
	ofReport verdictKind = iota + 1
	ofChange
)

// Grade says how urgent something is. The page has a CSS class for each.
type Grade string

// The grades.
const (
	Good Grade = "good"
	Busy Grade = "busy" // the daemons change the cluster, and nothing is wrong
	Warn Grade = "warn"
	Bad  Grade = "bad" // clients cannot write, or data is at risk
)

// severe lists the reports of a cluster that clients cannot use, the most severe first.
var severe = []states.Code{
	states.AllLost, states.RestoreFailed, states.TwoClusters, states.DatabaseCorrupt, states.DatabaseFull,
}

// unformed lists the reports that are as severe if there is no cluster. Otherwise only the instance that reports them has none.
var unformed = []states.Code{states.BootstrapStuck, states.BootstrapBlocked, states.ClusterNotFormed}

// electionGrace is how long a cluster may be without a leader before its quorum counts as lost. An election takes a few times the election timeout of
// one second.
const electionGrace = 10 * time.Second

// problem is something that is wrong.
type problem struct {
	Instance string // whose daemon reports it; empty if the survey has found it
	states.Report
	logInstance string // the instance whose log explains a report that the survey has made
	isInTable   bool   // the table of members shows it too
	// ofMembers says that a roll has it most of the time, and that only the leader's daemon can judge it alone.
	ofMembers bool
	// isExpected says that it is a step of the change in progress.
	isExpected bool
	// ofApplication says that the cluster itself is not affected. It has its own alarm.
	ofApplication bool
}

func (p *problem) String() string {
	if p.Code == "" {
		return p.Text
	}
	if p.Instance == "" {
		return p.Report.String()
	}
	return p.Instance + " reports: " + p.Report.String()
}

// verdict chooses what matters most. judge has listed the problems before.
func (v *Survey) verdict() Verdict {
	c := countOf(v.Members)
	if g, current := v.group(); current {
		c.wanted = v.wantedInstances(g.Desired) + v.migrating()
	}
	verdict, affected := v.availability(c.voters)
	if !affected {
		verdict = v.condition(c)
	}
	if c.voters > 0 && (c.healthy > 0 || v.clients().Served.Is == states.Yes) {
		v.attribute(&verdict, c)
	}
	return verdict
}

// attribute says whose report a verdict names, where a reader would take it for the cluster's, or
// for that of another instance.
func (v *Survey) attribute(verdict *Verdict, c count) {
	i := slices.IndexFunc(v.found, func(p problem) bool { return p.Code != "" && p.Report == verdict.namedReport })
	if i < 0 || v.found[i].Instance == "" {
		return
	}
	p := &v.found[i]
	if m := v.MemberOf(p.Instance); m != nil && m.votes() {
		if (v.Remote || p.Instance != v.Here.Instance) && !p.Code.IsOfCluster() {
			verdict.Cause = strings.Replace(verdict.Cause, sentence(p.Text), sentence(p.Instance+" reports: "+p.Text), 1)
		}
		return
	}
	verdict.Cause = c.String() + " " + sentence(p.Instance+", which is not a voter, reports: "+p.Text)
	isNew := slices.Contains(unformed, p.Code) || v.StatusOf(p.Instance).isNew()
	if isNew && verdict.Grade == Warn && verdict.kind == ofReport && !ShowsOwnWrites(p.Report) {
		verdict.Title = "An instance cannot join"
	}
}

// isNew reports whether the daemon has yet to make its instance a voter.
func (s *Status) isNew() bool { return s.State == states.Discovering || s.State == states.Joining }

// condition returns the verdict if nothing shows that clients are affected.
func (v *Survey) condition(c count) Verdict {
	first := v.firstReport()
	switch {
	case c.voters == 0 && first == nil && v.isSlowToStart():
		return Verdict{Grade: Warn, Title: "No cluster yet", Cause: "This instance has found no member that serves clients. " + sentence(v.Here.Why)}
	case c.voters == 0 && first == nil:
		return Verdict{Grade: Busy, Title: startupTitle(v.Here.State), Cause: sentence(v.Here.Why)}
	case v.migrating() > 0 && first == nil && c.healthy == c.voters && (c.voters < c.wanted || len(v.found) == 0):
		return v.migrationVerdict(c)
	case v.migrating() == 0 && c.voters > 0 && first == nil && v.goesWell(c):
		return v.Change.verdict(c)
	case c.voters > 0 && c.healthy+c.unknown() < c.wanted:
		degraded := Verdict{Grade: Warn, Title: "Degraded", Cause: c.String()}
		if first != nil {
			degraded.Cause, degraded.Report, degraded.namedReport = sentence(first.Text)+" "+degraded.Cause, first.Code, *first
		}
		return degraded
	case first != nil:
		return reported(Warn, *first)
	case v.firstUnexpected() != nil:
		return Verdict{Grade: Warn, Title: "Needs attention", Cause: sentence(v.firstUnexpected().Text), namedReport: v.firstUnexpected().Report}
	case c.unknown() > 0:
		return Verdict{Grade: Warn, Title: "Health unknown", Cause: c.String()}
	case len(v.found) > 0:
		return Verdict{Grade: Warn, Title: "Needs attention", Cause: sentence(v.found[0].Text), namedReport: v.found[0].Report}
	default:
		return Verdict{Grade: Good, Title: "Healthy", Cause: c.String()}
	}
}

// isSlowToStart reports whether the daemon has found no service for longer than a bootstrap takes. A
// cluster can have served and failed without a trace.
func (v *Survey) isSlowToStart() bool {
	return v.clients().Served.Is != states.Yes && v.Here.At.Sub(v.Here.Started) > 30*time.Second
}

// alarm returns the first alarm that a member has.
func (v *Survey) alarm() alarmKind {
	for _, a := range alarms {
		if slices.ContainsFunc(v.Members, func(m Member) bool { return m.Alarm == a.kind }) {
			return a
		}
	}
	return alarmKind{}
}

// firstReport returns the first report of any daemon, or nil.
func (v *Survey) firstReport() *states.Report {
	if i := slices.IndexFunc(v.found, func(p problem) bool { return p.Code != "" }); i >= 0 {
		return &v.found[i].Report
	}
	return nil
}

func reported(g Grade, r states.Report) Verdict {
	return Verdict{Grade: g, Title: titleOf(r.Code), Cause: sentence(withoutTitle(r)), Report: r.Code, namedReport: r, kind: ofReport}
}

// withoutTitle returns the text of a report without a first part that only repeats its code.
func withoutTitle(r states.Report) string {
	text := r.Text
	if begin, rest, ok := strings.Cut(text, ": "); ok && strings.EqualFold(begin, titleOf(r.Code)) {
		return rest
	}
	return text
}

// titleOf converts a code to a title: quorum_lost to "Quorum lost".
func titleOf(c states.Code) string { return capital(strings.ReplaceAll(string(c), "_", " ")) }

// sentence makes a text that may be part of another one a sentence.
func sentence(text string) string { return strings.TrimSuffix(capital(text), ".") + "." }

// capital begins a text with a capital letter, unless it begins with a name: an instance ID or etcd.
func capital(text string) string {
	word, _, _ := strings.Cut(text, " ")
	if strings.HasPrefix(word, "etcd") || strings.Trim(word, "abcdefghijklmnopqrstuvwxyz:,") != "" || word == "" {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// startupTitle says what a daemon does that knows no member yet.
func startupTitle(s states.State) string {
	switch s {
	case states.Bootstrapping:
		return "Forming the cluster"
	case states.Joining:
		return "Joining the cluster"
	default:
		return "Starting"
	}
}

// firstUnexpected returns the first problem that no change explains, or nil.
func (v *Survey) firstUnexpected() *problem {
	if i := slices.IndexFunc(v.found, func(p problem) bool { return !p.isExpected }); i >= 0 {
		return &v.found[i]
	}
	return nil
}

// count has the numbers of voters.
type count struct{ voters, healthy, unhealthy, wanted int }

func countOf(members []Member) (c count) {
	for i := range members {
		switch m := &members[i]; {
		case m.Role == Learner:
			continue
		case m.Health.Is == states.Yes:
			c.healthy++
		case m.Health.Is == states.No:
			c.unhealthy++
		}
		c.voters++
	}
	c.wanted = c.voters
	return c
}

func (c count) unknown() int { return c.voters - c.healthy - c.unhealthy }

// String says how many members are healthy, and whether the next failure would stop the cluster.
func (c count) String() string {
	text := fmt.Sprintf("%d of %d members are healthy.", c.healthy, c.wanted)
	if c.unknown() > 0 {
		return text + fmt.Sprintf(" The health of %d is unknown.", c.unknown())
	}
	if c.healthy < c.wanted && c.healthy <= states.Quorum(c.voters) {
		text += " Do not terminate a healthy member: if another one fails, clients cannot write."
	}
	return text
}
