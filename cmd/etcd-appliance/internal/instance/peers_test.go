package instance

import (
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestPeerDisk_IsUnknownWithoutResponse(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		json.NewEncoder(w).Encode(status.Status{API: status.API, Member: status.Own{Data: status.Data{Is: states.DiskBroken}}})
	}))
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	ask := peerDisk(":" + port)
	if got := ask(t.Context(), host); got != states.DiskBroken {
		t.Errorf("a daemon that responds has the disk %d", got)
	}
	server.Close()
	if got := ask(t.Context(), host); got != states.DiskUnknown {
		t.Errorf("a daemon that is down has the disk %d", got)
	}
}
