package web

import (
	"net"
	"net/http"
	"os"
	"testing"

	"github.com/rs/zerolog"
)

func TestServe_RejectsForeignHostNames(t *testing.T) {
	o := following() // which has not read the hosted zone
	o.Group.Instances[1].DNSName = "ip-10-0-0-1.eu-central-1.compute.internal"
	b := newBoard()
	b.Zone = "example.org"
	b.turn(o, follows)
	l, err := net.Listen("tcp", "127.0.0.1:0") // to find a free port
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	_ = l.Close()
	go b.Serve(t.Context(), address, zerolog.Nop())
	until(t, "it serves", func() bool {
		response, err := http.Get("http://" + address + "/healthz")
		if err != nil {
			return false
		}
		return response.Body.Close() == nil
	})
	self, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for host, want := range map[string]int{
		address: 200, "10.0.0.1": 200, "[::1]:2381": 200, "localhost:2381": 200, self + ":2381": 200,
		"IP-10-0-0-1.eu-central-1.compute.internal:2381": 200, "releaseetcd.example.org.": 200,
		"attacker.example.com": 403, "attacker.example.com:2381": 403, "10.0.0.1.attacker.example.com": 403,
		"ip-10-0-0-2.eu-central-1.compute.internal": 403,
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/status", nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Host = host
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("host %s: status %d, want %d", host, response.StatusCode, want)
		}
	}
}
