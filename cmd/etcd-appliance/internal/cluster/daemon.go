package cluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// StatusAddress returns the address for requests to the daemon: loopback if the daemon listens on all addresses.
func StatusAddress(c *config.Config) (string, error) {
	if c.StatusAddress == "" {
		return "", cli.UsageError(cli.WithHint(fmt.Errorf("%s: the status endpoint is disabled", c.Source("status-address")),
			"give the daemon an address, such as 127.0.0.1:2381, and restart it"))
	}
	host, port, err := net.SplitHostPort(c.StatusAddress)
	if err != nil {
		return "", err
	}
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port), nil
}

// AskDaemon returns the status of the daemon of this instance, also if it is not healthy.
func AskDaemon(ctx context.Context, c *config.Config) (status.Status, error) {
	address, err := StatusAddress(c)
	if err != nil {
		return status.Status{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return status.Ask(ctx, &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, address)
}
