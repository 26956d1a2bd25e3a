package web

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/trend"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// All edges to Leaving are one arrow, from the frame around the other states.
func TestPicture_ShowsAllStatesAndEdges(t *testing.T) {
	drawn := picture()
	for _, s := range states.States() {
		if _, ok := places[s]; !ok || strings.Count(drawn, `data-state="`+string(s)+`"`) != 1 {
			t.Errorf("%s has no place", s)
		}
		if s != states.Leaving && !slices.ContainsFunc(states.Edges(), func(e states.Edge) bool { return e.From == s && e.To == states.Leaving }) {
			t.Errorf("the frame shows an edge from %s to Leaving, which does not exist", s)
		}
	}
	arrow := regexp.MustCompile(`data-edge="([^"]+)" d="[^"]+"><title>([^<]+)</title>`)
	titles := map[string]string{}
	for _, m := range arrow.FindAllStringSubmatch(drawn, -1) {
		if titles[m[1]] != "" {
			t.Errorf("two arrows have the name %q", m[1])
		}
		titles[m[1]] = m[2]
	}
	for _, e := range states.Edges() {
		if title := titles[status.EdgeID(e)]; e.To != states.Leaving && !strings.HasPrefix(title, fmt.Sprintf("%s to %s: ", e.From.Activity(), e.To.Activity())) || !strings.Contains(title, string(e.On)) {
			t.Errorf("%v is not drawn", e)
		}
	}
}

func TestPage_LoadsNothingFromOtherServers(t *testing.T) {
	got := get(t, board().Handler(), "/")
	body := got.Body.String()
	for _, outside := range []string{"http://", "https://", "src=", "@import", "url(http"} {
		if strings.Contains(body, outside) {
			t.Errorf("the page loads something from another server: %s", outside)
		}
	}
	for _, parsed := range []string{"innerHTML", "outerHTML", "insertAdjacentHTML", "DOMParser", "document.write", "eval("} {
		if strings.Contains(body, parsed) {
			t.Errorf("the page parses text from other programs as HTML: %s", parsed)
		}
	}
	_, script, _ := strings.Cut(body, "<script>")
	script, _, _ = strings.Cut(script, "</script>")
	sum := sha256.Sum256([]byte(script))
	policy := got.Header().Get("Content-Security-Policy")
	if !strings.Contains(policy, "default-src 'none'") || !strings.Contains(policy, "'sha256-"+base64.StdEncoding.EncodeToString(sum[:])+"'") || len(script) < 200 {
		t.Errorf("the policy blocks the page's own script: %q", policy)
	}
}

// dom returns the page of a board after a browser has run its script.
func dom(t *testing.T, b *Server, flags ...string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED with -short: a browser takes seconds to start")
	}
	browser, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("SKIPPED: no chromium on PATH to run the page's script")
	}
	server := httptest.NewServer(b.Handler())
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	args := []string{"--headless", "--disable-gpu", "--no-first-run", "--disable-background-networking", "--user-data-dir=" + t.TempDir(),
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"} // it looks for its updates
	args = append(args, flags...)
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // without it Chromium does not start as root
	}
	out, err := exec.CommandContext(ctx, browser, append(args, "--virtual-time-budget=2000", "--dump-dom", server.URL)...).Output()
	if err != nil {
		t.Fatalf("%s: %v", browser, err)
	}
	return string(out)
}

// Names of members and the last output of etcd come from other programs.
func TestPage_EscapesTextFromOtherPrograms(t *testing.T) {
	const evil = `<script>alert(1)</script>"'><img src=x onerror=alert(1)>`
	o := leading()
	o.Cluster.Members[1].Name, o.Cluster.Members[1].Alarm, o.Cluster.Members[1].Address = evil, evil, evil
	o.Process.Running, o.Process.Detail, o.Name = states.No, evil, evil
	o.Cluster.Upgrade.Halted = states.UpgradeLock{Owner: evil, Why: evil}
	b := boardOf(o, &states.Decision{From: states.Running, To: states.Running, Why: evil, Reports: []states.Report{{Code: states.QuorumLost, Text: evil}}, Because: []string{evil}})
	body := dom(t, b)
	if strings.Contains(body, "<img") || strings.Count(body, "<script>") != 1 {
		t.Error("the page contains unescaped text")
	}
	if strings.Count(body, "&lt;img") < 8 {
		t.Errorf("the page does not show the text, so the test proves nothing:\n%s", body)
	}
}

func TestPage_RunsItsScript(t *testing.T) {
	body := dom(t, board())
	for _, want := range []string{
		"<title>Member unknown · releaseetcd</title>", `<h1><span class="name">releaseetcd</span>Member unknown</h1><p>i-d is not in the group.</p>`,
		"find its ID with <code>etcd-appliance etcdctl releaseetcd member list</code>", "<b>leading</b>: cluster is healthy", "i-b", "eu-central-1c", "<b>this instance</b>", "3.7.3",
		"! member_unknown: i-d is not in the group", "note on disk that this member is a voter",
		`class="box current" data-state="LeadingHousekeeping"`, `class="way taken" data-edge="Running LeadingHousekeeping"`,
		"<dd>http://10.0.0.1:2379,<wbr>http://10.0.0.2:2379,<wbr>http://10.0.0.3:2379</dd>",
		`<code>releaseetcd.<wbr>example.<wbr>org<wbr></code><button data-copy="">`, `<b class="warn">expires in 19d23h</b>`, "last transition 0s ago",
	} {
		if !strings.Contains(body, want) {
			t.Errorf("does not show %q", want)
		}
	}
}

func TestPage_PlotsTheLastDayAndListsTheApplications(t *testing.T) {
	o := leading()
	o.Access.Applications = []states.Application{{Name: "shop", MaxSize: 2 << 20, IsStopped: true}}
	b := boardOf(o, wonLeadership)
	b.StoredMinutes = func() []trend.Minute {
		return []trend.Minute{{At: noon.Add(-time.Hour), RequestRate: new(400.0)}, {At: noon, RequestRate: new(100.0)}}
	}
	body := dom(t, b)
	for _, want := range []string{
		"Requests per second<p>100 at 12:00, highest 400 at 11:00</p>", "height: max(1px, 25%)", `<dt>shop</dt><dd>limited to 2 MiB <b class="warn">OVER ITS LIMIT</b>`,
	} {
		if !strings.Contains(body, want) {
			t.Errorf("does not show %q", want)
		}
	}
}

func TestPage_SaysThatTheDaemonDoesNotAnswer(t *testing.T) {
	body := dom(t, newBoard()) // before the first turn
	if want := `role="alert"><b>the daemon is still starting.</b>`; !strings.Contains(body, want) || !strings.Contains(body, "<title>No response") {
		t.Errorf("does not show %q", want)
	}
}

// The page shows these sections, and knows only this part of Markdown.
func TestAdvice_HasAllReportsInSimpleMarkdown(t *testing.T) {
	for _, code := range states.Codes() {
		text := docs.Report(string(code))
		if text == "" || strings.Contains(text, "```") || strings.Contains(text, "\n|") || strings.Contains(text, "\n  -") {
			t.Errorf("the page cannot show the section about %s: %q", code, text)
		}
	}
	if text := docs.Report("no_such_report"); text != "" {
		t.Errorf("a report that does not exist has the section %q", text)
	}
}
