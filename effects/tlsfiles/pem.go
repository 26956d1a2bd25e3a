package tlsfiles

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
)

// Package pem silently skips a block unless its first and last line stand alone.
var (
	lineBreaks  = strings.NewReplacer("\ufeff", "", "\u00a0", " ", "\r\n", "\n", "\r", "\n", "----------BEGIN", "-----\n-----BEGIN")
	indentation = regexp.MustCompile(`(?m)^[ \t]+`)
)

// A reader returns the text of a PEM file.
type reader func(path string) ([]byte, error)

// verbatim reads a file as etcd does.
func verbatim(path string) ([]byte, error) {
	text, err := datadir.ReadFile(path)
	if bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff")) {
		return nil, fmt.Errorf("%s is encoded as UTF-16: save it as ASCII", path)
	}
	return text, err
}

// tolerant reads a file, and undoes what editors and concatenation do to PEM.
func tolerant(path string) ([]byte, error) {
	text, err := verbatim(path)
	return indentation.ReplaceAll([]byte(lineBreaks.Replace(string(text))), nil), err
}

// Pair reads the certificate and its key.
func (f Files) Pair() (tls.Certificate, error) { return f.pair(tolerant) }

// Signer is [Files.Pair] for a bundle of CAs, in which the one that has the key need not come first.
func (f Files) Signer() (tls.Certificate, error) {
	bundle, bundleErr := tolerant(f.Cert)
	key, keyErr := tolerant(f.Key)
	if err := cmp.Or(bundleErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(bundle, key)
	for block, rest := pem.Decode(bundle); block != nil && err != nil; block, rest = pem.Decode(rest) {
		before := bundle[:len(bundle)-len(rest)]
		if rotated, other := tls.X509KeyPair(slices.Concat(rest, []byte("\n"), before), key); other == nil {
			return rotated, nil
		}
	}
	return pair, f.explain(err, key)
}

// explain names the cause if a key has a passphrase. Both of OpenSSL's formats say so in capitals.
func (f Files) explain(err error, key []byte) error {
	if err != nil && bytes.Contains(key, []byte("ENCRYPTED")) {
		return fmt.Errorf("the key is encrypted: remove its passphrase with openssl pkey -in %s -out NEW-FILE", f.Key)
	}
	return err
}

func (f Files) pair(read reader) (tls.Certificate, error) {
	cert, certErr := read(f.Cert)
	key, keyErr := read(f.Key)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	return pair, f.explain(err, key)
}

// Skipped returns an error for the first file with PEM blocks that etcd and etcdctl silently skip.
// They may work without these blocks.
func (f Files) Skipped() error {
	for _, path := range []string{f.Cert, f.Key, f.CA} {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			continue // a pipe can be read only once
		}
		text, _ := verbatim(path) // Open returns the error
		all := max(bytes.Count(text, []byte("-----BEGIN")), bytes.Count(text, []byte("-----END")))
		skipped := all
		for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
			skipped--
		}
		if skipped == 0 {
			continue
		}
		fix := "each must be complete, with BEGIN and END on separate, unindented lines"
		if bytes.Contains(text, []byte("\ufeff")) {
			fix = "save the file without a byte order mark"
		}
		return fmt.Errorf("%s: etcd skips %d of %d PEM blocks: %s", path, skipped, all, fix)
	}
	return nil
}
