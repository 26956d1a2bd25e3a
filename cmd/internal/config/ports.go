package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Ports is a value of --separate-ports.
type Ports string

// With AutoPorts, the cluster's claim decides.
const (
	AutoPorts     Ports = "auto"
	SeparatePorts Ports = "on"
	SharedPorts   Ports = "off"
)

// AreSeparate returns the value for [states.Config].
func (p Ports) AreSeparate() states.Fact {
	if p == AutoPorts {
		return states.Unknown
	}
	return states.Is(p == SeparatePorts)
}

// HTTPPort returns the server's port for HTTP clients; 0 if it has none.
func (c *Config) HTTPPort() int {
	if c.TLS.Clients.Cert == "" {
		return 0
	}
	return c.HTTPPortWithTLS()
}

// HTTPPortWithTLS returns that port for a cluster that has TLS; 0 if another setting takes the port.
func (c *Config) HTTPPortWithTLS() int {
	if c.httpPortTakenBy() != "" {
		return 0
	}
	return states.HTTPPortOf(c.ClientPort)
}

// httpPortTakenBy returns the setting that leaves no port for HTTP clients; empty if there is none.
func (c *Config) httpPortTakenBy() string {
	port := states.HTTPPortOf(c.ClientPort)
	status, _ := portOf(c.StatusAddress)
	health, _ := portOf(c.HealthAddress)
	listens := func(arg string) bool {
		name, urls, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		hasPort := strings.Contains(urls+",", ":"+strconv.Itoa(port)+",")
		return (name == "listen-client-http-urls" && urls != "") || (strings.HasPrefix(name, "listen-") && hasPort)
	}
	switch {
	case port > math.MaxUint16:
		return "client-port"
	case slices.ContainsFunc(etcdproc.Settings(c.EtcdArgs, c.PassEtcdEnv), listens):
		return "etcd-arg"
	}
	return map[int]string{c.PeerPort: "peer-port", c.TLS.CertificatePort: "certificate-port", status: "status-address", health: "health-address"}[port]
}

func (c *Config) checkPorts() error {
	if setting := c.httpPortTakenBy(); setting != "" && c.SeparatePorts == SeparatePorts {
		return cli.WithHint(fmt.Errorf("%s: HTTP clients need port %d, which --%s keeps from them", c.Source("separate-ports"), states.HTTPPortOf(c.ClientPort), setting),
			"change --"+setting)
	}
	return nil
}
