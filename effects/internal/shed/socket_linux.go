package shed

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// divert returns a second listener at the address of a server's, which gets the connections of
// clients. Once it is closed, the kernel gives them to the server again (socket(7), SO_REUSEPORT).
func divert(server int, own netip.Addr) (*os.File, error) {
	address, err := unix.Getsockname(server)
	if err != nil {
		return nil, os.NewSyscallError("getsockname", err)
	}
	family := unix.AF_INET
	if _, dualStack := address.(*unix.SockaddrInet6); dualStack { // Go listens so at 0.0.0.0
		family = unix.AF_INET6
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	err = errors.Join(
		unix.SetsockoptInt(server, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1),
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1),
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1), // open connections have the port too
		unix.Bind(fd, address),
	)
	if err == nil {
		err = errors.Join(
			unix.Listen(fd, unix.SOMAXCONN),
			unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_REUSEPORT_CBPF, chooser(own)),
		)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("listen at %s: %w", addressOf(address), err), unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "listener"), nil
}

// chooser returns the filter that chooses the listener of a connection: 0 is the server's, 1 ours.
func chooser(own netip.Addr) *unix.SockFprog {
	const ipHeader = 1<<32 - 0x100000 // SKF_NET_OFF
	program := [...]unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: ipHeader + 12}, // source address
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: binary.BigEndian.Uint32(own.AsSlice()), Jt: 4},
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: ipHeader + 1}, // type of service
		{Code: unix.BPF_ALU | unix.BPF_AND, K: dscp},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: mark, Jt: 1},
		{Code: unix.BPF_RET, K: 1},
		{Code: unix.BPF_RET, K: 0},
	}
	return &unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
}

// refuse resets every connection to a listener, until that is closed.
func refuse(listener *os.File) {
	raw, err := listener.SyscallConn()
	for err == nil {
		err = raw.Read(func(fd uintptr) bool {
			connection, _, err := unix.Accept4(int(fd), unix.SOCK_CLOEXEC)
			if err == nil {
				reset(connection)
				_ = unix.Close(connection)
			}
			return err == nil || errors.Is(err, unix.ECONNABORTED) // else wait for the next one
		})
	}
}

// reset ends a connection with RST, also while another process has it open (connect(2), AF_UNSPEC).
func reset(fd int) {
	none := unix.RawSockaddr{Family: unix.AF_UNSPEC}
	//nolint:gosec // package unix has no address of that family
	_, _, errno := unix.Syscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&none)), unsafe.Sizeof(none))
	if errno != 0 {
		_ = unix.Shutdown(fd, unix.SHUT_RDWR)
	}
}

// isMarked reports whether a [Dialer] has opened a connection. The kernel keeps the type of service
// of its first packet (net/ipv4/ip_sockglue.c, IP_PKTOPTIONS).
func isMarked(fd int) bool {
	if unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_RECVTOS, 1) != nil {
		return false
	}
	var buffer [128]byte
	size := uint32(len(buffer))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.IPPROTO_IP, unix.IP_PKTOPTIONS,
		uintptr(unsafe.Pointer(&buffer)), uintptr(unsafe.Pointer(&size)), 0) //nolint:gosec // package unix reads no bytes
	if errno != 0 {
		return false
	}
	messages, _ := unix.ParseSocketControlMessage(buffer[:size])
	return slices.ContainsFunc(messages, func(m unix.SocketControlMessage) bool {
		return m.Header.Type == unix.IP_TOS && len(m.Data) == 4 && binary.NativeEndian.Uint32(m.Data)&dscp == mark
	})
}

func listens(fd int) bool {
	yes, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN)
	return err == nil && yes == 1
}

// addressOf returns the zero value for other families than IP.
func addressOf(a unix.Sockaddr) netip.AddrPort {
	switch a := a.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port)) //nolint:gosec // a port
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr).Unmap(), uint16(a.Port)) //nolint:gosec // a port
	}
	return netip.AddrPort{}
}
