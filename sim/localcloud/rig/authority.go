package rig

import (
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/defaultstack"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
)

// AuthorityKey is the alias of the key that signs certificates, with Options.Authority. The pages of docs/ use the same.
const AuthorityKey = "alias/etcd-releaseetcd"

// createAuthority creates the authority key if the daemons have it from the start, and signs a certificate for the observer.
func (r *Rig) createAuthority(ctx context.Context) error {
	if !r.options.Authority {
		return nil
	}
	if err := r.CreateAuthority(ctx); err != nil {
		return err
	}
	var err error
	r.options.TLS, err = r.ClientTLS(ctx, "root")
	return err
}

// CreateAuthority creates the key with which daemons sign their certificates.
func (r *Rig) CreateAuthority(ctx context.Context) error {
	cloud := r.AWS(localcloud.Harness)
	key, err := CreateKey(ctx, cloud)
	if err != nil {
		return err
	}
	if _, err := kms.NewFromConfig(cloud).CreateAlias(ctx, &kms.CreateAliasInput{AliasName: aws.String(AuthorityKey), TargetKeyId: key.KeyId}); err != nil {
		return fmt.Errorf("name the authority key: %w", err)
	}
	r.authority = aws.ToString(key.KeyId)
	return nil
}

// CreateKey creates a CA key with the stack's policy: only instances and the operator may sign.
func CreateKey(ctx context.Context, cloud aws.Config) (*types.KeyMetadata, error) {
	created, err := kms.NewFromConfig(cloud).CreateKey(ctx, &kms.CreateKeyInput{
		KeySpec: types.KeySpecRsa3072, KeyUsage: types.KeyUsageTypeSignVerify, Policy: aws.String(defaultstack.KeyPolicy),
	})
	if err != nil {
		return nil, fmt.Errorf("create the authority key: %w", err)
	}
	return created.KeyMetadata, nil
}

// AlsoTrust lets the rig connect to members that have changed to another authority key. It must be
// called before [Rig.Launch], because it changes [Options.TLS].
func (r *Rig) AlsoTrust(ctx context.Context, key string) error {
	private, err := authority.NewPrivateKey()
	if err != nil {
		return err
	}
	ca, leaf, err := issue(ctx, r.AWS(localcloud.Harness), key, r.options.Group, clientLeaf("root"), private)
	if err != nil {
		return err
	}
	settings := r.options.TLS
	settings.RootCAs.AddCert(ca)
	next := &tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: private}
	settings.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if request.SupportsCertificate(next) == nil {
			return next, nil
		}
		return &settings.Certificates[0], nil
	}
	return nil
}

// UseAuthority enables or disables the authority key. While it is disabled, KMS rejects all requests.
func (r *Rig) UseAuthority(ctx context.Context, enabled bool) error {
	client := kms.NewFromConfig(r.AWS(localcloud.Harness))
	if enabled {
		_, err := client.EnableKey(ctx, &kms.EnableKeyInput{KeyId: &r.authority})
		return err
	}
	_, err := client.DisableKey(ctx, &kms.DisableKeyInput{KeyId: &r.authority})
	return err
}

// clientLife is how long the certificates of clients are valid: longer than anyone keeps a local cloud.
const clientLife = 30 * 24 * time.Hour

// ClientTLS returns the configuration of a client with a certificate for a user of etcd, which may be empty.
func (r *Rig) ClientTLS(ctx context.Context, user string) (*tls.Config, error) {
	return ClientTLS(ctx, r.AWS(localcloud.Harness), AuthorityKey, r.options.Group, user)
}

// ClientTLS is [Rig.ClientTLS] for a cluster in any local cloud.
func ClientTLS(ctx context.Context, cloud aws.Config, key, cluster, user string) (*tls.Config, error) {
	private, err := authority.NewPrivateKey()
	if err != nil {
		return nil, err
	}
	ca, leaf, err := issue(ctx, cloud, key, cluster, clientLeaf(user), private)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca)
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{{Certificate: [][]byte{leaf.Raw}, PrivateKey: private}}}, nil
}

func clientLeaf(user string) *authority.Leaf {
	return &authority.Leaf{User: user, Owner: "a client", Life: clientLife}
}

func issue(ctx context.Context, cloud aws.Config, name, cluster string, wanted *authority.Leaf, private crypto.Signer) (ca, leaf *x509.Certificate, err error) {
	key, err := authority.Open(ctx, kms.NewFromConfig(cloud), name)
	if err != nil {
		return nil, nil, err
	}
	if ca, err = key.CA(ctx, cluster, authority.ForClients); err != nil {
		return nil, nil, err
	}
	leaf, err = key.Issue(ctx, ca, private.Public(), wanted)
	return ca, leaf, err
}

// WriteClientFiles writes the certificate of a client that is the user root, its private key, and the CA certificate.
func (r *Rig) WriteClientFiles(ctx context.Context) (ca, cert, key string, err error) {
	ca, cert, key = filepath.Join(r.Dir(), "ca.pem"), filepath.Join(r.Dir(), "root.pem"), filepath.Join(r.Dir(), "root.key")
	return ca, cert, key, r.writeFiles(ctx, clientLeaf("root"), ca, cert, key)
}

func (r *Rig) writeFiles(ctx context.Context, wanted *authority.Leaf, ca, cert, key string) error {
	private, err := authority.PrivateKey(key)
	if err != nil {
		return err
	}
	trusted, leaf, err := issue(ctx, r.AWS(localcloud.Harness), AuthorityKey, r.options.Group, wanted, private)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(ca, authority.PEM(trusted), 0o600), os.WriteFile(cert, authority.PEM(leaf), 0o600))
}
