package status

import (
	"context"
	"crypto/sha256"
	_ "embed" // the page
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// pageText is the static page. Its script reads GET /view every few seconds.
var pageText = strings.Replace(pageFile, "<!-- states -->", picture(), 1)

//go:embed page.html
var pageFile string

// policy allows the page to run only its own script, and to connect only to this daemon.
var policy = "default-src 'none'; style-src 'unsafe-inline'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; script-src 'sha256-" + scriptHash() + "'"

func scriptHash() string {
	_, script, _ := strings.Cut(pageText, "<script>")
	script, _, _ = strings.Cut(script, "</script>")
	sum := sha256.Sum256([]byte(script))
	return base64.StdEncoding.EncodeToString(sum[:])
}

func servePage(w http.ResponseWriter, _ *http.Request) {
	plain(w)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", policy)
	w.Header().Set("Referrer-Policy", "no-referrer")
	_, _ = w.Write([]byte(pageText))
}

// view is the text on the page.
type view struct {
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

// view returns what the page shows to a browser that has found this daemon at a host.
func (b *Board) view(ctx context.Context, s *Snapshot, host string) view {
	here, now := b.Status(s), b.Now()
	seen := b.survey.latest(ctx, b, here)
	v := view{
		Cluster: here.Cluster, Instance: here.Instance, Verdict: seen.Verdict, Advice: seen.advice(), Problems: seen.others(), Docs: docs.Pages + "reports.md",
		Members: seen.rows(now), Sections: seen.sections(now), State: here.State, Edges: []string{}, Decisions: []viewDecision{},
	}
	v.Events = b.events(seen, now)
	v.link(seen, host, b.Port)
	_, v.Stalled = s.Alive(now)
	for _, d := range here.Decisions {
		v.Decisions = append(v.Decisions, viewDecision{d, ago(now, d.At), d.To.Activity(), reason(d.Why)})
		if v.Change != "" || len(d.Edges) == 0 {
			continue
		}
		v.Change = "last transition " + ago(now, d.At) + " ago:"
		for _, e := range d.Edges {
			v.Edges = append(v.Edges, edgeID(e))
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
		if p.listed || p.isExpected || same || p.Report == v.Verdict.names || slices.ContainsFunc(v.found[:i], func(q problem) bool { return q.Report == p.Report }) {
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
