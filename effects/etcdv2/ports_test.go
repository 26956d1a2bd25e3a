package etcdv2

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/effects"
)

func TestRead_FollowsAServerBetweenItsPorts(t *testing.T) {
	var asked []string
	var failures map[string]error
	e := New(patient)
	e.client.Transport = transport(func(r *http.Request) (*http.Response, error) {
		asked = append(asked, r.URL.Port())
		if err := failures[r.URL.Port()]; err != nil {
			return nil, err
		}
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"etcdcluster":"3.7.0"}`))}, nil
	})
	for _, c := range []struct {
		server        string
		failures      map[string]error
		asked         []string
		fails, isDown bool
	}{
		{"shares its port", nil, []string{"2379"}, false, false},
		{"is down", map[string]error{"2379": syscall.ECONNREFUSED}, []string{"2379"}, true, true},
		{"resets its only port", map[string]error{"2379": syscall.ECONNRESET, "2383": syscall.ECONNREFUSED}, []string{"2379", "2383"}, true, false},
		{"has separated its ports", map[string]error{"2379": io.EOF}, []string{"2379", "2383"}, false, false},
		{"still has", map[string]error{"2379": io.EOF}, []string{"2383"}, false, false},
		{"was rolled back", map[string]error{"2383": syscall.ECONNREFUSED}, []string{"2383", "2379"}, false, false},
	} {
		asked, failures = nil, c.failures
		_, err := e.ClusterVersion(t.Context(), "https://10.0.0.1:2379")
		if !slices.Equal(asked, c.asked) || (err != nil) != c.fails || errors.Is(err, effects.ErrRefused) != c.isDown {
			t.Errorf("a server that %s is asked at %v, want %v: %v", c.server, asked, c.asked, err)
		}
	}
}
