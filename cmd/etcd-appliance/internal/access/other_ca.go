package access

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
)

// keepOtherCA saves a ca.pem that has another key than the CA. After a key rotation it is to be
// replaced, but it can also be another cluster's, on which other files in the directory depend.
func (f *Certificate) keepOtherCA(ca *x509.Certificate) error {
	path := f.files().CA
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(text) == 0 {
		return nil
	} else if err != nil {
		return err
	}
	if old, err := authority.Read(path); err == nil && bytes.Equal(old.RawSubjectPublicKeyInfo, ca.RawSubjectPublicKeyInfo) {
		return nil
	}
	if _, err := os.Stat(f.files().Cert); err != nil && f.isCareful {
		return cli.WithHint(fmt.Errorf("%s is the certificate of another CA, so no certificate was written", path), "choose another directory with --dir")
	}
	f.formerCA = fmt.Sprintf("%s.%.4x", path, sha256.Sum256(text))
	return replace(f.formerCA, text)
}
