// Package shed resets the client connections of another process of the same user. It needs no
// capability and no cooperation, so the process may be frozen: docs/decisions/0018-shed-clients.md.
package shed

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// shedder holds the sockets that take new connections away from a server.
type shedder struct {
	pid, pidfd int
	ports      []int
	own        netip.Addr
	diverted   map[string]*os.File // by the name of the server's listener
}

// Start resets the connections to some ports of a process, and all new ones until stop is called or this
// process ends. It spares connections from the address own, and from a [Dialer].
func Start(pid int, ports []int, own netip.Addr) (stop func(), err error) {
	if !own.Is4() {
		return nil, fmt.Errorf("%s is not an IPv4 address", own)
	}
	s := &shedder{pid: pid, ports: ports, own: own, diverted: map[string]*os.File{}}
	if s.pidfd, err = unix.PidfdOpen(pid, 0); err != nil {
		return nil, os.NewSyscallError("pidfd_open", err)
	}
	if err := s.sweep(); err != nil {
		s.close()
		return nil, err
	}
	var sweeping sync.WaitGroup
	stopped := make(chan struct{})
	sweeping.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(time.Second):
				_ = s.sweep() // for connections that the server had not accepted yet; it may have exited
			}
		}
	})
	return func() {
		close(stopped)
		sweeping.Wait()
		s.close()
	}, nil
}

// Reset resets the open connections to some ports of a process once, except those from some addresses.
// It does not spare a [Dialer], because any client can mark its packets.
func Reset(pid int, ports []int, spared []netip.Addr) error {
	return eachConnection(pid, ports, func(peer netip.Addr, fd int) {
		if !slices.Contains(spared, peer) {
			reset(fd)
		}
	})
}

// Peers returns the address of each open connection to some ports of a process.
func Peers(pid int, ports []int) (peers []netip.Addr, err error) {
	err = eachConnection(pid, ports, func(peer netip.Addr, _ int) { peers = append(peers, peer) })
	return peers, err
}

func eachConnection(pid int, ports []int, f func(peer netip.Addr, fd int)) (err error) {
	s := &shedder{pid: pid, ports: ports}
	if s.pidfd, err = unix.PidfdOpen(pid, 0); err != nil {
		return os.NewSyscallError("pidfd_open", err)
	}
	defer s.close()
	return s.eachSocket(func(_ string, fd int) error {
		if peer, err := unix.Getpeername(fd); err == nil {
			f(addressOf(peer).Addr(), fd)
		}
		return nil
	})
}

func (s *shedder) close() {
	for _, listener := range s.diverted { // in any order: all are closed
		_ = listener.Close()
	}
	_ = unix.Close(s.pidfd)
}

// sweep diverts new connections first, because clients reconnect immediately.
func (s *shedder) sweep() error {
	err := s.eachSocket(func(name string, fd int) error {
		if s.diverted[name] != nil || !listens(fd) {
			return nil
		}
		listener, err := divert(fd, s.own)
		if err == nil {
			s.diverted[name] = listener
			go refuse(listener)
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.eachSocket(func(_ string, fd int) error {
		if peer, err := unix.Getpeername(fd); err == nil && addressOf(peer).Addr() != s.own && !isMarked(fd) {
			reset(fd)
		}
		return nil
	})
}

// eachSocket calls f with a duplicate of each socket that the process has on the ports.
func (s *shedder) eachSocket(f func(name string, fd int) error) error {
	dir := fmt.Sprintf("/proc/%d/fd/", s.pid)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		name, _ := os.Readlink(dir + entry.Name())
		number, err := strconv.Atoi(entry.Name())
		if err != nil || !strings.HasPrefix(name, "socket:") {
			continue
		}
		fd, err := unix.PidfdGetfd(s.pidfd, number, 0)
		if errors.Is(err, unix.EBADF) { // closed in the meantime
			continue
		}
		if err != nil {
			return os.NewSyscallError("pidfd_getfd", err)
		}
		if local, _ := unix.Getsockname(fd); slices.Contains(s.ports, int(addressOf(local).Port())) {
			err = f(name, fd)
		}
		if err := errors.Join(err, unix.Close(fd)); err != nil {
			return err
		}
	}
	return nil
}
