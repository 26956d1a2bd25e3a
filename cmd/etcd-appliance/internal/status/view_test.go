package status

import (
	"encoding/json"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// viewOf returns what the page of a board shows.
func viewOf(t *testing.T, b *Board) (v PageText, text string) {
	t.Helper()
	v = b.View(t.Context(), b.Latest(), "example.com")
	encoded, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return v, string(encoded)
}

func TestView_HasStateMembersAndFacts(t *testing.T) {
	v, text := viewOf(t, board())
	if v.Cluster != "releaseetcd" || v.Verdict.Title != "Member unknown" || v.State != states.LeadingHousekeeping || len(v.Edges) != 2 {
		t.Errorf("%+v", v)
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
		v := PageText{Members: []row{{Name: "i-a"}, {Name: "i-b", Here: true}, {Name: "i-c"}}}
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
		v := PageText{Members: []row{{Name: "i-a"}}}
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
