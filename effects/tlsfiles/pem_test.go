package tlsfiles_test

import (
	"crypto/x509"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/pki"
)

func (p *place) edit(path string, change func(string) string) {
	text, err := os.ReadFile(path)
	if err := errors.Join(err, os.WriteFile(path, []byte(change(string(text))), 0o600)); err != nil {
		p.Fatal(err)
	}
}

// A client reads these forms. etcd does not, so the daemon must name the cause.
func TestInput_PEMAsEditorsSaveIt(t *testing.T) {
	for name, change := range map[string]func(string) string{
		"byte order mark": func(s string) string { return "\ufeff" + s + "\ufeff" + s },
		"indented":        func(s string) string { return strings.ReplaceAll("\n"+s+s, "\n", "\n  ") },
		"concatenated":    func(s string) string { return strings.TrimSpace(s) + s },
		"CR":              func(s string) string { return strings.ReplaceAll(s+s, "\n", "\r") },
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlace(t, pki.Certificate{})
			for _, path := range []string{p.CA, p.Cert, p.Key} {
				p.edit(path, change)
				i := p.open()
				if len(i.Trusts()) != 2 {
					t.Errorf("trusts %q", i.Trusts())
				}
				for _, err := range []error{p.Ready(true), i.Check(x509.ExtKeyUsageAny)} {
					if err == nil || !strings.Contains(err.Error(), "etcd skips 2 of 2") {
						t.Errorf("%s: %v", path, err)
					}
				}
			}
		})
	}
}

func TestInput_PEMThatCannotBeRead(t *testing.T) {
	for want, change := range map[string]func(string) string{
		"limit of 1024 KiB": func(s string) string { return s + strings.Repeat("\n", 1<<20) },
		"UTF-16":            func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") },
	} {
		for n := range 3 {
			p := newPlace(t, pki.Certificate{})
			p.edit([]string{p.CA, p.Cert, p.Key}[n], change)
			if _, err := tlsfiles.Open(p.Files); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("file %d: %v, want %q", n, err, want)
			}
		}
	}
}

func TestInput_EncryptedKey(t *testing.T) {
	const encrypted = "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n"
	p := newPlace(t, pki.Certificate{})
	p.edit(p.Key, func(string) string { return encrypted })
	_, pairErr := p.Pair()
	_, signerErr := p.Signer()
	for _, err := range []error{pairErr, signerErr} {
		if err == nil || !strings.Contains(err.Error(), "remove its passphrase") {
			t.Errorf("got %v, want the cause", err)
		}
	}
}
