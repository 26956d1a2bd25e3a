package cluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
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

// direct connects without a proxy, like the daemon.
var direct = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// Daemon returns the status of the daemon of this instance, also if it is not healthy.
func (c *Cluster) Daemon(ctx context.Context) (status.Status, error) {
	address, err := StatusAddress(&c.config)
	if err != nil {
		return status.Status{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return status.Ask(ctx, direct, address)
}

// Daemons returns the statuses that can be read. With a route it asks the status ports, which a security
// group usually opens only to the members. If none responds, it reads what they have sent to CloudWatch.
func (c *Cluster) Daemons(ctx context.Context) (list []status.Status) {
	hasRoute := c.Unreachable(ctx) == nil
	if !hasRoute && c.config.LogGroup == "" {
		if v, err := c.SurveyQuery().Through(ctx, c.Relay); err == nil {
			return v.Daemons()
		}
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	groups, err := c.Groups(ctx)
	if err != nil {
		return nil
	}
	if _, port, err := net.SplitHostPort(c.config.StatusAddress); err == nil && hasRoute {
		list = askDaemons(ctx, groups.Addresses(ctx, &c.config), port)
	}
	if len(list) > 0 || c.config.LogGroup == "" {
		return list
	}
	sent := c.sentStatuses(ctx)
	all, _ := groups.Describe(ctx) // without them, no status is known to be of a running instance
	for i := range all {
		for _, in := range all[i].Instances {
			if last := status.Newest(aws.ToString(in.InstanceId), sent); last != nil {
				list = append(list, *last)
			}
		}
	}
	return list
}

func askDaemons(ctx context.Context, addresses []string, port string) []status.Status {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	list := make([]status.Status, len(addresses))
	clusterview.Parallel(len(addresses), func(i int) {
		if s, err := status.Ask(ctx, direct, net.JoinHostPort(addresses[i], port)); err == nil {
			list[i] = s
		}
	})
	return slices.DeleteFunc(list, func(s status.Status) bool { return s.Instance == "" })
}
