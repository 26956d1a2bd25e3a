// Package access admits applications: their users in etcd, their IAM roles and their certificates.
package access

import (
	"cmp"
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
)

// Certificate is the files of a client.
type Certificate struct {
	User, Dir string // no user: the client has a password, or authentication is disabled
	Days      int
	From      string // address of the cluster that signs; empty: this program signs

	isCareful bool   // it replaces the CA of a directory only to renew a certificate
	formerCA  string // the copy of another CA's file that Write has replaced

	signElsewhere func(crypto.PublicKey) (certificate, ca *x509.Certificate, err error)
}

// Check returns a usage error unless the files can be written.
func (f *Certificate) Check() error {
	switch {
	case f.User != "" && !authority.UserName.MatchString(f.User):
		return cli.UsageError(cli.WithHint(fmt.Errorf("flag --user: %q is not a valid file name", f.User), "use up to 64 letters, digits, dots, hyphens, underscores and @"))
	case f.Days < 1 || f.Days > 3650:
		return cli.UsageError(cli.WithHint(fmt.Errorf("flag --days: %d is out of range", f.Days), "use a number from 1 to 3650"))
	case datadir.HasCertificates(f.Dir):
		return cli.UsageError(cli.WithHint(fmt.Errorf("the files in %s belong to the daemon, which would lose its certificates", f.Dir), "change to another directory, or set --dir"))
	}
	return nil
}

// replace keeps the owner and the mode of a file. Root renews it, and the application must still read it.
func replace(file string, text []byte) error {
	return datadir.WholeFile{Path: file, Inherits: true}.WriteBytes(text)
}

// name is the name of the files without their endings.
func (f *Certificate) name() string { return cmp.Or(f.User, "client") }

// Write puts a new certificate into the files.
func (f *Certificate) Write(ctx context.Context, c *config.Config) (*x509.Certificate, error) {
	file := func(name string) string { return filepath.Join(f.Dir, name) }
	if err := os.MkdirAll(f.Dir, 0o755); err != nil { //nolint:gosec // the files are private, and may get another owner
		return nil, err
	}
	private, err := authority.PrivateKey(file(f.name() + ".key"))
	if err != nil {
		return nil, err
	}
	var certificate, ca *x509.Certificate
	switch {
	case f.signElsewhere != nil:
		certificate, ca, err = f.signElsewhere(private.Public())
	case f.From != "":
		certificate, ca, err = f.fetch(ctx, c, private)
	default:
		certificate, ca, err = f.sign(ctx, c, private.Public())
	}
	if err != nil {
		return nil, err
	}
	if err := f.keepOtherCA(ca); err != nil {
		return nil, err
	}
	return certificate, errors.Join(replace(file("ca.pem"), authority.PEM(ca)), replace(file(f.name()+".pem"), authority.PEM(certificate)))
}

// Create creates a certificate, and prints how to use it.
func (f *Certificate) Create(ctx context.Context, c *config.Config, out io.Writer) error {
	certificate, err := f.Write(ctx, c)
	if err != nil {
		return err
	}
	dir, err := filepath.Abs(f.Dir)
	if err != nil {
		return err
	}
	if f.formerCA != "" {
		remark(out, "ca.pem belonged to another CA key. Certificates from that key need its copy, "+cli.Quote(f.formerCA))
	}
	address, _ := f.issuer()
	if f.From == "" {
		address = clusterAddress(ctx, c)
	}
	fmt.Fprintf(out, `# %[1]s.pem is valid until %[2]s UTC. To renew it, see etcd-appliance template renewal.
# etcdctl:
export ETCDCTL_ENDPOINTS=https://%[3]s:%[4]d
export ETCDCTL_CACERT=%[5]s/ca.pem ETCDCTL_CERT=%[5]s/%[1]s.pem ETCDCTL_KEY=%[5]s/%[1]s.key

# The API server of Kubernetes:
#   --etcd-servers=https://%[3]s:%[4]d --etcd-cafile=%[5]s/ca.pem
#   --etcd-certfile=%[5]s/%[1]s.pem --etcd-keyfile=%[5]s/%[1]s.key

# Your own programs need keepalive, or they hang for 15 minutes when an instance dies.
# Examples for Go, Python and Node: docs/clients.md
`, f.name(), ui.UTC(certificate.NotAfter), address, c.ClientPort, cli.Quote(dir))
	return nil
}

// clusterAddress returns the DNS name of the cluster, or a placeholder.
func clusterAddress(ctx context.Context, c *config.Config) string {
	if here, err := authority.Read(c.TLS.Clients.Cert); err == nil && len(here.DNSNames) > 0 {
		return here.DNSNames[len(here.DNSNames)-1] // of the cluster: see who in internal/instance
	}
	if c.ClusterName != "" && c.HostedZone != "" && cluster.NameZone(ctx, c) == nil {
		return c.ClusterName + "." + strings.TrimSuffix(c.HostedZone, ".")
	}
	return "ADDRESS"
}

// sign returns a certificate that this command signs with the authority key.
func (f *Certificate) sign(ctx context.Context, c *config.Config, public crypto.PublicKey) (certificate, ca *x509.Certificate, err error) {
	key, err := connect.Key(ctx, c.TLS.SigningKey())
	if err != nil {
		return nil, nil, err
	}
	if ca, err = cluster.ClientsCA(ctx, c, key); err != nil {
		return nil, nil, err
	}
	leaf := &authority.Leaf{User: f.User, Life: time.Duration(f.Days) * 24 * time.Hour}
	if f.User == "" {
		leaf.Owner = "a client without a user" // some programs reject an empty subject
	}
	if certificate, err = key.Issue(ctx, ca, public, leaf); err != nil {
		return nil, nil, connect.ExplainKey(err)
	}
	return certificate, ca, nil
}

// issuer returns host and port of --from.
func (f *Certificate) issuer() (host, port string) {
	host, port, err := net.SplitHostPort(f.From)
	if err != nil {
		return f.From, "2382"
	}
	return host, port
}

// fetch returns a certificate that a member signs for the IAM role of this program.
func (f *Certificate) fetch(ctx context.Context, c *config.Config, private crypto.Signer) (certificate, ca *x509.Certificate, err error) {
	client := issuer.Client{}
	client.Host, client.Port = f.issuer()
	if _, given := c.Sources["trusted-ca-file"]; given {
		known, err := authority.Read(c.TLS.Clients.CA)
		if err != nil {
			return nil, nil, err
		}
		client.Trusts = func(shown *x509.Certificate) error {
			if !shown.Equal(known) {
				return fmt.Errorf("the member's CA certificate does not match %s", c.TLS.Clients.CA)
			}
			return nil
		}
	} else {
		key, err := connect.Key(ctx, c.TLS.SigningKey())
		if err != nil {
			return nil, nil, err
		}
		client.Trusts = func(shown *x509.Certificate) error { return key.Signed(shown, authority.ForClients) }
	}
	settings, err := awsclient.Settings(ctx)
	if err != nil {
		return nil, nil, err
	}
	client.Credentials = settings.Credentials
	certificate, ca, err = client.Get(ctx, private, f.User)
	if _, unreachable := errors.AsType[*net.OpError](err); unreachable {
		err = cli.WithHint(err, "the members must run with --certificate-port, and that port must be reachable from this machine: docs/identity.md#certificates-for-iam-roles")
	}
	return certificate, ca, err
}
