package etcdv2

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// The version of a server says nothing: one that has just joined does not know yet that others are older.
func TestKnowAuthStatus(t *testing.T) {
	e := New(patient)
	defer e.Close()
	for cluster, want := range map[string]bool{"3.4.0": false, "3.5.0": true, "3.7.0": true, "not_decided": false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"etcdserver":"3.7.4","etcdcluster":%q}`, cluster)
		}))
		if got := e.KnowAuthStatus(t.Context(), server.URL); got != want {
			t.Errorf("cluster version %s: %v", cluster, got)
		}
		server.Close()
		if e.KnowAuthStatus(t.Context(), server.URL) {
			t.Error("a server that does not answer")
		}
	}
}

// serveClientPort starts a fake client port of a 3.5 server with its v2 API, which records the requests.
func serveClientPort(t *testing.T) (url string, requests func() []string) {
	t.Helper()
	var mu sync.Mutex
	var list []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		list = append(list, r.Method+" "+r.URL.String())
		switch r.URL.Path {
		case "/version":
			fmt.Fprint(w, `{"etcdserver":"3.5.35","etcdcluster":"3.5.0"}`)
		case "/v2/keys/":
			fmt.Fprint(w, `{"action":"get","node":{"dir":true,"nodes":[{"key":"/foo","value":"bar"}]}}`)
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL, func() []string { mu.Lock(); defer mu.Unlock(); slices.Sort(list); return list }
}

// A read through quorum, as of /health, would leave an entry in the log on which etcd 3.6 crashes.
func TestInspect_ReadsOnlyLocally(t *testing.T) {
	url, requests := serveClientPort(t)
	cluster, hasKeys := New(Config{}).Inspect(t.Context(), url)
	if cluster.String() != "3.5" || hasKeys != states.Yes {
		t.Errorf("version = %s and keys = %v, want 3.5 and yes", cluster, hasKeys)
	}
	if got, want := requests(), []string{"GET /v2/keys/", "GET /version"}; !slices.Equal(got, want) {
		t.Errorf("requests = %q, want %q", got, want)
	}
}
