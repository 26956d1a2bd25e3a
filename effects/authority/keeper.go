package authority

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// life is how long the certificates of an instance are valid. They are renewed daily, so KMS can be away for six days before a connection fails.
const life = 7 * 24 * time.Hour

// Keeper keeps the certificates of an instance valid. It writes them to files, since etcd accepts nothing else.
type Keeper struct {
	KMS   KMS
	Key   string                                  // alias, ARN or ID of the key in KMS; if there are several, with spaces between them, the first signs
	Who   func(context.Context) (Instance, error) // what the certificates must contain
	Every time.Duration                           // between two renewals; each certificate is renewed up to a quarter earlier
	// Peers is shown to other members. Server is shown to clients, and Root to etcd by the daemon, which is the user root there. They trust the same CA.
	// All three have the same key, and all files are in one directory.
	Peers, Server, Root tlsfiles.Files
	// Cross reads the trust in an existing cluster; nil if the group joins none.
	Cross func(ctx context.Context, key *Key, cluster string) (CrossTrust, error)
	// IsReplaced reports whether the files are meant for other keys now, so that they were deleted on purpose. It may be nil.
	IsReplaced func() bool

	mu    sync.Mutex       // of the certificates and CA certificates
	clock func() time.Time // nil: time.Now
}

// now returns the time of the wall clock, without a monotonic reading: certificates know no other.
func (k *Keeper) now() time.Time {
	if k.clock != nil {
		return k.clock().Round(0)
	}
	return time.Now().Round(0)
}

// Instance is what the certificates of an instance must contain.
type Instance struct {
	ID, Cluster string
	Addresses   []net.IP // from which members connect, and to which members and clients do
	Names       []string // by which clients may find it
	// Incomplete is why a name is missing. Members connect by address, so the certificates are
	// issued without it, and again as soon as it is known.
	Incomplete error
}

// ErrOther means that the instance trusts another authority than that of the key.
var ErrOther = errors.New("the key is not the CA key that this instance trusts")

// kept is a certificate that the instance must have.
type kept struct {
	tlsfiles.Files
	use   Use
	leaf  Leaf
	shows bool // the CA certificate too
}

// wanted returns the certificates of an instance. Members know each other by address alone. With a name, etcd would accept the certificate from every
// address that the name resolves to. That for clients has no common name: etcd uses it for the requests of its JSON gateway, and must not take them for
// those of a user. It comes with its CA certificate for clients that do not have that yet.
func (k *Keeper) wanted(who *Instance) [3]kept {
	return [3]kept{
		{k.Peers, ForPeers, Leaf{Owner: who.ID, Addresses: who.Addresses, Life: life}, false},
		{k.Server, ForClients, Leaf{Owner: who.ID, Addresses: who.Addresses, Names: who.Names, Life: life}, true},
		{k.Root, ForClients, Leaf{User: "root", Owner: who.ID, Life: life}, false},
	}
}

// Renew signs new certificates and puts them in place of the old ones, for the same private key: so certificate and key match at every moment, and no
// connection fails. It creates what is missing.
func (k *Keeper) Renew(ctx context.Context) error {
	who, err := k.Who(ctx)
	if err != nil {
		return err
	}
	return k.renew(ctx, &who)
}

func (k *Keeper) renew(ctx context.Context, who *Instance) error {
	key, err := Open(ctx, k.KMS, strings.Fields(k.Key)[0])
	if err != nil {
		return err
	}
	for _, file := range []string{k.Server.Key, k.Server.Cert} {
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			return err
		}
	}
	private, err := PrivateKey(k.Server.Key)
	if err != nil {
		return err
	}
	cross, err := k.crossTrust(ctx, key, who.Cluster)
	if err != nil {
		return err
	}
	for _, one := range k.wanted(who) {
		ca, err := k.trusted(ctx, key, who.Cluster, &one, cross[one.use])
		if err != nil {
			return err
		}
		certificate, err := key.issueAt(ctx, k.now(), ca, private.Public(), &one.leaf)
		if err != nil {
			return err
		}
		more, err := k.shown(ctx, ca, who.Cluster, &one, cross[one.use])
		if err != nil {
			return err
		}
		if one.shows {
			more = endWith(more, ca)
		}
		if err := k.replace(&one, ca, append(PEM(certificate), more...)); err != nil {
			return err
		}
	}
	return nil
}

var errReplaced = errors.New("the certificates were replaced by those of another key meanwhile")

// replace puts a renewed certificate in place of the old one, unless that is of another key by now.
func (k *Keeper) replace(one *kept, ca *x509.Certificate, text []byte) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if now, err := Read(one.CA); err != nil || !now.Equal(ca) {
		return errors.Join(errReplaced, err)
	}
	return datadir.WriteFile(one.Cert, text)
}

// trusted returns the CA certificate of the first key. If there is no file with the certificates that are trusted, it writes those of all keys. Members that
// trust different authorities cannot connect to each other, so a file is never replaced here; [Change] does that.
func (k *Keeper) trusted(ctx context.Context, key *Key, cluster string, one *kept, cross Cross) (*x509.Certificate, error) {
	ca, err := Read(one.CA)
	if errors.Is(err, fs.ErrNotExist) {
		if ca, err = key.CA(ctx, cluster, one.use); err != nil {
			return nil, err
		}
		all := []*x509.Certificate{ca}
		err := k.older(ctx, cluster, one.use, func(_ *Key, ca *x509.Certificate) error {
			all = append(all, ca)
			return nil
		})
		if err != nil {
			return nil, err
		}
		return ca, datadir.WriteFile(one.CA, append(PEM(all...), cross.Trusted...))
	}
	if err != nil {
		return nil, err
	}
	if name := key.Name(cluster, one.use); ca.Subject.CommonName != name || !key.public.Equal(ca.PublicKey) {
		return nil, fmt.Errorf("%w: it is %q, and %s has %q", ErrOther, name, one.CA, ca.Subject.CommonName)
	}
	return ca, nil
}

// older calls do for each key but the first, with its CA certificate.
func (k *Keeper) older(ctx context.Context, cluster string, use Use, do func(*Key, *x509.Certificate) error) error {
	for _, name := range strings.Fields(k.Key)[1:] {
		key, err := Open(ctx, k.KMS, name)
		if err != nil {
			return err
		}
		ca, err := key.CA(ctx, cluster, use)
		if err != nil {
			return err
		}
		if err := do(key, ca); err != nil {
			return err
		}
	}
	return nil
}

// shown returns what is shown behind a certificate: the chain to an existing cluster's CA and, for a server,
// for each other key the certificate with which that vouches for the CA, and its own. They never
// change, and the other keys may not exist any more, so a renewal keeps them.
func (k *Keeper) shown(ctx context.Context, ca *x509.Certificate, cluster string, one *kept, cross Cross) ([]byte, error) {
	if text, err := datadir.ReadFile(one.Cert); err == nil {
		if _, more := pem.Decode(text); len(more) > 0 {
			return more, nil
		}
	}
	text := []byte(cross.Chain)
	if !one.shows {
		return text, nil
	}
	err := k.older(ctx, cluster, one.use, func(key *Key, its *x509.Certificate) error {
		voucher, err := key.Vouch(ctx, its, ca)
		if err == nil {
			text = append(text, PEM(voucher, its)...)
		}
		return err
	})
	return text, err
}

// endWith returns a chain that has the self-signed CA certificate at its end, and nowhere else.
// OpenSSL and BoringSSL follow only the first issuer that fits, and stop at a self-signed one
// (crypto/x509/x509_vfy.c). They would miss a cross-signed certificate behind it.
func endWith(chain []byte, ca *x509.Certificate) []byte {
	return append(bytes.ReplaceAll(chain, PEM(ca), nil), PEM(ca)...)
}

// Trust returns the keys whose certificates the instance trusts; empty if there are none.
func (k *Keeper) Trust() states.Trust {
	identity, err := tlsfiles.Open(tlsfiles.Files{CA: k.Peers.CA})
	if err != nil {
		return ""
	}
	return TrustIn(identity.Trusts())
}

// Read returns the first certificate of a file.
func Read(file string) (*x509.Certificate, error) {
	text, err := datadir.ReadFile(file)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("%s holds no certificate", file)
	}
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return certificate, nil
}

// NewPrivateKey creates a private key for a certificate.
func NewPrivateKey() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// ErrNoKey means that the file of a private key is empty, or has other text.
var ErrNoKey = errors.New("holds no private key")

// PrivateKey returns the private key in a file, which it creates if it does not exist.
func PrivateKey(file string) (crypto.Signer, error) {
	text, err := datadir.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		key, err := NewPrivateKey()
		if err != nil {
			return nil, err
		}
		der, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			return nil, err
		}
		return key, datadir.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	}
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("%s %w", file, ErrNoKey)
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	private, ok := key.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("%s holds a private key of another type than this program creates", file)
	}
	return private, nil
}

// Valid returns an error unless all files are there, and all certificates are valid now.
func (k *Keeper) Valid() error {
	_, err := k.certificates()
	return err
}

// certificates returns the certificates in the files if they are valid now.
func (k *Keeper) certificates() (list []*x509.Certificate, err error) {
	for _, files := range []tlsfiles.Files{k.Peers, k.Server, k.Root} {
		if err := files.Ready(true); err != nil {
			return nil, err
		}
		leaf, err := Read(files.Cert)
		if err != nil {
			return nil, err
		}
		ca, err := Read(files.CA)
		if err != nil || leaf.Issuer.CommonName != ca.Subject.CommonName {
			return nil, errors.Join(fmt.Errorf("%s is of another key", files.Cert), err)
		}
		if err := validAt(k.now(), leaf); err != nil {
			return nil, fmt.Errorf("%s %w", files.Cert, err)
		}
		if err := validAt(k.now(), ca); err != nil {
			return nil, fmt.Errorf("%s %w", files.CA, err)
		}
		list = append(list, leaf)
	}
	return list, nil
}

// due returns how long the certificates need no renewal. The last byte of a signature is as good as random, and spreads the renewals of a group over a
// quarter of the interval.
func (k *Keeper) due() time.Duration {
	list, err := k.certificates()
	if err != nil {
		return 0
	}
	wait := k.Every
	for _, c := range list {
		sooner := k.Every / 4 * time.Duration(c.Signature[len(c.Signature)-1]) / 256
		wait = min(wait, c.NotBefore.Add(earlier+k.Every-sooner).Sub(k.now()))
	}
	return max(wait, 0)
}

// fits reports whether the certificates have all addresses and names of the instance: it may have got another public address, or its disk from
// another instance.
func (k *Keeper) fits(who *Instance) bool {
	list, err := k.certificates()
	if err != nil {
		return false
	}
	for i, one := range k.wanted(who) {
		lacksAddress := slices.ContainsFunc(one.leaf.Addresses, func(a net.IP) bool { return !slices.ContainsFunc(list[i].IPAddresses, a.Equal) })
		lacksName := slices.ContainsFunc(one.leaf.Names, func(n string) bool { return !slices.Contains(list[i].DNSNames, n) })
		if lacksAddress || lacksName {
			return false
		}
	}
	return true
}

const (
	attempt = 30 * time.Second // for all requests of one renewal
	slowest = time.Minute      // the longest pause between two attempts
	urgent  = 5 * time.Second  // the same while the certificates are invalid, or lack a name
)

// Run renews the certificates until ctx ends. It calls tell after each attempt.
func (k *Keeper) Run(ctx context.Context, tell func(error)) {
	pause, checked := time.Second, false
	for {
		wait := k.due()
		if !checked || wait == 0 {
			incomplete, err := k.refresh(ctx, wait == 0)
			if ctx.Err() != nil {
				return
			}
			tell(cmp.Or(err, incomplete))
			switch checked = err == nil && incomplete == nil; {
			case checked:
				pause, wait = time.Second, max(k.due(), time.Second)
			case incomplete != nil || k.Valid() != nil:
				wait, pause = min(pause, urgent), min(2*pause, urgent)
			default:
				wait, pause = pause, min(2*pause, slowest)
			}
		}
		if k.sleep(ctx, wait); ctx.Err() != nil {
			return
		}
	}
}

// clockCheck is how often the keeper looks whether the clock was set, or a file was deleted.
const clockCheck = 5 * time.Second

// sleep waits for a duration, or until ctx ends. It returns early if the clock is set or the machine
// is resumed: timers do not notice that, and the certificates may be invalid from then on. It also
// returns if a file is missing, because etcd does not start without it.
func (k *Keeper) sleep(ctx context.Context, wait time.Duration) {
	for ; wait > 0; wait -= clockCheck {
		step := min(wait, clockCheck)
		expected := k.now().Add(step)
		select {
		case <-ctx.Done():
			return
		case <-time.After(step):
		}
		if k.now().Sub(expected).Abs() > time.Second || k.lacksFile() {
			return
		}
	}
}

// certificateFiles returns the files in the order of their replacement: the last one shows which keys are in use.
func (k *Keeper) certificateFiles() []string {
	return []string{k.Server.CA, k.Server.Cert, k.Root.Cert, k.Peers.Cert, k.Peers.CA}
}

// lacksFile reports whether a file is missing that this keeper should write again.
func (k *Keeper) lacksFile() bool {
	files := append(k.certificateFiles(), k.Server.Key)
	isMissing := func(file string) bool {
		_, err := os.Stat(file)
		return errors.Is(err, fs.ErrNotExist)
	}
	return slices.ContainsFunc(files, isMissing) && (k.IsReplaced == nil || !k.IsReplaced())
}

// refresh renews the certificates if that is due, or if they do not fit the instance. It also
// returns [Instance.Incomplete].
func (k *Keeper) refresh(ctx context.Context, due bool) (incomplete, err error) {
	ctx, cancel := context.WithTimeout(ctx, attempt)
	defer cancel()
	who, err := k.Who(ctx)
	if err == nil && (due || !k.fits(&who)) {
		err = k.renew(ctx, &who)
	}
	return who.Incomplete, err
}
