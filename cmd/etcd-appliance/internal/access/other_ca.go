package access

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
)

// keepOtherCA saves a ca.pem of another CA. After a key rotation it is to be replaced, but it can
// also be another cluster's, on which other files in the directory depend.
func (f *Certificate) keepOtherCA(files *clientFiles, ca *x509.Certificate) error {
	path := f.files().CA
	text, err := files.ca.read()
	old := parseCA(text)
	if err != nil || len(text) == 0 || isSameCA(old, ca) {
		return err
	}
	switch {
	case f.otherSource != "":
		return cli.WithHint(fmt.Errorf("%s comes from another cluster, %s, so it was not replaced", f.files().Cert, f.otherSource),
			"choose another directory with --dir; to move the application to this cluster, first delete "+cli.Quote(path))
	case f.isCareful && !files.existed[files.cert]:
		return cli.WithHint(fmt.Errorf("%s is the certificate of another CA, so no certificate was written", path), "choose another directory with --dir")
	}
	keyID := string(authority.TrustIn([]string{old.Subject.CommonName})) // empty for a CA that is not in KMS
	f.formerCA = path + "." + cmp.Or(keyID, fmt.Sprintf("%.4x", sha256.Sum256(text)))
	kept, err := findTarget(f.formerCA)
	if err != nil {
		return err
	}
	defer kept.close()
	return kept.replace(text)
}

// parseCA returns the first certificate of a file, or an empty certificate.
func parseCA(text []byte) *x509.Certificate {
	if block, _ := pem.Decode(text); block != nil {
		if ca, err := x509.ParseCertificate(block.Bytes); err == nil {
			return ca
		}
	}
	return &x509.Certificate{}
}

// isSameCA also compares the names, because two clusters can have the same key.
func isSameCA(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo) && bytes.Equal(a.RawSubject, b.RawSubject)
}
