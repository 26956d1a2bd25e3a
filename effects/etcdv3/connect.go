package etcdv3

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/effects/internal/socket"
)

// preface begins every HTTP/2 connection, with an empty SETTINGS frame (RFC 9113, section 3.4).
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"

// Connect implements [effects.V3]. It waits for the server's first byte, because the
// kernel completes the TCP handshake even if etcd accepts nothing.
func (e *Etcd) Connect(ctx context.Context, endpoint string) error {
	scheme, host, _ := strings.Cut(endpoint, "://")
	network, address := socket.Split(host)
	raw, err := (&net.Dialer{}).DialContext(ctx, network, address)
	if err != nil {
		return err
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	conn := raw
	if scheme == "https" && e.config.TLS != nil {
		config, err := e.config.TLS()
		if err != nil {
			return err
		}
		config = config.Clone()
		if config.NextProtos = []string{"h2"}; config.ServerName == "" {
			config.ServerName, _, _ = net.SplitHostPort(host)
		}
		conn = tls.Client(raw, config)
	}
	if _, err := io.WriteString(conn, preface); err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 1))
	return err
}
