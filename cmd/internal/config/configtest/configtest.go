// Package configtest creates the files that tests of the daemon's settings need: placeholders for the etcd servers, and certificates.
package configtest

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/pki"
)

// Servers returns a directory with placeholders for the etcd servers of these minors.
func Servers(t *testing.T, minors ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, m := range minors {
		if err := os.Mkdir(filepath.Join(dir, m), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, m, "etcd"), nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Certificates returns a directory with the authorities ca and other-ca, and certificates of ca: both, root, server, client and expired.
func Certificates(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	ca, err := pki.New("authority")
	if err != nil {
		t.Fatal(err)
	}
	other, err := pki.New("another authority")
	if err != nil {
		t.Fatal(err)
	}
	for name, a := range map[string]*pki.CA{"ca": ca, "other-ca": other} {
		if _, err := a.Write(dir, name); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]pki.Certificate{
		"both": {}, "root": {}, "server": {Uses: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}, "client": {Uses: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}},
		"expired": {NotAfter: time.Now().Add(-time.Hour)},
	} {
		c.Name = name
		if _, _, err := ca.Issue(dir, name, c); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
