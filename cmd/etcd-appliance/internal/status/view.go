package status

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// PageText is the text on the daemon's page.
type PageText struct {
	Cluster   string         `json:"cluster"`
	Instance  string         `json:"instance"` // whose daemon answers
	Stalled   string         `json:"stalled"`  // why the shown state can be out of date
	Verdict   Verdict        `json:"verdict"`
	Advice    string         `json:"advice"`   // the remedy, and what docs/reports.md says about the verdict's report
	Problems  []viewProblem  `json:"problems"` // the others
	Docs      string         `json:"docs"`     // address of docs/reports.md
	Members   []row          `json:"members"`
	Hidden    string         `json:"hidden"` // a command that makes the page of another instance reachable; empty if all are
	Sections  []viewSection  `json:"sections"`
	Trend     viewTrend      `json:"trend"`
	Events    []viewEvent    `json:"events"`
	Decisions []viewDecision `json:"decisions"`
	State     states.State   `json:"state"`
	Edges     []string       `json:"edges"`  // IDs of the arrows of the last transition
	Change    string         `json:"change"` // the last transition
}

type viewProblem struct {
	Text   string `json:"text"`
	Advice string `json:"advice"`
}

type viewDecision struct {
	LoggedDecision
	Ago      string `json:"ago"`
	Activity string `json:"activity"` // the state in words
	Reason   string `json:"reason"`
}

// View returns what the page shows to a browser that has found this daemon at a host.
func (b *Board) View(ctx context.Context, s *Snapshot, host string) PageText {
	here, seen, now := b.Status(s), b.Survey(ctx, s), b.Now()
	v := PageText{
		Cluster: here.Cluster, Instance: here.Instance, Verdict: seen.Verdict, Advice: seen.advice(), Problems: seen.others(), Docs: docs.Pages + "reports.md",
		Members: seen.rows(now), Sections: seen.sections(now), State: here.State, Edges: []string{}, Decisions: []viewDecision{},
	}
	v.Events, v.Trend = b.events(seen, now), b.trend(now)
	if apps := b.applicationFacts(s, now); len(apps) > 0 {
		v.Sections = slices.Insert(v.Sections, 1, viewSection{"Applications", apps})
	}
	v.link(seen, host, b.Port)
	_, v.Stalled = s.Alive(now)
	for _, d := range here.Decisions {
		v.Decisions = append(v.Decisions, viewDecision{d, ago(now, d.At), d.To.Activity(), reason(d.Why)})
		if v.Change != "" || len(d.Edges) == 0 {
			continue
		}
		v.Change = "last transition " + ago(now, d.At) + " ago:"
		for _, e := range d.Edges {
			v.Edges = append(v.Edges, EdgeID(e))
			v.Change += fmt.Sprintf(" %s → %s (%s)", e.From.Activity(), e.To.Activity(), e.On)
		}
	}
	return v
}

// others returns the problems that neither the verdict nor the table of members shows, each once.
func (v *Survey) others() []viewProblem {
	list := []viewProblem{}
	if v.Verdict.Grade == Busy { // a member that restarts is expected
		return list
	}
	for i := range v.found {
		p := &v.found[i]
		same := v.Verdict.Grade == Bad && p.Code != "" && p.Code == v.Verdict.Report // other instances say it from their point of view
		if p.isInTable || p.isExpected || same || p.Report == v.Verdict.namedReport || slices.ContainsFunc(v.found[:i], func(q problem) bool { return q.Report == p.Report }) {
			continue
		}
		one := viewProblem{Text: p.String()}
		if p.Code != v.Verdict.Report { // else it is shown already
			one.Advice = v.adviceFor(p.Code, v.remedyOf(p.Report))
		}
		list = append(list, one)
	}
	return list
}

// Survey returns the state of the cluster, with what the other daemons know.
func (b *Board) Survey(ctx context.Context, s *Snapshot) *Survey {
	return b.survey.latest(ctx, b, b.Status(s))
}

// surveyRest is how long a survey is reused. So many readers of the page cause no more requests to the members than one.
const surveyRest = 2 * time.Second

// surveyCache holds the last survey for the page.
type surveyCache struct {
	mu   sync.Mutex
	at   time.Time
	last *Survey
}

func (c *surveyCache) latest(ctx context.Context, b *Board, here Status) *Survey {
	if b.Others == nil {
		return b.Others.around(ctx, here, b.Port)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := b.Now(); c.last == nil || now.Sub(c.at) >= surveyRest {
		c.last = b.Others.around(context.WithoutCancel(ctx), here, b.Port) // the next reader gets it too
		c.at = b.Now()
	}
	return c.last
}

// ago formats the time since then, with one or two units: 42s, 3m, 2h5m, 3d4h.
func ago(now, then time.Time) string {
	d := now.Sub(then)
	switch {
	case d < time.Second:
		return "0s"
	case d < time.Minute:
		return strconv.Itoa(int(d.Seconds())) + "s"
	case d < time.Hour:
		return strconv.Itoa(int(d.Minutes())) + "m"
	case d < 24*time.Hour:
		return strconv.Itoa(int(d.Hours())) + "h" + strconv.Itoa(int(d.Minutes())%60) + "m"
	default:
		return strconv.Itoa(int(d.Hours())/24) + "d" + strconv.Itoa(int(d.Hours())%24) + "h"
	}
}

// EdgeID returns the ID of the arrow of an edge. All edges to Leaving have one arrow.
func EdgeID(e states.Edge) string {
	if e.To == states.Leaving {
		return string(e.To)
	}
	return string(e.From) + " " + string(e.To)
}
