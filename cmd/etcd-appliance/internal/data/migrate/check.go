package migrate

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/preflight"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv2"
	"github.com/etcd-appliance/etcd-appliance/effects/peerport"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// The settings of a migration, as flags.
var (
	JoinUsage     = config.Usage{"join", "members of the existing cluster"}
	PeerPortUsage = config.Usage{"peer-port", "etcd's port for peers"}
)

// Check checks whether the group can join the cluster of --join. It changes nothing.
func Check(ctx context.Context, group *cluster.Cluster, c *config.Config, ca *cluster.ExistingCA) ([]preflight.Check, error) {
	clients, peers, err := joinTLS(ctx, c, ca)
	if err != nil {
		return nil, err
	}
	e := preflight.Existing{PeerPort: c.PeerPort, PeerTLS: peers != nil, Instances: joiningDaemons(ctx, group)}
	var addresses []string
	for i := range e.Instances {
		addresses = append(addresses, e.Instances[i].Address)
	}
	etcd := group.Dial(clients, ClientURLs(c, clients != nil, c.Join...)...)
	v := etcd.Inspect(ctx, etcd.Endpoints)
	if e.ListErr = v.ListErr; v.ListErr != nil {
		return preflight.JoinChecks(&e), nil //nolint:nilerr // a failed check shows the error
	}
	_, _, e.RootErr = etcd.Roles(ctx, etcd.Endpoints, "root")
	port := peerport.New(peerport.Config{Port: c.PeerPort, TLS: peers})
	var healthy []string
	for i := range v.Servers {
		o := preflight.Outsider{Server: v.Servers[i]}
		if isInGroup(o.Address, e.Instances) {
			continue
		}
		_, o.PeerErr = port.Ask(ctx, o.Address)
		if o.Responds() && o.Err == nil && !o.Learner {
			healthy = append(healthy, o.ClientURL)
			readSettings(ctx, etcd.Web, &o)
		}
		e.Members = append(e.Members, o)
	}
	_, e.DataErr = effects.CompareData(ctx, healthy, etcd.Data)
	if slices.ContainsFunc(e.Members, func(m preflight.Outsider) bool { return isThisMachine(m.Address) }) {
		e.Inbound = connect.Unreachable(ctx, addresses, false, c.PeerPort)
	}
	return preflight.JoinChecks(&e), nil
}

// joinTLS returns certificates like the instances' own, for the client port and the peer port.
func joinTLS(ctx context.Context, c *config.Config, ca *cluster.ExistingCA) (clients *tls.Config, peers tlsfiles.Source, err error) {
	if ca.IsGiven() {
		if clients, err = ca.Trial(authority.ForClients); err != nil {
			return nil, nil, err
		}
		trial, err := ca.Trial(authority.ForPeers)
		return clients, tlsfiles.Fixed(trial), err
	}
	if clients, err = cluster.ClientTLS(ctx, c); c.TLS.Peers.Ready(true) == nil {
		return clients, c.TLS.LatePeer(), err
	}
	return clients, tlsfiles.Fixed(clients), err // most clusters have one CA for both
}

// readSettings leaves unknown what a member does not show. One without its URLs among its arguments
// has its settings in a file or in its environment.
func readSettings(ctx context.Context, web *etcdv2.Etcd, o *preflight.Outsider) {
	if metrics, err := web.Metrics(ctx, o.ClientURL); err == nil && o.Database.Quota == 0 { // before 3.6 the status lacks it
		o.Database.Quota = metrics.Quota
	}
	args, _ := web.CommandLine(ctx, o.ClientURL)
	if slices.ContainsFunc(args, func(arg string) bool { return strings.Contains(arg, "-advertise-client-urls") }) {
		o.Behaviour = status.BehaviourOf(args)
	}
}

// joiningDaemons returns the current status of the daemons with --join: all of a stack, or else that
// of this instance. The checks report it if there is none.
func joiningDaemons(ctx context.Context, group *cluster.Cluster) (list []status.Status) {
	if group.Stack == nil {
		here, _ := group.Daemon(ctx)
		list = append(list, here)
	} else if v, err := group.Survey(ctx); err == nil && group.Stack.Runs(v.Here.Instance) {
		list = v.Daemons()
	}
	return slices.DeleteFunc(list, func(s status.Status) bool { return s.Migration == nil })
}

func isInGroup(address string, daemons []status.Status) bool {
	return slices.ContainsFunc(daemons, func(s status.Status) bool {
		return slices.ContainsFunc(s.Group.Instances, func(in status.Instance) bool { return in.InGroup && in.Address == address })
	})
}

// isThisMachine reports whether a host has a local address, which is one that a socket can bind.
func isThisMachine(host string) bool {
	socket, err := net.ListenPacket("udp", net.JoinHostPort(host, "0"))
	return err == nil && socket.Close() == nil
}
