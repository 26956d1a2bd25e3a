package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archive/etcdclient"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// Etcd is a client of the members, for anything but the applications' keys.
type Etcd struct {
	*clusterview.Client
	Config    *config.Config
	TLS       *tls.Config // nil without TLS
	Endpoints []string

	cluster *Cluster
}

// Etcd returns the client of [Cluster.Members].
func (c *Cluster) Etcd(ctx context.Context) (*Etcd, error) {
	if c.etcd != nil {
		return c.etcd, nil
	}
	settings, err := c.MemberConfig()
	if err != nil {
		return nil, err
	}
	identity, err := ClientTLS(ctx, &settings)
	if err != nil {
		return nil, cli.UsageError(err)
	}
	members, err := c.Members()
	if err != nil {
		return nil, err
	}
	c.etcd = c.Dial(identity, members...)
	c.etcd.Config = &settings
	return c.etcd, nil
}

// Dial returns a client with a certificate and endpoints of the command's choice.
func (c *Cluster) Dial(identity *tls.Config, endpoints ...string) *Etcd {
	return c.dialWithin(responseTimeout, identity, endpoints...)
}

// responseTimeout is longer than a daemon's, because a command fails where a daemon asks again. A
// read of users waits for the disks of a quorum, and the first request for a handshake.
const responseTimeout = 3 * time.Second

// dialWithin is [Cluster.Dial] with the time after which a server counts as silent.
func (c *Cluster) dialWithin(timeout time.Duration, identity *tls.Config, endpoints ...string) *Etcd {
	// A change can take long, because a hash, which counts as one, reads the whole database.
	client := clusterview.NewClient(etcdv3.Config{TLS: tlsfiles.Fixed(identity), Attempt: timeout, Change: time.Minute})
	c.closers = append(c.closers, client.Close)
	return &Etcd{Client: client, Config: &c.config, TLS: identity, Endpoints: endpoints, cluster: c}
}

// Certificates returns the records of the applications' certificates.
func (e *Etcd) Certificates() *effects.Issued {
	return &effects.Issued{Etcd: e, Endpoints: e.Endpoints}
}

// KeyspaceAt returns the keys of one of these members.
func (e *Etcd) KeyspaceAt(urls ...string) *etcdclient.Client {
	return e.cluster.openKeyspace(etcdclient.Config{Endpoints: urls, TLS: e.TLS})
}

func (c *Cluster) openKeyspace(to etcdclient.Config) *etcdclient.Client {
	client := etcdclient.New(to)
	c.closers = append(c.closers, client.Close)
	return client
}

// Live returns the keys of this instance's member, which may be down, for [archive.Target]. It is nil
// if the instance has none: an archive can be restored without its cluster.
func (c *Cluster) Live() archive.Etcd {
	to, _, err := c.accessHere()
	if err != nil {
		return nil
	}
	return c.openKeyspace(to)
}

// GrantsHere returns the users and roles that the member of this instance shows.
func (c *Cluster) GrantsHere(ctx context.Context) (*grants.State, error) {
	to, _, err := c.accessHere()
	if err != nil {
		return nil, err
	}
	return c.Dial(to.TLS).Grants(ctx, to.Endpoints)
}

// Watcher returns an observer of the groups, their servers, the records in DNS and the claim.
func (c *Cluster) Watcher(ctx context.Context, identity *tls.Config) (*clusterview.Watcher, error) {
	groups, err := c.Groups(ctx)
	if err != nil {
		return nil, err
	}
	if err := NameZone(ctx, &c.config); err != nil {
		return nil, err
	}
	nameserver, err := c.Nameserver()
	if err != nil && c.config.HostedZone != "" {
		return nil, cli.WithHint(err, "specify one with --nameserver")
	}
	s := &c.config
	watcher := clusterview.New(clusterview.Target{
		Groups: groups.views(), DNS: nameserver, Cluster: cmp.Or(s.ClusterName, s.Group), Zone: s.HostedZone,
		Bucket: s.Bucket, S3: &awsclient.Clients{}, TLS: identity, V2: true,
		ClientPort: s.ClientPort, PeerPort: s.PeerPort, Public: s.Address == config.PublicAddress,
	})
	c.closers = append(c.closers, watcher.Close)
	return watcher, nil
}
