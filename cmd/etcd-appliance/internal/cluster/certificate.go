package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
)

// ClientTLS returns the configuration with which a command connects to client ports; nil without
// TLS. If the certificates come from an authority key, it uses that of the daemon on an instance of
// the cluster. Elsewhere it signs one for the user root, which is never stored.
func ClientTLS(ctx context.Context, c *config.Config) (*tls.Config, error) {
	found, err := c.TLS.Client()
	if errors.Is(err, fs.ErrPermission) {
		return nil, cli.WithHint(err, "run this as root")
	}
	if !c.HasAuthority() || !errors.Is(err, fs.ErrNotExist) {
		return found, err
	}
	key, err := connect.Key(ctx, c.TLS.SigningKey())
	if err != nil {
		return nil, err
	}
	ca, err := ClientsCA(ctx, c, key)
	if err != nil {
		return nil, err
	}
	private, err := authority.NewPrivateKey()
	if err != nil {
		return nil, err
	}
	leaf, err := key.Issue(ctx, ca, private.Public(), &authority.Leaf{User: "root", Owner: "an operator", Life: 24 * time.Hour}) // a roll takes hours
	if err != nil {
		return nil, connect.ExplainKey(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca)
	pair := tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: private, Leaf: leaf}
	var trust authority.CrossTrust
	if len(c.Join) > 0 && c.Archive != "" {
		trust, err = connect.CrossTrustIn(c.Archive).Read(ctx, key, cmp.Or(c.ClusterName, c.Group))
		if err != nil && !errors.Is(err, connect.ErrNoCrossTrust) {
			return nil, err
		}
	}
	return crossTLS(roots, pair, trust[authority.ForClients]), nil
}

// MembersTLS is like [ClientTLS], for a command that connects to all members.
func MembersTLS(ctx context.Context, c *config.Config) (*tls.Config, error) {
	if asksHTTP(c) {
		return nil, nil
	}
	return ClientTLS(ctx, c)
}

// ClientsCA returns the CA certificate of clients: that of this instance, or that of the configured
// cluster.
func ClientsCA(ctx context.Context, c *config.Config, key *authority.Key) (*x509.Certificate, error) {
	ca, err := authority.Read(c.TLS.Clients.CA)
	if err == nil {
		return ca, key.Signed(ca, authority.ForClients)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, cli.WithHint(err, "run this as root, or on a machine outside of the cluster")
	}
	name := c.ClusterName
	if name == "" && c.Group != "" {
		if name, err = config.ClusterNameOf(c.Group); err != nil {
			return nil, cli.UsageError(err)
		}
	}
	if name == "" {
		return nil, cli.UsageError(cli.WithHint(errors.New("no cluster specified"), "specify it with --cluster-name, or run this on one of its instances"))
	}
	if ca, err = key.CA(ctx, name, authority.ForClients); err != nil {
		return nil, connect.ExplainKey(err)
	}
	return ca, nil
}
