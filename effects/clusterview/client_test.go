package clusterview

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
)

func TestClient_WebWaitsForBusyMember(t *testing.T) {
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(1100 * time.Millisecond) // a daemon waits for 1 s
		fmt.Fprintln(w, "etcd_server_has_leader 1")
	}))
	defer member.Close()
	client := NewClient(etcdv3.Config{})
	defer client.Close()
	if _, err := client.Web.Metrics(t.Context(), member.URL); err != nil {
		t.Error(err)
	}
}
