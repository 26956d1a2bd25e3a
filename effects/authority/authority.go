// Package authority is the certificate authority of a cluster. Its private key is in AWS KMS and never leaves it. Every instance that may use the key
// signs for itself, and builds the same CA certificate, so nothing is stored or copied.
//
// A key stands for two authorities with different names: one signs for members, the other for clients and for the ports that clients use. etcd lets in
// every client with a certificate of the right authority without any address (client/pkg/transport/listener_tls.go checkSAN). So with a single authority the
// certificate of any client would open the peer port, which writes to the raft log.
package authority

import (
	"bytes"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// KMS is the part of AWS KMS that signs certificates.
type KMS interface {
	GetPublicKey(ctx context.Context, in *kms.GetPublicKeyInput, opts ...func(*kms.Options)) (*kms.GetPublicKeyOutput, error)
	Sign(ctx context.Context, in *kms.SignInput, opts ...func(*kms.Options)) (*kms.SignOutput, error)
}

// Use is what the certificates of an authority are for. It is the last word of the authority's name.
type Use string

// The two authorities of a cluster.
const (
	ForPeers   Use = "peers"
	ForClients Use = "clients"
)

// Key is a signing key in KMS.
type Key struct {
	kms    KMS
	arn    string
	public *rsa.PublicKey
}

// Open finds a key by its alias, ARN or ID. That needs the permission kms:GetPublicKey.
func Open(ctx context.Context, client KMS, name string) (*Key, error) {
	out, err := client.GetPublicKey(ctx, &kms.GetPublicKeyInput{KeyId: &name})
	if err != nil {
		return nil, fmt.Errorf("read the public key of %s: %w", name, err)
	}
	public, err := x509.ParsePKIXPublicKey(out.PublicKey)
	if err != nil {
		return nil, fmt.Errorf("read the public key of %s: %w", name, err)
	}
	// Only these signatures depend on nothing but key and message. With another kind of key, each instance would build another CA certificate.
	key, ok := public.(*rsa.PublicKey)
	if !ok {
		return nil, fmt.Errorf("%s is a key of the type %s: create one of the type RSA_3072", name, out.KeySpec)
	}
	return &Key{client, aws.ToString(out.KeyId), key}, nil // an alias may lead to another key at the next call
}

// ID returns the ID of the key, by which KMS finds it whatever its aliases are, and in every region of a multi-Region key.
func (k *Key) ID() string { return k.arn[strings.LastIndexByte(k.arn, '/')+1:] }

// ARN returns the key's ARN.
func (k *Key) ARN() string { return k.arn }

// Name returns the name of an authority. It contains the beginning of the key's ID, which is random: a new key is a new authority, and no program
// confuses its certificates with those of the old one.
func (k *Key) Name(cluster string, use Use) string {
	return fmt.Sprintf("etcd-appliance %s %s %s", cluster, k.Trust(), use)
}

// Trust returns what a server trusts that has certificates of this key only.
func (k *Key) Trust() states.Trust {
	return states.Trust(fmt.Sprintf("%.8s", strings.TrimPrefix(k.ID(), "mrk-")))
}

// TrustIn returns the keys of the authorities with these names; see [Key.Name]. It is empty if one of them is no authority of a key.
func TrustIn(names []string) states.Trust {
	keys := make([]string, len(names))
	for i, name := range names {
		words := strings.Fields(name)
		if len(words) != 4 || words[0] != "etcd-appliance" {
			return ""
		}
		keys[i] = words[2]
	}
	return states.Trust(strings.Join(keys, " "))
}

// These never change: the CA certificate must be the same on every instance, whenever it is built. The end is the last one that certificates can hold in
// two digits for the year (RFC 5280, 4.1.2.5).
var (
	validFrom  = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	validUntil = time.Date(2049, 12, 31, 23, 59, 59, 0, time.UTC)
)

// CA returns the certificate of an authority, and signs it with its own key.
func (k *Key) CA(ctx context.Context, cluster string, use Use) (*x509.Certificate, error) {
	template, err := k.template(cluster, use)
	if err != nil {
		return nil, err
	}
	return k.sign(ctx, template, template, k.public)
}

func (k *Key) template(cluster string, use Use) (*x509.Certificate, error) {
	der, err := x509.MarshalPKIXPublicKey(k.public)
	if err != nil {
		return nil, err
	}
	id := sha256.Sum256(der)
	return &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: k.Name(cluster, use)}, SubjectKeyId: id[:20], NotBefore: validFrom, NotAfter: validUntil,
		IsCA: true, BasicConstraintsValid: true, MaxPathLen: 1, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign, // one more authority: see Vouch
	}, nil
}

// Vouch returns a certificate for the authority of a newer key, in the name of a CA of this key. With it, clients that trust only this key accept what the
// newer one has signed.
func (k *Key) Vouch(ctx context.Context, ca, newer *x509.Certificate) (*x509.Certificate, error) {
	template := *newer
	template.SerialNumber, template.AuthorityKeyId = big.NewInt(2), nil // that of the parent
	template.MaxPathLen, template.MaxPathLenZero = 0, true
	return k.sign(ctx, &template, ca, newer.PublicKey)
}

// Signed returns an error unless a certificate is that of an authority of this key for a use. It proves a certificate that came over the network to
// those who may read the public key, but not sign.
func (k *Key) Signed(ca *x509.Certificate, use Use) error {
	switch {
	case !k.public.Equal(ca.PublicKey):
		return fmt.Errorf("%q has another key than %s", ca.Subject.CommonName, k.arn)
	case ca.CheckSignatureFrom(ca) != nil:
		return fmt.Errorf("%q has no valid signature of its own key", ca.Subject.CommonName)
	case !strings.HasPrefix(ca.Subject.CommonName, "etcd-appliance ") || !strings.HasSuffix(ca.Subject.CommonName, " "+string(use)):
		return fmt.Errorf("%q does not sign for %s", ca.Subject.CommonName, use)
	}
	return nil
}

// Proven returns the CA certificate that has signed the certificate of a server, out of those that the server shows behind it. It must be trusted, or one that
// is must vouch for it. The name is that of the server; empty: any.
func Proven(shown []*x509.Certificate, name string, trusts func(*x509.Certificate) error) (*x509.Certificate, error) {
	err := errors.New("the member shows no CA certificate: its cluster has no CA key")
	between := x509.NewCertPool()
	for _, ca := range shown[1:] {
		between.AddCert(ca)
	}
	for _, ca := range shown[1:] {
		if err = trusts(ca); err == nil {
			roots := x509.NewCertPool()
			roots.AddCert(ca)
			chains, err := shown[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, DNSName: name})
			if err != nil {
				return nil, err
			}
			return itself(chains[0][1], shown)
		}
	}
	return nil, err
}

// itself returns the certificate that an authority has signed for itself, given that or one with which another vouches for it.
func itself(ca *x509.Certificate, shown []*x509.Certificate) (*x509.Certificate, error) {
	for _, c := range shown[1:] {
		if key, ok := c.PublicKey.(*rsa.PublicKey); ok && key.Equal(ca.PublicKey) && bytes.Equal(c.RawSubject, ca.RawSubject) && c.CheckSignatureFrom(c) == nil {
			return c, nil
		}
	}
	return nil, fmt.Errorf("the member does not show the CA certificate of %q", ca.Subject.CommonName)
}

// Leaf describes a certificate of an instance, a user or both.
type Leaf struct {
	User      string   // of etcd, the common name; empty: none
	Owner     string   // whose certificate it is, for people
	Addresses []net.IP // with addresses or names it is for servers too, else for clients only
	Names     []string
	Life      time.Duration
}

// earlier is how long before its creation a certificate is valid: the clocks of others may be behind.
const earlier = 10 * time.Minute

// Issue signs a certificate for a public key in the name of a CA of this key.
func (k *Key) Issue(ctx context.Context, ca *x509.Certificate, public crypto.PublicKey, leaf *Leaf) (*x509.Certificate, error) {
	return k.issueAt(ctx, time.Now(), ca, public, leaf)
}

func (k *Key) issueAt(
	ctx context.Context, now time.Time, ca *x509.Certificate, public crypto.PublicKey, leaf *Leaf,
) (*x509.Certificate, error) {
	if err := validAt(now, ca); err != nil { // the clock is wrong by years, and no peer would accept the result
		return nil, fmt.Errorf("the CA certificate %w", err)
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: leaf.User}, NotBefore: now.Add(-earlier), NotAfter: now.Add(leaf.Life), BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}, IPAddresses: leaf.Addresses, DNSNames: leaf.Names,
	}
	if leaf.Owner != "" {
		template.Subject.Organization = []string{leaf.Owner}
	}
	if len(leaf.Addresses)+len(leaf.Names) > 0 {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	return k.sign(ctx, template, ca, public)
}

// validAt returns an error unless a certificate is valid at a time. It names the date, because the
// clock may be the cause.
func validAt(now time.Time, c *x509.Certificate) error {
	day := now.UTC().Format(time.DateOnly) // with the time of day, each attempt would be a new report
	switch {
	case now.Before(c.NotBefore):
		return fmt.Errorf("is not valid yet: check the clock, which shows %s", day)
	case now.After(c.NotAfter):
		return fmt.Errorf("has expired: check the clock, which shows %s", day)
	}
	return nil
}

func (k *Key) sign(ctx context.Context, template, ca *x509.Certificate, public crypto.PublicKey) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, ca, public, signer{k, ctx})
	if err != nil {
		return nil, fmt.Errorf("sign a certificate with %s: %w", k.arn, err)
	}
	return x509.ParseCertificate(der)
}

// signer is a [crypto.MessageSigner], because moto signs digests wrongly, and KMS accepts whole messages of up to 4096 bytes, which certificates
// do not reach.
type signer struct {
	*Key
	ctx context.Context // the interface has none
}

var _ crypto.MessageSigner = signer{}

func (s signer) Public() crypto.PublicKey { return s.public }

func (s signer) SignMessage(_ io.Reader, message []byte, _ crypto.SignerOpts) ([]byte, error) {
	out, err := s.kms.Sign(s.ctx, &kms.SignInput{
		KeyId: &s.arn, Message: message, MessageType: types.MessageTypeRaw, SigningAlgorithm: types.SigningAlgorithmSpecRsassaPkcs1V15Sha256,
	})
	if err != nil {
		return nil, err
	}
	return out.Signature, nil
}

func (s signer) Sign(io.Reader, []byte, crypto.SignerOpts) ([]byte, error) {
	return nil, errors.New("this key signs whole messages only")
}

// PEM returns certificates as text.
func PEM(certificates ...*x509.Certificate) (text []byte) {
	for _, c := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

// SignerOf returns the CA key that has signed a certificate.
func SignerOf(c *x509.Certificate) states.Trust { return TrustIn([]string{c.Issuer.CommonName}) }
