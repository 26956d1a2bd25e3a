package status

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/etcdv2"
	"github.com/etcd-appliance/etcd-appliance/effects/peerport"
)

func TestInput_EndlessResponsesAreRefused(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for line := strings.Repeat(" ", 4095) + "\n"; r.Context().Err() == nil; {
			io.WriteString(w, line)
		}
	}))
	defer server.Close()
	address := server.Listener.Addr().(*net.TCPAddr)
	etcd := etcdv2.New(etcdv2.Config{Attempt: time.Minute})
	defer etcd.Close()
	refused := func(err error, kib int) {
		t.Helper()
		if !strings.Contains(fmt.Sprint(err), fmt.Sprintf("limit of %d KiB", kib)) {
			t.Errorf("%v, want a limit of %d KiB", err, kib)
		}
	}
	_, err := Ask(t.Context(), server.Client(), address.String())
	refused(err, 4096)
	_, err = etcd.Metrics(t.Context(), server.URL)
	refused(err, 16384)
	_, err = etcd.Members(t.Context(), []string{server.URL})
	refused(err, 1024)
	_, err = peerport.New(peerport.Config{Port: address.Port}).Ask(t.Context(), address.IP.String())
	refused(err, 1024)
}
