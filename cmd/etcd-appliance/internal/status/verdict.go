package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Verdict summarizes the health of the cluster. The terminal and the status page show the same
// words.
//
// docs/reference/json.md is generated from the comments of the exported fields.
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

	namedReport states.Report // the problem that Cause describes
	kind        verdictKind
}

// verdictKind says where the title of a verdict comes from. The kind is zero for a fixed title.
type verdictKind int

const (
	ofReport verdictKind = iota + 1 // the title is the code of a report
	ofChange                        // the title names the change in progress
)

// Grade says how urgent a condition is. The status page has a CSS class for each grade.
type Grade string

// These are the grades, from the least to the most urgent.
const (
	Good Grade = "good"
	Busy Grade = "busy" // the daemons change the cluster, and nothing is wrong
	Warn Grade = "warn"
	Bad  Grade = "bad" // clients cannot write, or data is at risk
)

// severe lists the reports which mean that clients cannot use the cluster, the most severe first.
var severe = []states.Code{
	states.AllLost, states.RestoreFailed, states.TwoClusters, states.DatabaseCorrupt, states.DatabaseFull,
}

// unformed lists the reports that count as severe if no cluster exists. If a cluster exists, such a
// report only means that the reporting instance is not in the cluster.
var unformed = []states.Code{states.BootstrapStuck, states.BootstrapBlocked, states.ClusterNotFormed}

// electionGrace is how long a cluster may be without a leader before the quorum counts as lost. An
// election takes a few times the election timeout of 1 s.
const electionGrace = 10 * time.Second

// problem is a fault that a daemon reports, or that the survey has found.
type problem struct {
	Instance string // the instance whose daemon reports the problem; empty if found by the survey
	states.Report
	logInstance string // the instance whose log explains a report that the survey has made
	isInTable   bool   // the table of members shows the problem too
	// ofMembers marks a problem with member health. Such a problem is normal during a rolling
	// replacement. Of the daemons, only the leader's can judge the problem without the others.
	ofMembers bool
	// isExpected marks a problem that is a step of the change in progress.
	isExpected bool
	// ofApplication marks an application's problem, which does not affect the cluster and has its
	// own alarm.
	ofApplication bool
}

// String returns the text of the problem, with the code and the reporting instance if known.
func (p *problem) String() string {
	if p.Code == "" {
		return p.Text
	}
	if p.Instance == "" {
		return p.Report.String()
	}
	return p.Instance + " reports: " + p.Report.String()
}

// verdict returns the verdict for the most important condition. judge must have listed the problems
// first.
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

// attribute adds the reporting instance to the cause of a verdict. Without the instance, a reader
// could take the report for the whole cluster's, or for another instance's.
func (v *Survey) attribute(verdict *Verdict, c count) {
	i := slices.IndexFunc(v.found, func(p problem) bool { return p.Code != "" && p.Report == verdict.namedReport })
	if i < 0 || v.found[i].Instance == "" {
		return
	}
	p := &v.found[i]
	if m := v.MemberOf(p.Instance); m != nil && m.votes() {
		if (v.Remote || p.Instance != v.Here.Instance) && !p.Code.IsOfCluster() {
			attributed := sentence(p.Instance + " reports: " + p.Text)
			verdict.Cause = strings.Replace(verdict.Cause, sentence(p.Text), attributed, 1)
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

// condition returns the verdict for a cluster whose clients are not known to be affected.
func (v *Survey) condition(c count) Verdict {
	first, unexpected := v.firstReport(), v.firstUnexpected()
	switch {
	case c.voters == 0 && first == nil && v.isSlowToStart():
		cause := "This instance has found no member that serves clients. " + sentence(v.Here.Why)
		return Verdict{Grade: Warn, Title: "No cluster yet", Cause: cause}
	case c.voters == 0 && first == nil:
		return Verdict{Grade: Busy, Title: startupTitle(v.Here.State), Cause: sentence(v.Here.Why)}
	case v.migrating() > 0 && first == nil && c.healthy == c.voters && (c.voters < c.wanted || len(v.found) == 0):
		return v.migrationVerdict(c)
	case v.migrating() == 0 && c.voters > 0 && first == nil && v.goesWell(c):
		return v.Change.verdict(c)
	case c.voters > 0 && c.healthy+c.unknown() < c.wanted:
		degraded := Verdict{Grade: Warn, Title: "Degraded", Cause: c.String()}
		if first != nil {
			degraded.Cause = sentence(first.Text) + " " + degraded.Cause
			degraded.Report = first.Code
			degraded.namedReport = *first
		}
		return degraded
	case first != nil:
		return reported(Warn, *first)
	case unexpected != nil:
		return needsAttention(unexpected.Report)
	case c.unknown() > 0:
		return Verdict{Grade: Warn, Title: "Health unknown", Cause: c.String()}
	case len(v.found) > 0:
		return needsAttention(v.found[0].Report)
	default:
		return Verdict{Grade: Good, Title: "Healthy", Cause: c.String()}
	}
}

// needsAttention returns the verdict for a problem that has no code.
func needsAttention(r states.Report) Verdict {
	return Verdict{Grade: Warn, Title: "Needs attention", Cause: sentence(r.Text), namedReport: r}
}

// isSlowToStart reports whether the daemon has found no serving member for longer than a bootstrap
// takes. The cluster may not be new: a cluster can serve and fail without leaving a trace.
func (v *Survey) isSlowToStart() bool {
	return v.clients().Served.Is != states.Yes && v.Here.At.Sub(v.Here.Started) > 30*time.Second
}

// alarm returns the first entry of alarms that is active on any member, or the zero value.
func (v *Survey) alarm() alarmKind {
	for _, a := range alarms {
		if slices.ContainsFunc(v.Members, func(m Member) bool { return m.Alarm == a.kind }) {
			return a
		}
	}
	return alarmKind{}
}

// firstReport returns the first problem that has a code, or nil. A stopped application comes last,
// because the cluster's problems are more urgent.
func (v *Survey) firstReport() *states.Report {
	i := slices.IndexFunc(v.found, func(p problem) bool { return p.Code != "" && p.Code != states.ApplicationStopped })
	if i < 0 {
		i = slices.IndexFunc(v.found, func(p problem) bool { return p.Code != "" })
	}
	if i < 0 {
		return nil
	}
	return &v.found[i].Report
}

// reported returns the verdict for a report. The title is derived from the report's code.
func reported(g Grade, r states.Report) Verdict {
	return Verdict{
		Grade: g, Title: titleOf(r.Code), Cause: sentence(withoutTitle(r)), Report: r.Code,
		namedReport: r, kind: ofReport,
	}
}

// withoutTitle returns the text of a report, without a prefix that only repeats the code.
func withoutTitle(r states.Report) string {
	text := r.Text
	if begin, rest, ok := strings.Cut(text, ": "); ok && strings.EqualFold(begin, titleOf(r.Code)) {
		return rest
	}
	return text
}

// titleOf converts a code to a title: quorum_lost to "Quorum lost".
func titleOf(c states.Code) string { return capital(strings.ReplaceAll(string(c), "_", " ")) }

// sentence turns a phrase into a sentence, with a capital letter and a full stop.
func sentence(text string) string { return strings.TrimSuffix(capital(text), ".") + "." }

// capital capitalizes the first letter of a text, unless the first word is a name such as an
// instance ID or etcd.
func capital(text string) string {
	word, _, _ := strings.Cut(text, " ")
	if strings.HasPrefix(word, "etcd") || strings.Trim(word, "abcdefghijklmnopqrstuvwxyz:,") != "" || word == "" {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// startupTitle returns the title for a daemon that knows no member yet.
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

// count holds the numbers of voters: all, healthy, unhealthy, and how many the cluster should have.
type count struct{ voters, healthy, unhealthy, wanted int }

// countOf counts the voters among members. The wanted number defaults to the number of voters.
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

// unknown returns the number of voters whose health is unknown.
func (c count) unknown() int { return c.voters - c.healthy - c.unhealthy }

// String says how many members are healthy, and warns if the next failure would stop the cluster.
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
