package instance

import (
	"context"
	"net"
	"net/http"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/effects"
)

// daemons implements [effects.Daemons]. The daemons of a group use the same status port.
type daemons struct {
	port   string // empty if this daemon serves no status
	client *http.Client
}

func newDaemons(statusAddress string) daemons {
	_, port, _ := net.SplitHostPort(statusAddress)
	return daemons{port, &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
}

func (d daemons) Ask(ctx context.Context, address string) effects.PeerDaemon {
	if d.port == "" {
		return effects.PeerDaemon{}
	}
	s, err := status.Ask(ctx, d.client, net.JoinHostPort(address, d.port))
	if err != nil { // not reported, because the status port listens on loopback by default
		return effects.PeerDaemon{}
	}
	return effects.PeerDaemonOf(s.Member.Data.Is, s.Clients.Served.Is, s.Rebooted, s.Forgotten, s.At)
}
