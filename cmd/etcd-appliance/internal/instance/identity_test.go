package instance

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// lockedBuffer is a log that is read while it is written.
type lockedBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func openDir(t *testing.T, path string) *datadir.Dir {
	t.Helper()
	dir, err := datadir.New(path)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// polls is an observer that notes how often the peers are to be checked.
type polls struct{ peers time.Duration }

func (*polls) Observe() (facts states.Observation) { return facts }
func (p *polls) Refresh(needs states.Needs)        { p.peers = needs.Peers }

// holdsBack reports whether the decisions of an instance get no facts about its peers.
func holdsBack(r *renewal) bool {
	var p polls
	renewalObserver{&p, r}.Refresh(states.Needs{Peers: time.Second})
	return p.peers == 0
}

// A new instance never continues without certificates, and its log names the cause once.
func TestUseCertificates_NewInstanceWaitsForKey(t *testing.T) {
	instance := instancetest.OnInstance(t)
	c := instancetest.WithAuthority(t)
	var log lockedBuffer
	refused := make(chan struct{}, 100)
	clients := &awsclient.Clients{Called: func(service, _ string, outcome awsclient.Outcome) {
		if service == "KMS" && outcome == awsclient.Failed {
			refused <- struct{}{}
		}
	}}
	r, err := useCertificates(t.Context(), &c, openDir(t, c.DataDir), newKeeper(&c, clients), zerolog.New(&log))
	if err != nil {
		t.Fatal(err)
	}
	defer r.stop()
	for range 2 {
		<-refused
	}
	failures := renewalObserver{&polls{}, r}.Observe().Failures
	if !holdsBack(r) || len(failures) != 1 || failures[0].Code != states.AuthorityFailing {
		t.Errorf("waits: %t, failures %+v", holdsBack(r), failures)
	}
	if text := log.String(); strings.Count(text, "cannot create") != 1 || !strings.Contains(text, "NotFoundException") || !strings.Contains(text, "kms:Sign") {
		t.Errorf("want one line with the cause and the remedy:\n%s", text)
	}
	instancetest.CreateKey(t, "alias/etcd")
	<-r.ready
	if failures := (renewalObserver{&polls{}, r}).Observe().Failures; holdsBack(r) || len(failures) > 0 {
		t.Errorf("with certificates it waits: %t, failures %+v", holdsBack(r), failures)
	}
	server, err := authority.Read(c.TLS.Clients.Cert)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{instance.PrivateIP, instance.PrivateDNSName, "releaseetcd.elephant.example.org"} {
		if err := server.VerifyHostname(name); err != nil {
			t.Error(err)
		}
	}
	peer, err := authority.Read(c.TLS.Peers.Cert)
	if err != nil || len(peer.DNSNames) > 0 || peer.Issuer.CommonName == server.Issuer.CommonName {
		t.Errorf("peers see names %q, signed by %s and %s, %v", peer.DNSNames, peer.Issuer, server.Issuer, err)
	}
	if root, err := authority.Read(c.TLS.AgentCert); err != nil || root.Subject.CommonName != "root" {
		t.Errorf("the daemon is %s, %v", root.Subject, err)
	}
}

// Its etcd must restart, whatever AWS answers.
func TestUseCertificates_MemberDoesNotWaitForKey(t *testing.T) {
	instancetest.OnInstance(t)
	c := instancetest.WithAuthority(t)
	d := openDir(t, c.DataDir)
	if err := d.UseAuthority(); err != nil {
		t.Fatal(err)
	}
	memberIn(t, d)
	r, err := useCertificates(t.Context(), &c, openDir(t, c.DataDir), newKeeper(&c, &awsclient.Clients{}), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	defer r.stop()
	if holdsBack(r) {
		t.Error("it waits")
	}
}

// Clients would reject the member if a renewal dropped the name.
func TestRenewal_KeepsTheNameOfTheClusterWhileRoute53Fails(t *testing.T) {
	instancetest.OnInstance(t)
	instancetest.CreateKey(t, "alias/etcd")
	c := instancetest.WithAuthority(t)
	keeper := newKeeper(&c, &awsclient.Clients{})
	for _, c.HostedZone = range []string{"elephant.example.org", "ZUNKNOWN"} {
		if err := keeper.Renew(t.Context()); err != nil {
			t.Fatal(err)
		}
		server, err := authority.Read(c.TLS.Clients.Cert)
		if err == nil {
			err = server.VerifyHostname("releaseetcd.elephant.example.org")
		}
		if err != nil {
			t.Errorf("with the hosted zone %s: %v", c.HostedZone, err)
		}
	}
}

// memberIn puts the data of a member into a directory, as a start does.
func memberIn(t *testing.T, d *datadir.Dir) {
	t.Helper()
	err := d.RecordStart(states.StartEtcd{Name: "i-1", Address: "10.0.0.1", State: states.ClusterNew, Minor: states.MinorVersion{Major: 3, Minor: 7}})
	wal := filepath.Join(d.EtcdDir(), "member", "wal")
	if err := errors.Join(err, os.MkdirAll(wal, 0o700), os.WriteFile(filepath.Join(wal, "0.wal"), []byte("x"), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// Its others trust another authority, and would lose it.
func TestRun_RejectsAuthorityKeyForMemberWithCertificateFiles(t *testing.T) {
	c := instancetest.WithAuthority(t)
	d := openDir(t, c.DataDir)
	if err := d.UseTLS(true); err != nil {
		t.Fatal(err)
	}
	memberIn(t, d)
	err := Run(t.Context(), c, nil, "dev", zerolog.Nop())
	if !errors.Is(err, datadir.ErrOtherAuthority) || !strings.Contains(cli.HintOf(err), "remove --authority-key") {
		t.Errorf("error %v (%s)", err, cli.HintOf(err))
	}
}

// A new instance reads the tag of its group while it gets its first certificates. With a CA file of
// the earlier key, its member would miss the last step of rekey.
func TestUseKey_LeavesNoCertificateOfEarlierKey(t *testing.T) {
	instancetest.OnInstance(t)
	instancetest.CreateKey(t, "alias/etcd")
	c := instancetest.WithAuthority(t)
	signed, answers := make(chan struct{}), 0
	clients := &awsclient.Clients{Called: func(service, _ string, _ awsclient.Outcome) {
		if service != "KMS" {
			return
		}
		if answers++; answers == 2 { // the public key, then the signature of the first CA certificate
			close(signed)
			time.Sleep(200 * time.Millisecond)
		}
	}}
	dir := openDir(t, c.DataDir)
	r, err := useCertificates(t.Context(), &c, dir, newKeeper(&c, clients), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	<-signed
	if err := (renewedDir{dir, r}).UseKey("alias/etcd alias/old"); err != nil {
		t.Fatal(err)
	}
	r.stop()
	if ca, err := authority.Read(c.TLS.Peers.CA); err == nil {
		t.Errorf("the next daemon would trust only %s", ca.Subject.CommonName)
	}
}

func TestUseCertificates_NoticesKeysOfAnotherDaemon(t *testing.T) {
	instancetest.OnInstance(t)
	instancetest.CreateKey(t, "alias/etcd")
	c := instancetest.WithAuthority(t)
	dir, keeper := openDir(t, c.DataDir), newKeeper(&c, &awsclient.Clients{})
	r, err := useCertificates(t.Context(), &c, dir, keeper, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	r.stop()
	before := keeper.IsReplaced()
	if err := dir.UseKey("alias/new"); err != nil || before || !keeper.IsReplaced() {
		t.Errorf("replaced before: %t, after: %t, %v", before, keeper.IsReplaced(), err)
	}
}
