package cluster

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// ExistingCA are the flags that name the CAs of a cluster that a group is to join. Their private
// keys are used only in this process.
type ExistingCA struct{ cert, key, peerCert, peerKey string }

// Add adds the flags.
func (e *ExistingCA) Add(flags *pflag.FlagSet) {
	flags.StringVar(&e.cert, "ca-cert", "", "`file` with the existing cluster's CA certificate")
	flags.StringVar(&e.key, "ca-key", "", "`file` with its private key")
	flags.StringVar(&e.peerCert, "peer-ca-cert", "", "`file` with the CA certificate for peer traffic (default: --ca-cert)")
	flags.StringVar(&e.peerKey, "peer-ca-key", "", "`file` with its private key (default: --ca-key)")
	cli.LocalFile.Set(flags, "ca-cert", "ca-key", "peer-ca-cert", "peer-ca-key")
}

// IsGiven reports whether any of the flags is set.
func (e *ExistingCA) IsGiven() bool { return *e != ExistingCA{} }

// Load reads the CA for a use.
func (e *ExistingCA) Load(use authority.Use) (*tls.Certificate, error) {
	cert, key, flags := e.cert, e.key, "--ca-cert and --ca-key"
	if use == authority.ForPeers && e.peerCert+e.peerKey != "" {
		cert, key, flags = e.peerCert, e.peerKey, "--peer-ca-cert and --peer-ca-key"
	}
	pair, err := tlsfiles.Files{Cert: cert, Key: key}.Signer()
	switch {
	case cert == "" || key == "":
		err = errors.New("both are required")
	case err != nil:
	case !pair.Leaf.IsCA:
		err = fmt.Errorf("%s is not a CA certificate", cert)
	case pair.Leaf.MaxPathLenZero:
		return nil, cli.WithHint(fmt.Errorf("%s may not sign an intermediate CA (pathlen:0)", cert),
			"give the instances certificate files from this CA: "+docs.Pages+"migrate.md#other-certificate-setups")
	default:
		return &pair, nil
	}
	return nil, cli.UsageError(cli.WithHint(fmt.Errorf("%s: %w", flags, err),
		"give the CA's certificate and unencrypted key as PEM files; kubeadm has them in /etc/kubernetes/pki/etcd"))
}

// Trial returns a short-lived client certificate that is built like an instance's: signed by an
// intermediate CA, and for the user root. A cluster that accepts it accepts the group.
func (e *ExistingCA) Trial(use authority.Use) (*tls.Config, error) {
	existing, err := e.Load(use)
	if err != nil {
		return nil, err
	}
	private, err := authority.NewPrivateKey()
	if err != nil {
		return nil, err
	}
	ca := &x509.Certificate{
		Subject: pkix.Name{CommonName: "etcd-appliance preflight"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	cross, err := authority.CrossSign(ca, private.Public(), existing)
	if err != nil {
		return nil, err
	}
	leaf := &x509.Certificate{
		Subject: pkix.Name{Organization: []string{"preflight"}}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if use == authority.ForClients {
		leaf.Subject.CommonName = "root"
	}
	der, err := x509.CreateCertificate(rand.Reader, leaf, ca, private.Public(), private)
	if err != nil {
		return nil, err
	}
	pair := tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}
	return crossTLS(x509.NewCertPool(), pair, cross), nil
}

// crossTLS returns the configuration of a client that also connects to an existing cluster's members.
func crossTLS(roots *x509.CertPool, pair tls.Certificate, cross authority.Cross) *tls.Config {
	roots.AppendCertsFromPEM([]byte(cross.Trusted))
	for block, rest := pem.Decode([]byte(cross.Chain)); block != nil; block, rest = pem.Decode(rest) {
		pair.Certificate = append(pair.Certificate, block.Bytes)
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, Certificates: []tls.Certificate{pair}}
}
