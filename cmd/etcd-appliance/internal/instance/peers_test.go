package instance

import (
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestAskDaemon_IsZeroWithoutResponse(t *testing.T) {
	at := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		json.NewEncoder(w).Encode(status.Status{
			API: status.API, At: at, Member: status.Own{Data: status.Data{Is: states.DiskBroken}},
			Clients: status.Clients{Served: status.Fact{Is: states.Yes}}, Rebooted: map[string]time.Time{"i-b": at.Add(-time.Minute)},
		})
	}))
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	ask := newDaemons(":" + port).Ask
	if got := ask(t.Context(), host); got.Disk != states.DiskBroken || !got.SeesQuorum || got.SinceReboot["i-b"] != time.Minute {
		t.Errorf("a daemon that responds reports %+v", got)
	}
	server.Close()
	if got := ask(t.Context(), host); got.Disk != states.DiskUnknown || got.SeesQuorum {
		t.Errorf("a daemon that is down reports %+v", got)
	}
}
