// Package tlsfiles reads certificates from files: to check them before a server starts with them, to present them where the daemon is a client, and to
// report when they expire.
//
// A certificate and its key are read again when their files change, as etcd itself does from 3.2 on at each handshake
// (client/pkg/transport/listener.go baseConfig), so that both use a renewed one without a restart. Trusted certificates are read once, as etcd does: a
// change of them needs a restart of both.
package tlsfiles

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

// Files are PEM files. A client needs no certificate if the server requires none.
type Files struct {
	Cert string // the certificate, followed by the intermediate ones
	Key  string // its private key
	CA   string // the certificates that are trusted
}

// Identity is a certificate with its key, and the certificates that are trusted. It may be used concurrently.
type Identity struct {
	files Files
	roots *x509.CertPool
	ca    []*x509.Certificate

	mu     sync.Mutex
	stamps [2]stamp // of the certificate and its key
	pair   *tls.Certificate
	broken error // why the current files cannot be used
}

// stamp changes with a file.
type stamp struct {
	size     int64
	modified time.Time
}

// Open reads the files. Its errors name the file that is invalid.
func Open(files Files) (*Identity, error) {
	i := &Identity{files: files, roots: x509.NewCertPool()}
	var err error
	if i.ca, err = certificates(files.CA, tolerant); err != nil {
		return nil, err
	}
	for _, c := range i.ca {
		i.roots.AddCert(c)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if files.Cert == "" {
		return i, nil
	}
	if i.refresh(); i.pair == nil {
		return nil, i.broken
	}
	return i, nil
}

// certificates reads all certificates of a file.
func certificates(path string, read reader) (list []*x509.Certificate, err error) {
	text, err := read(path)
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		list = append(list, c)
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("%s holds no certificate in PEM format", path)
	}
	return list, nil
}

// Certificates returns all certificates in a file.
func Certificates(path string) ([]*x509.Certificate, error) { return certificates(path, tolerant) }

// Trusts returns the common names of the certificates that are trusted, in the order of the file.
func (i *Identity) Trusts() (names []string) {
	for _, c := range i.ca {
		names = append(names, c.Subject.CommonName)
	}
	return names
}

// refresh reads the certificate and the key if they have changed. While they do not match, because one of them is not replaced yet, the last pair stays
// in use. It is called with mu held.
func (i *Identity) refresh() {
	var now [2]stamp
	for n, path := range []string{i.files.Cert, i.files.Key} {
		info, err := os.Stat(path)
		if err != nil {
			i.broken = err
			return
		}
		now[n] = stamp{info.Size(), info.ModTime()}
	}
	if now == i.stamps {
		i.broken = nil
		return
	}
	pair, err := i.files.Pair()
	if err != nil {
		i.broken = fmt.Errorf("%s and %s: %w", i.files.Cert, i.files.Key, err)
		return // and read again next time
	}
	i.pair, i.stamps, i.broken = &pair, now, nil
}

// current returns the newest valid pair, and an error if the current files are invalid.
func (i *Identity) current() (*tls.Certificate, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.refresh()
	return i.pair, i.broken
}

// Client returns the configuration of a client. The server must have a certificate for its address or, if a name is given, for that name, signed by the
// CA. The client presents its certificate if the server requests one.
func (i *Identity) Client(name string) *tls.Config {
	c := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: i.roots, ServerName: name} // the minimum that etcd accepts
	if i.files.Cert != "" {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			pair, _ := i.current() // while the files are replaced, the last valid pair is used
			return pair, nil
		}
	}
	return c
}

// Server returns the configuration of a server that presents the certificate of the identity, and requests none from its clients.
func (i *Identity) Server() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		pair, _ := i.current()
		return pair, nil
	}}
}

// Check returns an error unless the certificate of the identity, which must have one, is valid for each of the uses where the same CA is trusted. It
// ignores the period of validity, which is no error of the configuration: [Identity.Expiries] returns it.
func (i *Identity) Check(uses ...x509.ExtKeyUsage) error {
	pair, _ := i.current()
	skipped := i.files.Skipped()
	if err := i.verify(pair, i.roots, uses); err != nil || skipped == nil {
		return err
	}
	// The blocks that etcd reads must be enough.
	read, err := i.files.pair(verbatim)
	trusted, _ := certificates(i.files.CA, verbatim) // without any, the verification fails
	roots := x509.NewCertPool()
	for _, c := range trusted {
		roots.AddCert(c)
	}
	if err != nil || i.verify(&read, roots, uses) != nil {
		return skipped
	}
	return nil
}

func (i *Identity) verify(pair *tls.Certificate, roots *x509.CertPool, uses []x509.ExtKeyUsage) error {
	between := x509.NewCertPool()
	for _, der := range pair.Certificate[1:] {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return fmt.Errorf("%s: %w", i.files.Cert, err)
		}
		between.AddCert(c)
	}
	for _, use := range uses {
		_, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{use}})
		var invalid x509.CertificateInvalidError
		var unknown x509.UnknownAuthorityError
		switch {
		case err == nil, errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
			return fmt.Errorf("%s is not for %s (extended key usage)", i.files.Cert, useNames[use])
		case errors.As(err, &unknown):
			return fmt.Errorf("%s is not signed by a certificate of %s", i.files.Cert, i.files.CA)
		default:
			return fmt.Errorf("%s: %w", i.files.Cert, err)
		}
	}
	return nil
}

var useNames = map[x509.ExtKeyUsage]string{x509.ExtKeyUsageServerAuth: "servers", x509.ExtKeyUsageClientAuth: "clients"}

// Expiry is the end of the validity of one certificate.
type Expiry struct {
	// The file that contains the certificate.
	File string `json:"file"`
	// The certificate's subject.
	Subject string `json:"subject"`
	// When it expires.
	NotAfter time.Time `json:"notAfter"`
}

// Left returns how long the certificate is still valid; it is negative if it has expired.
func (e *Expiry) Left(now time.Time) time.Duration { return e.NotAfter.Sub(now) }

// Expiries returns the expiry of the identity's certificate, which must exist, and of each trusted one. An error means that the files have changed and
// cannot be used; the list then has the last valid certificate.
func (i *Identity) Expiries() ([]Expiry, error) {
	pair, err := i.current()
	list := make([]Expiry, 0, 1+len(i.ca))
	list = append(list, Expiry{i.files.Cert, pair.Leaf.Subject.String(), pair.Leaf.NotAfter})
	for _, c := range i.ca {
		list = append(list, Expiry{i.files.CA, c.Subject.String(), c.NotAfter})
	}
	return list, err
}
