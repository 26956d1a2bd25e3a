package instance

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config/configtest"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/pki"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestCertificates_AreLoggedOnceADayAndAfterChange(t *testing.T) {
	dir := t.TempDir()
	ca, err := pki.New("authority")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ca.Write(dir, "ca"); err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	issue := func(left time.Duration) {
		t.Helper()
		if _, _, err := ca.Issue(dir, "peer", pki.Certificate{Name: "me", NotAfter: now.Add(left)}); err != nil {
			t.Fatal(err)
		}
	}
	const day = 24 * time.Hour
	issue(60*day + time.Hour)
	c := &config.TLS{}
	c.Peers.Cert, c.Peers.Key, c.Peers.CA = dir+"/peer.pem", dir+"/peer.key", dir+"/ca.pem"
	certificates := certificatesOf(c)
	logs := func(after time.Duration, want ...string) {
		t.Helper()
		var out bytes.Buffer
		certificates.check(now.Add(after), zerolog.New(&out))
		var got []string
		for line := range strings.Lines(out.String()) {
			var entry struct {
				Level, Message, File string
				Days                 int `json:"days_left"`
			}
			if err := json.Unmarshal([]byte(line), &entry); err != nil {
				t.Fatal(err)
			}
			if entry.File != c.Peers.CA {
				got = append(got, entry.Level+" "+strings.Fields(entry.Message)[1]+" "+(time.Duration(entry.Days)*day).String())
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("after %s: logged %q, want %q", after, got, want)
		}
	}
	logs(0, "info is 1440h0m0s")
	logs(time.Minute)
	logs(day - time.Minute)
	logs(day, "info is 1416h0m0s")
	logs(31*day, "warn expires 696h0m0s")
	logs(61*day, "error has 0s")
	issue(400 * day)
	logs(61*day+time.Minute, "info is 8112h0m0s")
	if err := os.WriteFile(c.Peers.Key, []byte("half"), 0o600); err != nil {
		t.Fatal(err)
	}
	logs(61*day+2*time.Minute, "error certificates 0s")
	logs(61*day + 3*time.Minute)
}

// The daemon as a client and etcd as a server trust the same CA, which must be listed only once.
func TestCertificates_AreListedBySetting(t *testing.T) {
	dir := configtest.Certificates(t)
	ca := dir + "/ca.pem"
	c := &config.TLS{AgentCert: dir + "/client.pem", AgentKey: dir + "/client.key"}
	c.Clients.Cert, c.Clients.Key, c.Clients.CA = dir+"/server.pem", dir+"/server.key", ca
	c.Peers.Cert, c.Peers.Key, c.Peers.CA = dir+"/both.pem", dir+"/both.key", ca
	certificates := certificatesOf(c)
	list, errs := certificates.Expiries()
	var got []string
	for _, one := range list {
		got = append(got, one.Setting+" "+filepath.Base(one.File)+" "+one.Subject)
	}
	want := []string{
		"cert-file server.pem CN=server", "trusted-ca-file ca.pem CN=authority",
		"peer-cert-file both.pem CN=both", "peer-trusted-ca-file ca.pem CN=authority", "agent-cert-file client.pem CN=client",
	}
	if !slices.Equal(got, want) || len(errs) > 0 {
		t.Errorf("got %q, %v; want %q", got, errs, want)
	}
}

// The other members know a member by a URL with http or https, so it must not start with the other
// scheme.
func TestRun_RejectsChangedPeerTLSOfExistingMember(t *testing.T) {
	dir := configtest.Certificates(t)
	tlsArgs := []string{"--peer-cert-file", dir + "/both.pem", "--peer-key-file", dir + "/both.key", "--peer-trusted-ca-file", dir + "/ca.pem"}
	for name, tt := range map[string]struct {
		was  bool
		args []string
	}{"turned on": {false, tlsArgs}, "turned off": {true, nil}} {
		t.Run(name, func(t *testing.T) {
			data, servers := t.TempDir(), configtest.Servers(t, "3.7")
			d, err := datadir.New(data)
			if err != nil {
				t.Fatal(err)
			}
			if err := d.UseTLS(tt.was); err != nil {
				t.Fatal(err)
			}
			start := states.StartEtcd{Name: "i-1", Address: "10.0.0.1", State: states.ClusterNew, Minor: states.MinorVersion{Major: 3, Minor: 7}}
			if err := d.RecordStart(start); err != nil {
				t.Fatal(err)
			}
			if err := os.MkdirAll(data+"/etcd/member/wal", 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(data+"/etcd/member/wal/0.wal", []byte("x"), 0o600); err != nil {
				t.Fatal(err)
			}
			c, err := instancetest.Load(t, append([]string{"--etcd-dir", servers, "--data-dir", data}, tt.args...)...)
			if err != nil {
				t.Fatal(err)
			}
			err = Run(t.Context(), c, nil, "dev", zerolog.Nop())
			if want := "TLS of the peer traffic cannot be turned on or off for a member that exists: the member in " + data + "/etcd is known"; err == nil ||
				!strings.Contains(err.Error(), want) || !strings.Contains(cli.HintOf(err), "docs/security.md#encrypt-a-running-cluster") {
				t.Errorf("error %v (%s), want %q", err, cli.HintOf(err), want)
			}
		})
	}
}
