package shed

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"
)

// echo starts a server in this process.
func echo(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				defer c.Close()
				io.Copy(c, c)
			}()
		}
	}()
	return l
}

// connect returns a function that makes a round trip on a new connection.
func connect(t *testing.T, d *net.Dialer, to net.Listener) func() error {
	c, err := d.Dial("tcp", to.Addr().String())
	if err != nil {
		return func() error { return err }
	}
	t.Cleanup(func() { c.Close() })
	return func() error {
		c.SetDeadline(time.Now().Add(time.Minute))
		if _, err := c.Write([]byte{1}); err != nil {
			return err
		}
		_, err := c.Read([]byte{0})
		return err
	}
}

func TestStart_ResetsOnlyClientsUntilStopped(t *testing.T) {
	server, peers, own := echo(t), echo(t), netip.MustParseAddr("127.0.0.9")
	for name, c := range map[string]struct {
		from *net.Dialer
		to   net.Listener
		want error
	}{
		"a client":      {&net.Dialer{}, server, syscall.ECONNRESET},
		"our programs":  {Dialer(), server, nil},
		"this instance": {&net.Dialer{LocalAddr: &net.TCPAddr{IP: own.AsSlice()}}, server, nil},
		"another port":  {&net.Dialer{}, peers, nil},
	} {
		expect := func(when string, err, want error) {
			if !errors.Is(err, want) {
				t.Errorf("%s, %s: %v, want %v", name, when, err, want)
			}
		}
		open := connect(t, c.from, c.to)
		expect("before", open(), nil)
		stop, err := Start(os.Getpid(), []int{1, server.Addr().(*net.TCPAddr).Port}, own)
		if err != nil {
			t.Fatal(err)
		}
		expect("open connection", open(), c.want)
		for range 20 {
			expect("new connection", connect(t, c.from, c.to)(), c.want)
		}
		stop()
		for range 20 {
			expect("afterwards", connect(t, c.from, c.to)(), nil)
		}
	}
}

func TestPeers_ListsOpenConnections(t *testing.T) {
	listener, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	server := netip.MustParseAddrPort(listener.Addr().String())
	client, err := net.DialTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 9)}, net.TCPAddrFromAddrPort(server))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	peers, err := Peers(os.Getpid(), []int{int(server.Port())})
	if got := fmt.Sprint(peers); err != nil || got != "[127.0.0.9]" {
		t.Errorf("got %s, %v", got, err)
	}
}
