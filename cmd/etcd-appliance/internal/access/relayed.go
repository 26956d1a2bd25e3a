package access

import (
	"bytes"
	"context"
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
)

// AdmitThrough is [Application.Admit] without a route to the cluster. relay runs the same command
// on an instance, with more flags. The private key never leaves this machine.
func (a *Application) AdmitThrough(ctx context.Context, c *config.Config, g *Grants, out io.Writer, relay func(out io.Writer, flags ...string) error) error {
	if !a.WritesFiles(g) || !c.HasAuthority() {
		return relay(out)
	}
	a.signElsewhere = func(public crypto.PublicKey) (certificate, ca *x509.Certificate, err error) {
		der, err := x509.MarshalPKIXPublicKey(public)
		if err != nil {
			return nil, nil, err
		}
		var output bytes.Buffer
		err = relay(&output, "--public-key="+base64.StdEncoding.EncodeToString(der))
		remarks, _, _ := bytes.Cut(output.Bytes(), []byte("-----BEGIN"))
		fmt.Fprintf(out, "%s", remarks)
		if err != nil {
			return nil, nil, err
		}
		return parsePair(output.Bytes())
	}
	return a.certify(ctx, c, out)
}

// printCertificate is the instance's part.
func (a *Application) printCertificate(ctx context.Context, c *config.Config, out io.Writer) error {
	public, err := x509.ParsePKIXPublicKey(a.PublicKey)
	if err != nil {
		return fmt.Errorf("flag --public-key: %w", err)
	}
	certificate, ca, err := a.sign(ctx, c, public)
	if err == nil {
		_, err = out.Write(authority.PEM(certificate, ca))
	}
	return err
}

func parsePair(text []byte) (certificate, ca *x509.Certificate, err error) {
	first, rest := pem.Decode(text)
	second, _ := pem.Decode(rest)
	if first == nil || second == nil {
		return nil, nil, errors.New("the instance has returned no certificate")
	}
	if certificate, err = x509.ParseCertificate(first.Bytes); err == nil {
		ca, err = x509.ParseCertificate(second.Bytes)
	}
	return certificate, ca, err
}

// CheckDir returns an error if this machine could not keep the certificate that an instance is about to
// sign. The instance would not learn of that, and keep the new user.
func (a *Application) CheckDir(g *Grants) error {
	if !a.WritesFiles(g) || g.CA == nil {
		return nil
	}
	ca, err := x509.ParseCertificate(g.CA)
	if err != nil {
		return fmt.Errorf("read the instance's CA certificate: %w", err)
	}
	files, err := findFiles(a.files())
	if err != nil {
		return err
	}
	defer files.close()
	a.isCareful = true
	if err := a.keepOtherCA(files, ca); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	return nil
}

// WritesFiles reports whether the command writes a certificate. An instance is not told of the directory.
func (a *Application) WritesFiles(g *Grants) bool {
	return len(a.Roles) == 0 && (a.WantsFiles || !g.NeedsNoFiles)
}
