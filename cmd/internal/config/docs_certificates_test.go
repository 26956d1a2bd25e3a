package config

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config/configtest"
)

// TestDocsCertificates_CommandsCreateValidCertificates runs the commands of "Use your own CA" in
// docs/own-ca.md, and loads the configuration of that section with the certificates.
func TestDocsCertificates_CommandsCreateValidCertificates(t *testing.T) {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("SKIPPED: openssl is not installed, so the commands of docs/own-ca.md are not tested")
	}
	text, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", "own-ca.md"))
	if err != nil {
		t.Fatal(err)
	}
	section := string(text)
	dir := t.TempDir()
	cmd := exec.Command("sh", "-eu", "-c", strings.Join(fenced(section, "sh"), "\n"))
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	files := fenced(section, "yaml")
	if len(files) != 1 {
		t.Fatalf("the page has %d configurations, want 1", len(files))
	}
	c, err := loadConfig(t, []string{"--etcd-dir", configtest.Servers(t, "3.7"), "--hosted-zone=elephant.example.org"}, nil, strings.ReplaceAll(files[0], "/etc/etcd-appliance", dir))
	if err != nil || c.TLS.Clients.Cert == "" || c.TLS.Peers.Cert == "" || !c.TLS.ClientCertAuth {
		t.Fatalf("%+v, %v", c.TLS, err)
	}
	if warnings := c.Warnings(); len(warnings) > 0 {
		t.Errorf("warnings: %q", warnings)
	}
}

// fenced returns the code blocks of a page in a language.
func fenced(page, language string) (blocks []string) {
	for _, rest := range strings.Split(page, "\n```"+language+"\n")[1:] {
		block, _, _ := strings.Cut(rest, "\n```")
		blocks = append(blocks, block)
	}
	return blocks
}
