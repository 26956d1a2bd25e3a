//go:build !linux

package shed

import (
	"errors"
	"net/netip"
)

// Start fails: the daemon runs only on Linux.
func Start(int, []int, netip.Addr) (stop func(), err error) { return nil, errors.ErrUnsupported }

// Reset fails likewise.
func Reset(int, []int, []netip.Addr) error { return errors.ErrUnsupported }

// Peers fails likewise.
func Peers(int, []int) ([]netip.Addr, error) { return nil, errors.ErrUnsupported }
