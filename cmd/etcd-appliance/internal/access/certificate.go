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
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// The ports that a command line need not name.
const usualPort, usualClientPort = 2382, 2379

// signedLife is how long a certificate that an operator signs is valid by default.
const signedLife = 90 * 24 * time.Hour

// rootLife is short, because only a rotation of the CA key ends a certificate for root earlier.
const rootLife = 24 * time.Hour

// Certificate is the files of a client.
type Certificate struct {
	User, Dir string
	Owner     string // of the files, as USER or USER:GROUP; empty: it stays
	// KeepsOwner applies Owner only to files that do not exist yet.
	KeepsOwner bool
	// NoUser omits the user from the certificate. The client has a password, or authentication is disabled.
	NoUser bool
	Life   time.Duration // zero: the default
	From   string        // address of the cluster that signs; empty: this program signs

	etcdUser  string // the user in the certificate, if it is known; see [grants.Records.UserFor]
	isCareful bool   // it replaces the CA of a directory only to renew a certificate
	formerCA  string // the copy of another CA's file that Write has replaced
	// otherSource is the address from which a timer renews these files, if that is not From.
	otherSource string

	// Written describes the files once they are written.
	Written Written

	signElsewhere func(crypto.PublicKey) (certificate, ca *x509.Certificate, err error)
	signed        func(*x509.Certificate) // is called when this program has signed; may be nil
}

// Written is what cert --json prints.
type Written struct {
	// The cluster's client URL.
	Endpoint string `json:"endpoint"`
	// The URL for clients of etcd's JSON gateway, and for other HTTP requests.
	HTTPEndpoint string `json:"http_endpoint"`
	// The path of the CA certificate.
	CA string `json:"ca_file"`
	// The path of the certificate.
	Cert string `json:"cert_file"`
	// The path of its private key.
	Key string `json:"key_file"`
	// When the certificate expires.
	NotAfter time.Time `json:"not_after"`
}

// Check returns a usage error unless the files can be written.
func (f *Certificate) Check() error {
	switch {
	case f.User != "" && !grants.UserName.MatchString(f.User):
		return cli.UsageError(cli.WithHint(fmt.Errorf("flag --user: %q is not a valid file name", f.User), "use up to 64 letters, digits, dots, hyphens, underscores and @"))
	case datadir.HasCertificates(f.Dir):
		return cli.UsageError(cli.WithHint(fmt.Errorf("the files in %s belong to the daemon, which would lose its certificates", f.Dir), "change to another directory, or set --dir"))
	}
	if _, err := lookUpOwner(f.Owner); err != nil {
		return cli.UsageError(cli.WithHint(fmt.Errorf("flag --owner: %w", err), "name the user that the application runs as, and install it first"))
	}
	return f.checkLife()
}

// SetDays applies the flag --days.
func (f *Certificate) SetDays(days int) error {
	if days < 1 || days > int(grants.LongestLife.Hours()/24) {
		return cli.UsageError(cli.WithHint(fmt.Errorf("flag --days: %d is out of range", days), "use a number from 1 to 3650"))
	}
	f.Life = time.Duration(days) * 24 * time.Hour
	return nil
}

func (f *Certificate) checkLife() error {
	if f.Life != 0 && (f.Life < grants.ShortestLife || f.Life > grants.LongestLife) {
		return cli.UsageError(cli.WithHint(fmt.Errorf("flag --valid-for: %s is out of range", f.Life), "use a duration from one minute to ten years, such as 24h"))
	}
	return nil
}

func (f *Certificate) commonName() string {
	if f.NoUser {
		return ""
	}
	return f.User
}

// userFlag returns the flag with which cert writes these files.
func (f *Certificate) userFlag() string {
	if f.commonName() == "" {
		return "--no-user"
	}
	return "--user " + f.User
}

// name is the name of the files without their endings.
func (f *Certificate) name() string {
	if strings.EqualFold(f.commonName(), "ca") { // ca.pem is taken, and macOS ignores the case
		return f.User + "+user" // no user has a plus sign
	}
	return cmp.Or(f.commonName(), issued.Nameless)
}

func (f *Certificate) files() tlsfiles.Files {
	stem := filepath.Join(f.Dir, f.name())
	return tlsfiles.Files{Cert: stem + ".pem", Key: stem + ".key", CA: filepath.Join(f.Dir, "ca.pem")}
}

// Write puts a new certificate into the files.
func (f *Certificate) Write(ctx context.Context, c *config.Config) (*x509.Certificate, error) {
	owner, err := lookUpOwner(f.Owner)
	if err != nil {
		return nil, err
	}
	files, err := findFiles(f.files())
	if err != nil {
		return nil, err
	}
	defer files.close()
	if owner != nil && !f.KeepsOwner {
		if err := owner.checkReaches(files); err != nil {
			return nil, err
		}
	}
	certificate, ca, err := f.obtain(ctx, c, files)
	if err == nil {
		err = f.keepOtherCA(files, ca)
	}
	if err != nil {
		if !files.existed[files.key] { // a mistyped user leaves no key
			_ = files.key.use(os.Remove)
		}
		return nil, err
	}
	f.Written.NotAfter = certificate.NotAfter
	err = errors.Join(files.ca.replace(authority.PEM(ca)), files.cert.replace(authority.PEM(certificate)))
	if owner != nil {
		err = errors.Join(err, owner.receive(files, f.KeepsOwner))
	}
	return certificate, err
}

// obtain returns a certificate for the private key in the files, which it creates if there is none.
func (f *Certificate) obtain(ctx context.Context, c *config.Config, files *clientFiles) (certificate, ca *x509.Certificate, err error) {
	var private crypto.Signer
	err = files.key.use(func(path string) error {
		if private, err = authority.PrivateKey(path); errors.Is(err, authority.ErrNoKey) {
			return cli.WithHint(err, "delete "+cli.Quote(f.files().Key)+", and run the command again for a new key")
		}
		return err
	})
	if err == nil {
		err = files.checkLinked()
	}
	switch {
	case err != nil:
		return nil, nil, err
	case f.signElsewhere != nil:
		return f.signElsewhere(private.Public())
	case f.From != "":
		return f.fetch(ctx, c, private)
	}
	return f.sign(ctx, c, private.Public())
}

// Create creates a certificate, and prints how to use it.
func (f *Certificate) Create(ctx context.Context, c *config.Config, out io.Writer) (*x509.Certificate, error) {
	certificate, err := f.Write(ctx, c)
	if err != nil {
		return nil, err
	}
	return certificate, f.printSettings(ctx, c, out, fmt.Sprintf("%s.pem is valid until %s UTC.", f.name(), ui.UTC(certificate.NotAfter)))
}

// printSettings prints a remark, and then how a client uses the files.
func (f *Certificate) printSettings(ctx context.Context, c *config.Config, out io.Writer, first string) error {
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
	f.Written.Endpoint = fmt.Sprintf("https://%s:%d", address, c.ClientPort)
	f.Written.HTTPEndpoint = httpEndpoint(c, address)
	f.Written.CA = filepath.Join(dir, "ca.pem")
	f.Written.Cert = filepath.Join(dir, f.name()+".pem")
	f.Written.Key = filepath.Join(dir, f.name()+".key")
	fmt.Fprintf(out, `# %[2]s
# etcdctl:
export ETCDCTL_ENDPOINTS=https://%[3]s:%[4]d
export ETCDCTL_CACERT=%[5]s/ca.pem ETCDCTL_CERT=%[5]s/%[1]s.pem ETCDCTL_KEY=%[5]s/%[1]s.key

# Clients that use HTTP and not gRPC, such as Patroni, APISIX and curl, connect to
#   %[7]s

# Your own programs need keepalive, or they hang for 15 minutes when an instance dies.
# Examples for Go, Python and Node: %[6]sclients.md
# The flags for Kubernetes: %[6]skubernetes.md
`, f.name(), first, address, c.ClientPort, cli.Quote(dir), docs.Pages, f.Written.HTTPEndpoint)
	return nil
}

func httpEndpoint(c *config.Config, address string) string {
	return fmt.Sprintf("https://%s:%d", address, cmp.Or(c.HTTPPortWithTLS(), c.ClientPort))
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
		return nil, nil, f.explainDenial(ctx, c, err)
	}
	leaf := &authority.Leaf{User: f.commonName(), Life: cmp.Or(f.Life, signedLife)}
	if f.User == grants.Root {
		leaf.Life = cmp.Or(f.Life, rootLife)
	}
	if leaf.User == "" {
		leaf.Owner = "a client without a user" // some programs reject an empty subject
	} else {
		leaf.User = cmp.Or(f.etcdUser, leaf.User)
	}
	if certificate, err = key.Issue(ctx, ca, public, leaf); err != nil {
		return nil, nil, f.explainDenial(ctx, c, connect.ExplainKey(err))
	}
	if f.signed != nil {
		f.signed(certificate)
	}
	return certificate, ca, nil
}

// explainDenial says how a machine that may not sign gets certificates. A stack's key policy names
// only its instances and one operator.
func (f *Certificate) explainDenial(ctx context.Context, c *config.Config, err error) error {
	operation, isAWS := errors.AsType[*smithy.OperationError](err)
	answer, isAnswer := errors.AsType[smithy.APIError](err)
	if !isAWS || !isAnswer || operation.Operation() != "Sign" || answer.ErrorCode() != "AccessDeniedException" {
		return err
	}
	if f.User == grants.Root {
		return cli.WithHint(err, "only the cluster's instances and its operator may sign: use the stack's OperatorRole, or etcd-appliance etcdctl")
	}
	words := f.User
	if f.commonName() == "" {
		words = cmp.Or(f.User, "NAME") + " --prefix PREFIX --no-user"
	}
	return cli.WithHint(err, fmt.Sprintf("only the cluster's instances and its operator may sign. To let this machine renew with its own IAM role, have the operator run\n"+
		"  etcd-appliance admit %s %s --role %s\n"+
		"and then run the step that it prints on this machine, with --dir %s",
		cli.Quote(cmp.Or(c.ClusterName, "CLUSTER")), words, ownRole(ctx), cli.Quote(f.Dir)))
}

// ownRole returns the IAM role of this program, or a placeholder.
func ownRole(ctx context.Context) issuer.Role {
	if settings, err := awsclient.Settings(ctx); err == nil {
		if me, err := sts.NewFromConfig(settings).GetCallerIdentity(ctx, nil); err == nil {
			if role, err := issuer.ParseRole(aws.ToString(me.Arn)); err == nil {
				return role
			}
		}
	}
	return "ARN"
}

// issuer returns host and port of --from.
func (f *Certificate) issuer() (host, port string) {
	host, port, err := net.SplitHostPort(f.From)
	if err != nil {
		return f.From, strconv.Itoa(usualPort)
	}
	return host, port
}

// fetch returns a certificate that a member signs for the IAM role of this program.
func (f *Certificate) fetch(ctx context.Context, c *config.Config, private crypto.Signer) (certificate, ca *x509.Certificate, err error) {
	client := issuer.Client{}
	client.Host, client.Port = f.issuer()
	if _, given := c.Sources["trusted-ca-file"]; given {
		known, err := tlsfiles.Certificates(c.TLS.Clients.CA)
		if err != nil {
			return nil, nil, err
		}
		client.Trusts = func(shown *x509.Certificate) error {
			if !slices.ContainsFunc(known, shown.Equal) {
				return fmt.Errorf("the member's CA certificate does not match %s", c.TLS.Clients.CA)
			}
			return nil
		}
	} else {
		key, err := connect.Key(ctx, c.TLS.SigningKey())
		if err != nil {
			return nil, nil, explainUnreadableKey(ctx, err)
		}
		client.Trusts = func(shown *x509.Certificate) error { return key.Signed(shown, authority.ForClients) }
	}
	settings, err := awsclient.Settings(ctx)
	if err != nil {
		return nil, nil, err
	}
	client.Credentials = settings.Credentials
	certificate, ca, err = client.Get(ctx, private, f.commonName())
	return certificate, ca, explainRequest(err, client.Port)
}

func explainRequest(err error, port string) error {
	_, isUnknown := errors.AsType[*net.DNSError](err)
	_, isUnreachable := errors.AsType[*net.OpError](err)
	switch {
	case isUnknown:
		return cli.WithHint(err, "check the name; a private hosted zone resolves only in the VPCs that are associated with it")
	case isUnreachable:
		return cli.WithHint(err, "the cluster must have RoleCertificates=on (--certificate-port), and its security group must allow this machine on port "+port+": "+docs.Pages+"clients.md#other-kinds-of-clients")
	}
	return err
}
