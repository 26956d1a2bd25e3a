package etcdv3

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// The kernel completes the handshake for a server that accepts nothing.
func TestConnect_NeedsResponseOfServer(t *testing.T) {
	serving := httptest.NewServer(http.NotFoundHandler())
	defer serving.Close()
	full, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer full.Close()
	if err := New(Config{}).Connect(t.Context(), serving.URL); err != nil {
		t.Error(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if New(Config{}).Connect(ctx, "http://"+full.Addr().String()) == nil {
		t.Error("connected to a server that accepts nothing")
	}
}
