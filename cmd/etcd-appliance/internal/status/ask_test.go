package status

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// responseOf returns the response of /status.
func responseOf(b *Board) string {
	text, _ := json.MarshalIndent(b.Status(b.Latest()), "", "  ") // a test of the text notices an error
	return string(text) + "\n"
}

// Other programs depend on this format. If a field is removed or changes its meaning, API increases.
func TestStatus_MatchesGoldenFiles(t *testing.T) {
	golden(t, "leader.json", responseOf(board()))
	b := newBoard()
	o := following()
	o.Process.Exits, o.Process.Exited, o.Process.Detail = 2, noon.Add(-time.Minute), "exit status 1: panic"
	o.Cluster.Upgrade.Lock = states.UpgradeLock{Owner: "i-c", From: states.MinorVersion{Major: 3, Minor: 6}, To: states.MinorVersion{Major: 3, Minor: 7}}
	o.Cluster.Upgrade.Halted = states.UpgradeLock{Owner: "an unreadable record", Why: "hello"}
	b.turn(o, follows)
	golden(t, "follower.json", responseOf(b))
	fresh := boardOf(&states.Observation{Now: noon}, &states.Decision{From: states.Discovering, To: states.Discovering, Why: "waiting for the instance ID from the metadata service"})
	golden(t, "fresh.json", responseOf(fresh))
}

func TestAsk_RejectsOtherResponses(t *testing.T) {
	for answer, want := range map[string]string{"<html>": "not a status", `{"api":9}`: "version 1", `{}`: "version 1"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, answer) }))
		_, err := Ask(t.Context(), http.DefaultClient, strings.TrimPrefix(server.URL, "http://"))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", answer, err)
		}
		server.Close()
	}
}

func TestStatus_SurvivesJSON(t *testing.T) {
	want, got := responseOf(board()), Status{}
	if err := json.Unmarshal([]byte(want), &got); err != nil {
		t.Fatal(err)
	}
	if again, _ := json.MarshalIndent(got, "", "  "); string(again)+"\n" != want {
		t.Errorf("got  %s\nwant %s", again, want)
	}
}
