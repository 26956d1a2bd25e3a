package instance

import (
	"context"
	"net"
	"net/http"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// peerDisk returns effects.Options.PeerDisk, or nil if this daemon serves no status. The
// daemons of a group use the same status port.
func peerDisk(statusAddress string) func(context.Context, string) states.DiskState {
	_, port, err := net.SplitHostPort(statusAddress)
	if err != nil {
		return nil
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	return func(ctx context.Context, address string) states.DiskState {
		s, err := status.Ask(ctx, client, net.JoinHostPort(address, port))
		if err != nil { // not reported, because the status port listens on loopback by default
			return states.DiskUnknown
		}
		return s.Member.Data.Is
	}
}
