package etcdproc

import (
	"fmt"
	"net/netip"

	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/internal/shed"
)

// ShedClients is the port of that name in effects.Options.
func (s *Supervisor) ShedClients(address string) (stop func(), err error) {
	own, err := netip.ParseAddr(address)
	if err != nil {
		return nil, err
	}
	if stop, err = shed.Start(s.Inspect().PID, s.o.ClientPort, own); err != nil {
		return nil, fmt.Errorf("%w; see "+docs.Pages+"instance.md#permission-to-disconnect-clients", err)
	}
	return stop, nil
}
