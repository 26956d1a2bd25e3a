package config

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config/configtest"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
)

func TestConfigTLS_RejectsIncompleteOrUnusableCertificates(t *testing.T) {
	dir := configtest.Certificates(t)
	for _, tt := range []struct {
		args       string // with file names relative to the directory of certificates
		want, hint string // empty: the arguments are accepted
	}{
		{"", "", ""},
		{"cert-file=both.pem key-file=both.key trusted-ca-file=ca.pem", "", ""},
		{"cert-file=both.pem key-file=both.key trusted-ca-file=ca.pem client-cert-auth", "", ""},
		{"peer-cert-file=both.pem peer-key-file=both.key peer-trusted-ca-file=ca.pem", "", ""},
		{"cert-file=server.pem key-file=server.key trusted-ca-file=ca.pem client-cert-auth=false", "", ""},
		{"cert-file=expired.pem key-file=expired.key trusted-ca-file=ca.pem", "", ""}, // the member can restart; the log shows an error
		{"cert-file=server.pem key-file=server.key trusted-ca-file=ca.pem client-cert-auth agent-cert-file=client.pem agent-key-file=client.key", "", ""},

		{"cert-file=both.pem", "flag --cert-file: TLS for clients needs --key-file and --trusted-ca-file too", "all of them, or none"},
		{"cert-file=both.pem trusted-ca-file=ca.pem", "flag --cert-file, flag --trusted-ca-file: TLS for clients needs --key-file too", "all of them, or none"},
		{"peer-key-file=both.key", "flag --peer-key-file: TLS between members needs --peer-cert-file and --peer-trusted-ca-file too", "or none"},
		{"agent-key-file=client.key", "flag --agent-key-file: a certificate of the daemon's own needs --agent-cert-file too", "or none"},
		{"agent-cert-file=client.pem agent-key-file=client.key", "flag --agent-cert-file: clients are served without TLS", "--trusted-ca-file"},
		{"client-cert-auth", "flag --client-cert-auth: clients are served without TLS", "--cert-file"},
		{"tls-server-name=a.example.org", "flag --tls-server-name: clients are served without TLS", "--cert-file"},
		{"cert-file=none.pem key-file=both.key trusted-ca-file=ca.pem", "flag --cert-file: stat " + dir + "/none.pem: no such file", "docs/own-ca.md"},
		{"cert-file=both.pem key-file=both.key trusted-ca-file=none.pem", "flag --trusted-ca-file: open " + dir + "/none.pem: no such file", "docs/own-ca.md"},
		{"cert-file=both.pem key-file=both.key trusted-ca-file=both.key", "flag --trusted-ca-file: " + dir + "/both.key holds no certificate", "docs/own-ca.md"},
		{"cert-file=both.pem key-file=none.key trusted-ca-file=ca.pem", "flag --key-file: stat " + dir + "/none.key: no such file", "docs/own-ca.md"},
		{"peer-cert-file=both.pem peer-key-file=none.key peer-trusted-ca-file=ca.pem", "flag --peer-key-file: stat " + dir + "/none.key: no such file", "docs/own-ca.md"},
		{"peer-cert-file=both.pem peer-key-file=both.key peer-trusted-ca-file=none.pem", "flag --peer-trusted-ca-file: open " + dir + "/none.pem: no such file", "docs/own-ca.md"},
		{"cert-file=both.pem key-file=server.key trusted-ca-file=ca.pem", "flag --cert-file: " + dir + "/both.pem and " + dir + "/server.key: tls: private key does not match", "docs/"},
		{"cert-file=both.pem key-file=both.key trusted-ca-file=other-ca.pem", "flag --cert-file: " + dir + "/both.pem is not signed by a certificate of " + dir + "/other-ca.pem", "servers"},
		{"cert-file=client.pem key-file=client.key trusted-ca-file=ca.pem", "flag --cert-file: " + dir + "/client.pem is not for servers", "for servers"},
		{"cert-file=server.pem key-file=server.key trusted-ca-file=ca.pem", "flag --cert-file: " + dir + "/server.pem is not for clients", "--agent-cert-file"},
		{"cert-file=both.pem key-file=both.key trusted-ca-file=ca.pem agent-cert-file=server.pem agent-key-file=server.key", "flag --agent-cert-file: " + dir + "/server.pem is not for clients", "for clients"},
		{"cert-file=root.pem key-file=root.key trusted-ca-file=ca.pem client-cert-auth", "flag --cert-file: the server's certificate has the common name root", "--agent-cert-file"},
		{"peer-cert-file=server.pem peer-key-file=server.key peer-trusted-ca-file=ca.pem", "flag --peer-cert-file: " + dir + "/server.pem is not for clients", "for both"},
	} {
		t.Run(tt.args, func(t *testing.T) {
			args := []string{"--etcd-dir", configtest.Servers(t, "3.7")}
			for _, arg := range strings.Fields(tt.args) {
				name, file, is := strings.Cut(arg, "=")
				switch {
				case !is:
					args = append(args, "--"+name)
				case strings.HasSuffix(name, "-file"):
					args = append(args, "--"+name+"="+filepath.Join(dir, file))
				default:
					args = append(args, "--"+arg)
				}
			}
			_, err := loadConfig(t, args, nil, "")
			if tt.want == "" {
				if err != nil {
					t.Error(err)
				}
				return
			}
			wantError(t, err, tt.want, tt.hint)
		})
	}
}

func TestConfigTLS_RejectsServersBefore32(t *testing.T) {
	dir, servers := configtest.Certificates(t), configtest.Servers(t, "3.0", "3.2")
	args := []string{"--etcd-dir", servers, "--peer-cert-file", dir + "/both.pem", "--peer-key-file", dir + "/both.key", "--peer-trusted-ca-file", dir + "/ca.pem"}
	if _, err := loadConfig(t, append(args, "--etcd-version=3.2"), nil, ""); err != nil {
		t.Error(err)
	}
	_, err := loadConfig(t, append(args, "--etcd-version=3.0"), nil, "")
	wantError(t, err, "flag --etcd-version: etcd 3.0 with TLS is not supported", "3.2 or later")
}

func TestConfigTLS_WarnsAboutOpenPortsAndReadableKeys(t *testing.T) {
	dir := configtest.Certificates(t)
	args := []string{"--etcd-dir", configtest.Servers(t, "3.7"), "--hosted-zone=a.example.org",
		"--cert-file=" + dir + "/both.pem", "--key-file=" + dir + "/both.key", "--trusted-ca-file=" + dir + "/ca.pem"}
	warnings := func(args []string) []string {
		c, err := loadConfig(t, args, nil, "")
		if err != nil {
			t.Fatal(err)
		}
		return c.Warnings()
	}
	if got := warnings(args); len(got) > 0 {
		t.Errorf("warnings about a correct configuration: %q", got)
	}
	if got := warnings(append(args, "--client-cert-auth=false")); len(got) != 1 || !strings.Contains(got[0], "--client-cert-auth is false") {
		t.Errorf("%q", got)
	}
	if err := os.Chmod(dir+"/both.key", 0o604); err != nil {
		t.Fatal(err)
	}
	if got := warnings(args); len(got) != 1 || !strings.Contains(got[0], "both.key is a private key, and all users of this machine can access it") {
		t.Errorf("%q", got)
	}
}

func TestConfigTLS_AuthorityKeyReplacesFiles(t *testing.T) {
	base := []string{"--etcd-dir", configtest.Servers(t, "3.7"), "--hosted-zone=a.example.org", "--data-dir=/data"}
	for _, tt := range []struct {
		args []string
		env  map[string]string
		file string
	}{
		{args: []string{"--authority-key=alias/etcd", "--certificate-port=2382"}},
		{env: map[string]string{"ETCD_APPLIANCE_AUTHORITY_KEY": "alias/etcd"}},
		{file: "authority-key: alias/etcd"},
	} {
		c, err := loadConfig(t, append(slices.Clone(base), tt.args...), tt.env, tt.file)
		if err != nil || !c.HasAuthority() || c.TLS.AuthorityKey != "alias/etcd" || len(c.Warnings()) > 0 {
			t.Errorf("%+v: %+v, warnings %q, %v", tt, c.TLS, c.Warnings(), err)
		}
		if c.TLS.Clients.Cert != "/data/tls/server.pem" || c.TLS.Peers.CA == c.TLS.Clients.CA || !c.TLS.ClientCertAuth || c.TLS.Agent().Cert != "/data/tls/root.pem" {
			t.Errorf("files %+v", c.TLS)
		}
	}
	tagged := t.TempDir()
	if err := errors.Join(os.Mkdir(tagged+"/tls", 0o700), os.WriteFile(filepath.Join(tagged, datadir.KeyFile), []byte("alias/tagged\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if c, err := loadConfig(t, append(slices.Clone(base), "--data-dir="+tagged), nil, ""); err != nil || c.TLS.AuthorityKey != "alias/tagged" || !c.HasAuthority() {
		t.Errorf("the key from the tag of the group: %+v, %v", c.TLS, err)
	}
	_, err := loadConfig(t, append(slices.Clone(base), "--authority-key=alias/etcd", "--client-cert-auth"), nil, "cert-file: /a.pem")
	wantError(t, err, "cert-file, flag --client-cert-auth: the certificates come from the key of flag --authority-key", "either the key or the files")
	for _, key := range []string{"arn:aws:kms:eu-central-1:123456789012:key/1a2b3c4d-0000-4000-8000-000000000000", "1a2b3c4d-0000-4000-8000-000000000000", "mrk-1a2b3c4d000040008000000000000000"} {
		if _, err := ParseKey(key); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
	if _, err := ParseKey("etcd"); err == nil {
		t.Error("accepts an alias without its prefix")
	}
	if _, err := parseRenewal("8d"); err == nil {
		t.Error("accepts renewals after the certificates have expired")
	}
}

// The group's tag can name a key for a cluster that a launch template from before describes. The daemon must start with both.
func TestConfigTLS_KeyOfTagInvalidatesNoConfiguration(t *testing.T) {
	dir := t.TempDir()
	before := []string{"--etcd-dir", configtest.Servers(t, "3.0", "3.7"), "--hosted-zone=a.example.org", "--data-dir=" + dir, "--etcd-version=3.0", "--certificate-port=2382"}
	c, err := loadConfig(t, before, nil, "")
	if err != nil || len(c.Warnings()) != 1 || !strings.Contains(c.Warnings()[0], "flag --certificate-port: no key signs certificates yet") {
		t.Errorf("without the tag: warnings %q, %v", c.Warnings(), err)
	}
	if err := errors.Join(os.Mkdir(dir+"/tls", 0o700), os.WriteFile(filepath.Join(dir, datadir.KeyFile), []byte("alias/tagged\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if c, err := loadConfig(t, before, nil, ""); err != nil || !c.HasAuthority() || len(c.Warnings()) > 0 {
		t.Errorf("with the tag: %+v, warnings %q, %v", c.TLS, c.Warnings(), err)
	}
	_, err = loadConfig(t, append(before, "--authority-key=alias/etcd"), nil, "")
	wantError(t, err, "flag --etcd-version: etcd 3.0 with TLS is not supported", "3.2 or later")
}
