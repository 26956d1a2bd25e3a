package cluster

import (
	"errors"
	"fmt"
	"net"

	"github.com/miekg/dns"
	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// AddNameserver adds the flag for [Cluster.Nameserver].
func AddNameserver(flags *pflag.FlagSet) {
	flags.String("nameserver", "", "name server for the cluster's DNS records, as `HOST` or HOST:PORT (default: from /etc/resolv.conf)")
	cli.Manual.Set(flags, "nameserver")
}

// Nameserver returns the host and port of a name server, by default the system's.
func (c *Cluster) Nameserver() (string, error) {
	given := c.given("nameserver")
	if given == "" {
		found, err := dns.ClientConfigFromFile("/etc/resolv.conf")
		if err != nil {
			return "", fmt.Errorf("find the system name server: %w", err)
		}
		if len(found.Servers) == 0 {
			return "", errors.New("/etc/resolv.conf does not contain a name server")
		}
		return net.JoinHostPort(found.Servers[0], found.Port), nil
	}
	if _, _, err := net.SplitHostPort(given); err == nil {
		return given, nil
	}
	return net.JoinHostPort(given, "53"), nil
}
