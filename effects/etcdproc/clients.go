package etcdproc

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/internal/shed"
)

// ShedClients implements [effects.Process].
func (s *Supervisor) ShedClients(address string) (stop func(), err error) {
	own, err := netip.ParseAddr(address)
	if err != nil {
		return nil, err
	}
	if stop, err = shed.Start(s.Inspect().PID, s.o.clientPorts(), own); err != nil {
		return nil, explainShed(err)
	}
	return stop, nil
}

// ResetClients implements [effects.Process].
func (s *Supervisor) ResetClients(spared []string) error {
	var addresses []netip.Addr
	for _, text := range spared {
		if address, err := netip.ParseAddr(text); err == nil {
			addresses = append(addresses, address)
		}
	}
	if err := shed.Reset(s.Inspect().PID, s.o.clientPorts(), addresses); err != nil {
		return explainShed(err)
	}
	return nil
}

// Clients implements [effects.Process].
func (s *Supervisor) Clients() (clients []string) {
	peers, _ := shed.Peers(s.Inspect().PID, s.o.clientPorts()) // a reset reports the same errors
	for _, peer := range peers {
		clients = append(clients, peer.String())
	}
	slices.Sort(clients)
	return slices.Compact(clients)
}

func (o *Options) clientPorts() []int {
	if o.HTTPPort == 0 {
		return []int{o.ClientPort}
	}
	return []int{o.ClientPort, o.HTTPPort}
}

func explainShed(err error) error {
	return fmt.Errorf("%w; see "+docs.Pages+"install.md#permission-to-disconnect-clients", err)
}
