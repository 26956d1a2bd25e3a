package cluster

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// operatorConfig returns the settings that a command for operators reads, with this text in the
// environment file.
func operatorConfig(t *testing.T, text string, args ...string) (*Cluster, config.Config, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "environment")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	flags := pflag.NewFlagSet("test", pflag.ContinueOnError)
	AddMembers(flags)
	if err := flags.Parse(append(args, "--environment-file", path)); err != nil {
		t.Fatal(err)
	}
	o := Here(flags)
	c, err := o.MemberConfig()
	return o, c, err
}

// The certificates and the arguments of etcd are in the environment of the daemon's unit, which a
// shell does not have.
func TestMembers_ReadsSettingsOfDaemon(t *testing.T) {
	data := memberData(t, "10.0.0.1")
	o, c, err := operatorConfig(t, `# of the daemon
ETCD_APPLIANCE_ETCD_ARG=--auto-compaction-retention=1 --experimental-initial-corrupt-check=true
ETCD_APPLIANCE_TRUSTED_CA_FILE="/etc/etcd/ca.pem"
ETCD_APPLIANCE_DATA_DIR=`+data+`
ETCD_APPLIANCE_CLIENT_PORT=4001
HOSTED_ZONE=example.org
`)
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"--auto-compaction-retention=1", "--experimental-initial-corrupt-check=true"}; !slices.Equal(c.EtcdArgs, want) {
		t.Errorf("arguments of etcd: %q, want %q", c.EtcdArgs, want)
	}
	if c.HostedZone != "example.org" || c.TLS.Clients.CA != "/etc/etcd/ca.pem" {
		t.Errorf("zone %q and CA %q", c.HostedZone, c.TLS.Clients.CA)
	}
	members, err := o.Members()
	if want := []string{"https://10.0.0.1:4001"}; err != nil || !slices.Equal(members, want) {
		t.Errorf("members %q, %v, want %q", members, err, want)
	}
}

// memberData returns a data directory as the daemon leaves it.
func memberData(t *testing.T, address string) string {
	t.Helper()
	dir := t.TempDir()
	wal := filepath.Join(dir, "etcd", "member", "wal")
	if err := errors.Join(os.MkdirAll(wal, 0o700), os.WriteFile(filepath.Join(wal, "0.wal"), []byte("x"), 0o600),
		os.WriteFile(filepath.Join(dir, "appliance.json"), []byte(`{"format": 1, "name": "i-0a", "address": "`+address+`", "minor": "3.7", "joined": true}`), 0o600)); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestMembers_FallsBackToLocalEtcd(t *testing.T) {
	t.Setenv("ETCDCTL_ENDPOINTS", "")
	os.Unsetenv("ETCDCTL_ENDPOINTS")
	l, port := listenLocally(t)
	defer l.Close()
	for data, want := range map[string]string{t.TempDir(): "http://127.0.0.1:", memberData(t, "10.0.0.1"): "http://10.0.0.1:"} {
		o, _, _ := operatorConfig(t, "", "--data-dir", data, "--client-port", port)
		if got, err := o.Members(); err != nil || !slices.Equal(got, []string{want + port}) {
			t.Errorf("%q, %v", got, err)
		}
	}
}

func TestMembers_RefusesAnEmptyVariableInsteadOfLocalEtcd(t *testing.T) {
	t.Setenv("ETCDCTL_ENDPOINTS", "")
	l, port := listenLocally(t)
	defer l.Close()
	o, _, _ := operatorConfig(t, "", "--data-dir", t.TempDir(), "--client-port", port)
	if got, err := o.Members(); err == nil || !strings.Contains(err.Error(), "ETCDCTL_ENDPOINTS is empty") {
		t.Errorf("%q, %v", got, err)
	}
}

func listenLocally(t *testing.T) (l net.Listener, port string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, port, _ = net.SplitHostPort(l.Addr().String())
	return l, port
}

func TestMembers_FindsMembers(t *testing.T) {
	l, closed := listenLocally(t)
	l.Close()
	here, elsewhere := memberData(t, "10.0.0.1"), t.TempDir()
	for _, tt := range []struct {
		what, data, flag, variable, ca string
		want                           []string // nil: an error that asks for --endpoints
	}{
		{"on an instance", here, "", "", "", []string{"http://10.0.0.1:2379"}},
		{"on an instance with variables of etcdctl", here, "", "10.0.0.2:2379", "/ca.pem", []string{"http://10.0.0.1:2379"}},
		{"on an instance with a flag", here, "http://10.0.0.3:2379", "10.0.0.2:2379", "", []string{"http://10.0.0.3:2379"}},
		{"elsewhere", elsewhere, "", "", "", nil},
		{"elsewhere, with an empty variable", elsewhere, "", " , ", "", nil},
		{"elsewhere, with a certificate alone", elsewhere, "", "", "/ca.pem", nil},
		{"elsewhere, with variables of etcdctl", elsewhere, "", "10.0.0.2:2379, http://10.0.0.3:2379", "", []string{"http://10.0.0.2:2379", "http://10.0.0.3:2379"}},
		{"elsewhere, with a certificate", elsewhere, "", "10.0.0.2:2379", "/ca.pem", []string{"https://10.0.0.2:2379"}},
		{"elsewhere, with a flag", elsewhere, "http://10.0.0.3:2379", "10.0.0.2:2379", "", []string{"http://10.0.0.3:2379"}},
	} {
		t.Setenv("ETCDCTL_ENDPOINTS", tt.variable)
		t.Setenv("ETCDCTL_CACERT", tt.ca)
		args := []string{"--data-dir", tt.data}
		if tt.data == elsewhere {
			args = append(args, "--client-port", closed)
		}
		if tt.flag != "" {
			args = append(args, "--endpoints", tt.flag)
		}
		o, _, err := operatorConfig(t, "", args...)
		if err != nil {
			t.Fatal(err)
		}
		got, err := o.Members()
		if !slices.Equal(got, tt.want) || (err == nil) != (tt.want != nil) || err != nil && !strings.Contains(cli.HintOf(err), "--endpoints") {
			t.Errorf("%s: %q, %v, want %q", tt.what, got, err, tt.want)
		}
	}
}

func TestMembers_PrefersFlagsAndShellToSettingsOfDaemon(t *testing.T) {
	t.Setenv("ETCD_APPLIANCE_CLIENT_PORT", "4002")
	_, c, err := operatorConfig(t, "ETCD_APPLIANCE_CLIENT_PORT=4001\nETCD_APPLIANCE_DATA_DIR=/var/a\n", "--data-dir", "/var/b")
	if err != nil || c.ClientPort != 4002 || c.DataDir != "/var/b" {
		t.Errorf("port %d, data in %s, %v", c.ClientPort, c.DataDir, err)
	}
}

func TestMembers_ExplainsInvalidEnvironmentFile(t *testing.T) {
	for text, want := range map[string]string{
		"# ports\nETCD_APPLIANCE_CLIENT_PORT=http\n": "environment:2:28: ETCD_APPLIANCE_CLIENT_PORT: \"http\" is not a port",
		"ETCD_APPLIANCE_CLIENT_PORT=\xff\n":          "environment:1:1: this is not UTF-8",
	} {
		if _, _, err := operatorConfig(t, text); err == nil || !strings.Contains(err.Error(), want) || cli.HintOf(err) == "" {
			t.Errorf("%q: %v (%s), want %q", text, err, cli.HintOf(err), want)
		}
	}
}

// An operator without the rights of root gives the settings as flags.
func TestMembers_KeepsGivenSettingsIfEnvironmentFileIsUnreadable(t *testing.T) {
	flags := pflag.NewFlagSet("test", pflag.ContinueOnError)
	AddMembers(flags)
	if err := flags.Parse([]string{"--environment-file", t.TempDir(), "--trusted-ca-file", "/ca.pem", "--endpoints", "10.0.0.1:2379"}); err != nil {
		t.Fatal(err)
	}
	o := Here(flags)
	c, err := o.MemberConfig()
	if err == nil || c.TLS.Clients.CA != "/ca.pem" || !slices.Equal(o.Endpoints(), []string{"https://10.0.0.1:2379"}) {
		t.Errorf("CA %q, endpoints %q, %v", c.TLS.Clients.CA, o.Endpoints(), err)
	}
}

// While a cluster moves to TLS, its members without certificates are alive: recover must not count
// them as lost.
func TestClientURL_AsksMembersWithoutCertificatesOverHTTP(t *testing.T) {
	instancetest.AtDesk(t)
	for encryption, scheme := range map[states.Encryption]string{
		states.Unencrypted: "http", states.Certified: "http", states.PeersEncrypted: "https", states.Encrypted: "https", states.AsConfigured: "https",
	} {
		c := instancetest.WithAuthority(t)
		if err := errors.Join(os.MkdirAll(c.DataDir+"/tls", 0o700), os.WriteFile(c.DataDir+"/tls/encryption", []byte(encryption.String()+"\n"), 0o600)); err != nil {
			t.Fatal(err)
		}
		if got := ClientURL(&c, "10.0.0.1"); got != scheme+"://10.0.0.1:2379" {
			t.Errorf("%q: %s", encryption, got)
		}
		if settings, err := MembersTLS(t.Context(), &c); scheme == "http" && (settings != nil || err != nil) {
			t.Errorf("%q: needs a certificate: %v", encryption, err)
		}
	}
}
