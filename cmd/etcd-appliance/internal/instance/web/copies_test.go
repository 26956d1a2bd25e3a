package web

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func askCopies(t *testing.T, h http.Handler) ([]states.DataCopy, error) {
	server := httptest.NewServer(h)
	defer server.Close()
	return status.AskCopies(t.Context(), server.Client(), server.Listener.Addr().String())
}

func TestCopies_AreServedFromCache(t *testing.T) {
	want := []states.DataCopy{{Cluster: 1<<63 + 1, End: states.LogEnd{Term: 2, Index: 30}, Revision: 7}, {Name: "damaged"}}
	b, now, reads := board(), noon, 0
	b.Now = func() time.Time { return now }
	b.Copies = func() []states.DataCopy {
		reads++
		now = now.Add(time.Second)
		return want
	}
	for _, step := range []struct {
		pause time.Duration
		reads int
	}{{0, 1}, {0, 1}, {copiesRest, 1}, {copiesIdle * time.Second, 2}} {
		now = now.Add(step.pause)
		if got, err := askCopies(t, b.Handler()); err != nil || !slices.Equal(got, want) || reads != step.reads {
			t.Errorf("after %s: %+v from %d reads, want %d: %v", step.pause, got, reads, step.reads, err)
		}
	}
}

func TestAskCopies_TellsNoneFromUnknown(t *testing.T) {
	empty := board()
	empty.Copies = func() []states.DataCopy { return nil }
	if got, err := askCopies(t, empty.Handler()); err != nil || len(got) > 0 {
		t.Errorf("an instance without data: %v, %v", got, err)
	}
	if _, err := askCopies(t, board().Handler()); err == nil {
		t.Error("a daemon without the route counts as one without data")
	}
	for _, body := range []string{"{}", "ok", `{"copies": [{"cluster": "x"}]}`} {
		if _, err := askCopies(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) })); err == nil {
			t.Errorf("%s counts as a list", body)
		}
	}
}
