package etcdproc

import (
	"fmt"
	"net/netip"

	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/internal/shed"
)

// ShedClients implements [effects.Process].
func (s *Supervisor) ShedClients(address string) (stop func(), err error) {
	own, err := netip.ParseAddr(address)
	if err != nil {
		return nil, err
	}
	if stop, err = shed.Start(s.Inspect().PID, s.o.ClientPort, own); err != nil {
		return nil, explainShed(err)
	}
	return stop, nil
}

// ResetClients resets the client connections of the server with a PID once, except those from some
// addresses. Any goroutine may call it.
func (s *Supervisor) ResetClients(pid int, spared []netip.Addr) error {
	if err := shed.Reset(pid, s.o.ClientPort, spared); err != nil {
		return explainShed(err)
	}
	return nil
}

func explainShed(err error) error {
	return fmt.Errorf("%w; see "+docs.Pages+"install.md#permission-to-disconnect-clients", err)
}
