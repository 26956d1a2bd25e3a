package slow

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// meter counts the bytes of a server's connections, by the address of the client. It compares the
// kernel's counters at the start and at the end. The kernel also reports those of each connection
// that closes in between, without which a script that runs etcdctl in a loop would not show.
type meter struct {
	server netip.AddrPort
	seen   map[uint64]connection // the open ones by their cookie, as far as they are counted
	moved  map[netip.Addr]traffic
	closes *os.File
	ended  chan error
}

func newMeter(server netip.AddrPort) (*meter, error) {
	m := &meter{server: server, seen: map[uint64]connection{}, moved: map[netip.Addr]traffic{}, ended: make(chan error, 1)}
	if err := listConnections(m.count); err != nil {
		return nil, fmt.Errorf("list the connections: %w", err)
	}
	clear(m.moved) // those bytes are from before the start
	var err error
	// Only now: an old connection that closed before it was listed would count with all its bytes.
	if m.closes, err = openDiag(closedTCP); err != nil {
		return nil, fmt.Errorf("follow the connections that close: %w", err)
	}
	go func() { m.ended <- m.countClosed() }()
	return m, nil
}

// count adds what a connection has moved since it was last seen.
func (m *meter) count(c connection) {
	isToServer := c.local.Addr() == m.server.Addr() || c.local.Addr().IsLoopback() && !m.server.Addr().IsLoopback()
	isToClientPort := c.local.Port() == m.server.Port() || int(c.local.Port()) == states.HTTPPortOf(int(m.server.Port()))
	if !isToServer || !isToClientPort {
		return
	}
	before, total := m.seen[c.cookie], m.moved[c.remote]
	total.sent += c.sent - min(c.sent, before.sent)
	total.received += c.received - min(c.received, before.received)
	m.moved[c.remote] = total
	m.seen[c.cookie] = c
}

// countClosed runs until the socket's deadline, also after the kernel has dropped reports.
func (m *meter) countClosed() (incomplete error) {
	for {
		err := readConnections(m.closes, func(c connection) {
			m.count(c)
			delete(m.seen, c.cookie)
		})
		switch {
		case errors.Is(err, unix.ENOBUFS):
			incomplete = errors.New("some of the connections that closed, because there were too many")
		case errors.Is(err, os.ErrDeadlineExceeded):
			return incomplete
		case err != nil:
			return err
		}
	}
}

// stop returns the bytes since the start. With an error, some are missing.
func (m *meter) stop() (map[netip.Addr]traffic, error) {
	defer m.closes.Close()
	if err := m.closes.SetReadDeadline(time.Now()); err != nil {
		return nil, err
	}
	err := <-m.ended
	return m.moved, errors.Join(err, listConnections(m.count))
}
