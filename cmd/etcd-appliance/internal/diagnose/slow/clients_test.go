package slow

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestText_NamesBusiestClients(t *testing.T) {
	moved := map[netip.Addr]traffic{}
	for address, bytes := range map[string]traffic{
		"10.0.0.1": {sent: 28e6, received: 4e3}, "10.0.0.2": {sent: 8e6}, "10.0.0.3": {received: 40e6},
		"10.0.0.4": {sent: 8e3}, "10.0.0.5": {sent: 6e3}, "10.0.0.6": {sent: 4e3}, "10.0.0.7": {sent: 2e3},
		"10.0.0.8": {sent: 100},
	} {
		moved[netip.MustParseAddr(address)] = bytes
	}
	members := healthy()
	members[0].Sent = 19e6
	members[0].IsHere = true
	members[0].Clients = busiestFirst(moved, 2*time.Second)
	NameClients(members, []states.Member{{Name: "i-b", Address: "10.0.0.4"}}, []issued.Certificate{
		{User: "billing", Client: "10.0.0.1"}, {User: "web", Client: "10.0.0.2"}, {User: "dash", Client: "10.0.0.2"}, {User: "batch"},
	})
	got := Text(members, Host{})
	for _, want := range []string{
		"10.0.0.1 (billing) reads the most: 14 MB per second.",
		`Busiest clients of i-a (the leader), per second:
- 10.0.0.3                        reads 0 kB    sends 20 MB
- 10.0.0.1 (billing)              reads 14 MB   sends 2 kB
- 10.0.0.2 (dash or web)          reads 4.0 MB  sends 0 kB
- 10.0.0.4 (the instance of i-b)  reads 4 kB    sends 0 kB
- 10.0.0.5                        reads 3 kB    sends 0 kB
- 2 others                        reads 3 kB    sends 0 kB
`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got:\n%s\nwant:\n%s", got, want)
		}
	}
}
