package status

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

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
		if s != states.Leaving && !slices.ContainsFunc(table, func(e states.Edge) bool { return e.From == s && e.To == states.Leaving }) {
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
	for _, e := range table {
		if title := titles[edgeID(e)]; e.To != states.Leaving && !strings.HasPrefix(title, fmt.Sprintf("%s to %s: ", e.From.Activity(), e.To.Activity())) || !strings.Contains(title, string(e.On)) {
			t.Errorf("%v is not drawn", e)
		}
	}
}

// viewOf returns what the page of a board shows.
func viewOf(t *testing.T, b *Board) (v view, text string) {
	t.Helper()
	got := get(t, b.Handler(), "/view")
	if err := json.Unmarshal(got.Body.Bytes(), &v); got.Code != http.StatusOK || err != nil {
		t.Fatalf("%d, %v: %s", got.Code, err, got.Body)
	}
	return v, got.Body.String()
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
func dom(t *testing.T, b *Board, flags ...string) string {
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
		"<dd>http://10.0.0.1:2379,http://10.0.0.2:2379,http://10.0.0.3:2379</dd>",
		`<code>releaseetcd.<wbr>example.<wbr>org<wbr></code><button data-copy="">`, `<b class="warn">expires in 19d23h</b>`, "last transition 0s ago",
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

func TestView_HasStateMembersAndFacts(t *testing.T) {
	v, text := viewOf(t, board())
	if v.Cluster != "releaseetcd" || v.Verdict.Title != "Member unknown" || v.State != states.LeadingHousekeeping || len(v.Edges) != 2 {
		t.Errorf("%+v", v)
	}
	for _, edge := range v.Edges {
		if !strings.Contains(pageText, `data-edge="`+edge+`"`) {
			t.Errorf("the picture has no edge %s", edge)
		}
	}
	for _, want := range []string{
		"leader: cluster is healthy", "i-b", "eu-central-1c", "3.7.3", "note on disk that this member is a voter", "verified 3h0m ago", "can be restored from 2025-12-25",
		"releaseetcd.example.org", "not ready", "server.pem", `"mark":"expires in 19d23h","grade":"warn"`, "leads cluster",
	} {
		if has := strings.Contains(text, want); has != (want != "not ready" && want != "server.pem") { // that certificate needs no operator
			t.Errorf("shows %q: %t", want, has)
		}
	}
	late := newBoard()
	late.Zone = "example.org"
	late.turn(following(), follows)
	_, text = viewOf(t, late)
	if !strings.Contains(text, `"health":"unknown"`) {
		t.Error("a follower shows the health of members that it has not checked")
	}
	if !strings.Contains(text, `"text":"releaseetcd.example.org"`) {
		t.Errorf("a follower, which does not read the zone, does not know the name of its cluster:\n%s", text)
	}
}

// A tunnel to the status port of one instance leads a browser to no other.
func TestView_LinksOnlyPagesThatTheBrowserReaches(t *testing.T) {
	seen := &Survey{Here: Status{Address: "10.0.0.2"}, Others: []Agent{{Instance: "i-a", Address: "10.0.0.1", Status: &Status{}}, {Instance: "i-c", Address: "10.0.0.3"}}}
	for host, want := range map[string][2]string{ // the page of i-a, and the instance in the command
		"10.0.0.2:2381": {"http://10.0.0.1:2381/", "i-c"}, "ip-10-0-0-2.ec2.internal:2381": {"http://10.0.0.1:2381/", "i-c"},
		"localhost:2382": {"", "i-a"}, "127.0.0.1:2381": {"", "i-a"}, "[::1]:2381": {"", "i-a"},
	} {
		v := view{Members: []row{{Name: "i-a"}, {Name: "i-b", Here: true}, {Name: "i-c"}}}
		v.link(seen, host, "2381")
		if got := v.Members[0].Page; got != want[0] || v.Members[2].Page != "" || !strings.HasPrefix(v.Hidden, "aws ssm start-session --target "+want[1]+" ") {
			t.Errorf("%s: links %+v, command %q", host, v.Members, v.Hidden)
		}
	}
}

// A member can publish any text as its address.
func TestView_OffersNoCommandWithTextThatIsNoAddress(t *testing.T) {
	for address, real := range map[string]bool{
		"10.0.0.1": true, "fd00::1": true, "ip-10-0-0-1.ec2.internal": true,
		"$(reboot)": false, "10.0.0.1;reboot": false, "-oProxyCommand=reboot": false, "-V": false, "fe80::1%$(reboot)": false, "": false,
	} {
		seen := &Survey{Others: []Agent{{Instance: "i-a", Address: address}}, Members: []Member{{ClientURL: "http://" + net.JoinHostPort(address, "2379")}}}
		v := view{Members: []row{{Name: "i-a"}}}
		v.link(seen, "10.0.0.2", "2381")
		if command, endpoints := v.Hidden, seen.endpoints(); (command != "") != real || (endpoints != "") != real {
			t.Errorf("%q: command %q, endpoints %q", address, command, endpoints)
		}
	}
	if got := (&Survey{Members: []Member{{ClientURL: "http://$(reboot)@10.0.0.1:2379/$(reboot)"}}}).endpoints(); strings.Contains(got, "reboot") {
		t.Error(got)
	}
}

// requests counts HTTP requests.
type requests struct{ n atomic.Int32 }

func (r *requests) RoundTrip(request *http.Request) (*http.Response, error) {
	r.n.Add(1)
	return http.DefaultTransport.RoundTrip(request)
}

// A follower does not know the health of the others. It requests it once for all readers of its page.
func TestView_OfAFollowerChecksTheOthersOnceForAllReaders(t *testing.T) {
	port := agents(t, map[string]*Board{"127.0.0.1": boardOf(at(leading()), keepsHouse)})
	b, now, asked := boardOf(at(following()), follows), noon, &requests{}
	b.Now = func() time.Time { return now }
	b.Others, b.Port = &Surveyor{Client: &http.Client{Transport: asked}, Etcd: answering, Limit: time.Minute}, port
	for _, c := range []struct {
		later time.Duration
		asked int32 // total: two others each time
	}{{0, 2}, {surveyRest / 2, 2}, {surveyRest / 2, 4}} {
		now = now.Add(c.later)
		_, text := viewOf(t, b)
		for _, want := range []string{`"title":"Healthy","cause":"3 of 3 members are healthy."`, `"name":"i-a","page":"http://127.0.0.1:` + port + `/"`, `"here":true`} {
			if !strings.Contains(text, want) {
				t.Errorf("does not show %q", want)
			}
		}
		if n := asked.n.Load(); n != c.asked {
			t.Errorf("%d requests to the others, want %d", n, c.asked)
		}
	}
}
