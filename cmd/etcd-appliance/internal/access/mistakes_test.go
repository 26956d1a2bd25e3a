package access

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
)

func TestCheck_RefusesPatternsAndLists(t *testing.T) {
	for prefix, want := range map[string]string{"/app/*": "use --prefix /app/", "/app/,/other/": "repeat --prefix", "/a,b/": ""} {
		a := Application{Certificate: Certificate{User: "app", Dir: t.TempDir()}, Prefixes: []string{prefix}}
		if err := a.Check(); (err == nil) != (want == "") || !strings.Contains(cli.HintOf(err), want) {
			t.Errorf("%s: got %v (%s), want %q", prefix, err, cli.HintOf(err), want)
		}
	}
}

func newCA(t *testing.T) *x509.Certificate {
	public, private, _ := ed25519.GenerateKey(nil)
	name := pkix.Name{CommonName: fmt.Sprintf("etcd-appliance prod %.4x clients", []byte(public))}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{SerialNumber: big.NewInt(1), Subject: name}, &x509.Certificate{}, public, private)
	if err != nil {
		t.Fatal(err)
	}
	ca, _ := x509.ParseCertificate(der)
	return ca
}

func TestAdmit_LosesNoOtherCA(t *testing.T) {
	dir, first, second := t.TempDir(), newCA(t), newCA(t)
	admit := func(user string, ca *x509.Certificate, out io.Writer) error {
		f := Certificate{User: user, Dir: dir, isCareful: true}
		f.signElsewhere = func(crypto.PublicKey) (_, _ *x509.Certificate, _ error) { return ca, ca, nil }
		_, err := f.Create(t.Context(), &config.Config{}, out)
		return err
	}
	has := func(path string, want *x509.Certificate) {
		t.Helper()
		if text, err := os.ReadFile(path); string(text) != string(authority.PEM(want)) {
			t.Errorf("%s has another certificate: %v", path, err)
		}
	}
	for _, user := range []string{"app", "web"} {
		if err := admit(user, first, io.Discard); err != nil {
			t.Fatal(err)
		}
	}
	if err := admit("other", second, io.Discard); !strings.Contains(cli.HintOf(err), "--dir") {
		t.Errorf("got %v, want a refusal", err)
	}
	has(filepath.Join(dir, "ca.pem"), first)
	var out strings.Builder
	err := admit("app", second, &out) // as after rekey
	copies, _ := filepath.Glob(filepath.Join(dir, "ca.pem."+strings.Fields(first.Subject.CommonName)[2]))
	if err != nil || len(copies) != 1 || !strings.Contains(out.String(), copies[0]) {
		t.Fatalf("got %v and the copies %q, want one that is named in:\n%s", err, copies, &out)
	}
	has(copies[0], first)
	has(filepath.Join(dir, "ca.pem"), second)
}
