package migrate

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestNewWebClient_WaitsForBusyMember(t *testing.T) {
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(1100 * time.Millisecond) // a daemon waits for 1 s
		fmt.Fprintln(w, "etcd_server_has_leader 1")
	}))
	defer member.Close()
	web := NewWebClient(nil)
	defer web.Close()
	if _, err := web.Metrics(t.Context(), member.URL); err != nil {
		t.Error(err)
	}
}
