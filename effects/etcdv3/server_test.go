package etcdv3

import (
	"context"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
)

// lateListener hands each connection to its server after a delay.
type lateListener struct {
	net.Listener
	delay time.Duration
}

func (l lateListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	time.Sleep(l.delay)
	return conn, err
}

func TestSlowHandshake_OutlastsTheRead(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	slow := grpc.NewServer()
	go func() { _ = slow.Serve(lateListener{l, 1500 * time.Millisecond}) }()
	defer slow.Stop()
	etcd := New(Config{})
	defer etcd.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		if err = etcd.attempt(ctx, "http://"+l.Addr().String(), connected); err == nil {
			return
		}
	}
	t.Errorf("never connected: %v", err)
}
