package authority

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

const day = 24 * time.Hour

func newKeeper(t *testing.T, f *fakeKMS, address string) *Keeper {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "tls")
	file := func(name string) string { return filepath.Join(dir, name) }
	who := Instance{ID: "i-a", Cluster: "releaseetcd", Addresses: []net.IP{net.ParseIP(address)}, Names: []string{"a.example.org"}}
	return &Keeper{
		KMS: f, Key: "alias/etcd", Every: day, Who: func(context.Context) (Instance, error) { return who, nil },
		Peers:  tlsfiles.Files{Cert: file("peer.pem"), Key: file("key"), CA: file("peers-ca.pem")},
		Server: tlsfiles.Files{Cert: file("server.pem"), Key: file("key"), CA: file("ca.pem")},
		Root:   tlsfiles.Files{Cert: file("root.pem"), Key: file("key"), CA: file("ca.pem")},
	}
}

func renew(t *testing.T, k *Keeper) {
	t.Helper()
	if err := k.Renew(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// connect has a client connect to a server on loopback, and returns the error that either of them sees.
func connect(t *testing.T, server, client tlsfiles.Files) error {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(server.Cert, server.Key)
	if err != nil {
		t.Fatal(err)
	}
	trusts, err := tlsfiles.Open(server)
	if err != nil {
		t.Fatal(err)
	}
	shows, err := tlsfiles.Open(client)
	if err != nil {
		t.Fatal(err)
	}
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	served := make(chan error, 1)
	go func() {
		served <- tls.Server(a, &tls.Config{MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: trusts.Client("").RootCAs}).HandshakeContext(t.Context())
	}()
	return errors.Join(tls.Client(b, shows.Client("127.0.0.1")).HandshakeContext(t.Context()), <-served)
}

// Two instances that know nothing but the key can connect to each other, and a client certificate does not open the peer port.
func TestKeeper_InstancesTrustEachOther(t *testing.T) {
	one, two := newKeeper(t, newKMS(), "127.0.0.1"), newKeeper(t, newKMS(), "127.0.0.1")
	if one.Valid() == nil {
		t.Error("valid without files")
	}
	renew(t, one)
	renew(t, two)
	if err := errors.Join(one.Valid(), connect(t, one.Peers, two.Peers), connect(t, one.Server, two.Root)); err != nil {
		t.Error(err)
	}
	intruder := two.Root
	intruder.CA = two.Peers.CA
	if connect(t, one.Peers, intruder) == nil {
		t.Error("the peer port accepts the certificate of a client")
	}
	for _, path := range []string{filepath.Dir(one.Server.Key), one.Server.Key, one.Root.Cert} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s: %v, %v", path, info.Mode(), err)
		}
	}
}

// etcd reads certificate and key one after the other for each connection, so a renewal must not change the key. It reads the CA only when it starts.
func TestKeeper_RenewalKeepsKeyAndAuthority(t *testing.T) {
	f := newKMS()
	k := newKeeper(t, f, "127.0.0.1")
	renew(t, k)
	if got := f.count(); got != 5 {
		t.Errorf("%d signatures for the first certificates, want 5", got)
	}
	kept := []string{k.Server.Key, k.Server.CA, k.Peers.CA}
	renewed := []string{k.Server.Cert, k.Peers.Cert, k.Root.Cert}
	before := map[string]string{}
	for _, path := range append(renewed, kept...) {
		before[path] = read(t, path)
	}
	renew(t, k)
	if got := f.count(); got != 8 {
		t.Errorf("%d signatures after a renewal, want 3 more", got)
	}
	for _, path := range kept {
		if read(t, path) != before[path] {
			t.Errorf("%s has changed", path)
		}
	}
	for _, path := range renewed {
		if read(t, path) == before[path] {
			t.Errorf("%s was not renewed", path)
		}
	}
}

// The others would not trust the new certificates.
func TestKeeper_KeepsCertificatesOfAnotherKey(t *testing.T) {
	f := newKMS()
	k := newKeeper(t, f, "127.0.0.1")
	renew(t, k)
	before := read(t, k.Peers.Cert)
	f.private = anotherKey()
	if err := k.Renew(t.Context()); !errors.Is(err, ErrOther) {
		t.Errorf("%v", err)
	}
	if read(t, k.Peers.Cert) != before || k.Valid() != nil {
		t.Errorf("the certificates have changed, %v", k.Valid())
	}
}

// started is after the date from which the CA certificates are valid. A bubble begins in the year 2000.
func started() { time.Sleep(27 * 365 * day) }

func TestKeeper_RenewsDailyAndSurvivesDaysWithoutKMS(t *testing.T) {
	f := newKMS()
	k := newKeeper(t, f, "127.0.0.1")
	synctest.Test(t, func(t *testing.T) {
		started()
		run := func(d time.Duration) (failures int) {
			ctx, stop := context.WithTimeout(t.Context(), d)
			defer stop()
			k.Run(ctx, func(err error) {
				if err != nil {
					failures++
				}
			})
			return failures
		}
		failures := run(10 * day)
		if renewals := (f.count() - 5) / 3; renewals < 9 || renewals > 14 || failures > 0 {
			t.Errorf("%d renewals in 10 days, and %d failures", renewals, failures)
		}
		f.fail(errors.New("KMS is away"))
		time.Sleep(6*day - time.Hour) // without the attempts of each minute, which take long in a test
		if failures := run(time.Hour); k.Valid() != nil || failures < 50 {
			t.Errorf("after 6 days without KMS: %v, %d failures in an hour", k.Valid(), failures)
		}
		time.Sleep(2 * day)
		time.AfterFunc(time.Hour, func() {
			if err := k.Valid(); err == nil || !strings.Contains(err.Error(), "has expired") {
				t.Errorf("after 8 days without KMS: %v", err)
			}
			f.fail(nil)
		})
		if run(time.Hour + slowest + time.Second); k.Valid() != nil {
			t.Errorf("a minute after KMS came back: %v", k.Valid())
		}
	})
}

// A daemon that restarts often must not ask KMS each time, and an instance with another address needs other certificates at once.
func TestKeeper_RenewsAtStartOnlyIfAddressChanged(t *testing.T) {
	f := newKMS()
	k := newKeeper(t, f, "10.0.0.1")
	synctest.Test(t, func(t *testing.T) {
		started()
		run := func() {
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			k.Run(ctx, func(err error) {
				if err != nil {
					t.Error(err)
				}
			})
		}
		run()
		run()
		if got := f.count(); got != 5 {
			t.Errorf("%d signatures after a restart, want the first 5", got)
		}
		k.Who = func(context.Context) (Instance, error) {
			return Instance{ID: "i-a", Cluster: "releaseetcd", Addresses: []net.IP{net.IPv4(10, 0, 0, 2)}}, nil
		}
		run()
		if got := f.count(); got != 8 {
			t.Errorf("%d signatures with another address, want 8", got)
		}
	})
}

// Each bubble has its own clock, so the second one is the corrected clock of a restarted daemon.
func TestKeeper_ReplacesCertificatesFromAClockThatWasAhead(t *testing.T) {
	k := newKeeper(t, newKMS(), "127.0.0.1")
	synctest.Test(t, func(t *testing.T) {
		started()
		time.Sleep(time.Hour)
		renew(t, k)
	})
	synctest.Test(t, func(t *testing.T) {
		started()
		if err := k.Valid(); err == nil || !strings.Contains(err.Error(), "not valid yet") {
			t.Errorf("a certificate from the future: %v", err)
		}
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		k.Run(ctx, func(error) {})
		if err := errors.Join(k.Valid(), connect(t, k.Peers, k.Peers), connect(t, k.Server, k.Root)); err != nil {
			t.Error(err)
		}
	})
}

func TestKeeper_RenewsSoonAfterTheClockIsCorrected(t *testing.T) {
	for _, wrong := range []time.Duration{time.Hour, 30 * day, -30 * day, -20 * 365 * day, 40 * 365 * day} {
		k := newKeeper(t, newKMS(), "127.0.0.1")
		synctest.Test(t, func(t *testing.T) {
			started()
			corrected := time.Now().Add(10 * time.Minute)
			k.clock = func() time.Time {
				if time.Now().Before(corrected) {
					return time.Now().Add(wrong)
				}
				return time.Now()
			}
			ctx, stop := context.WithDeadline(t.Context(), corrected.Add(clockCheck+time.Second))
			defer stop()
			k.Run(ctx, func(error) {})
			if err := errors.Join(k.Valid(), connect(t, k.Peers, k.Peers), connect(t, k.Server, k.Root)); err != nil {
				t.Errorf("the clock was off by %s: %v", wrong, err)
			}
		})
	}
}

// etcd does not start without them, and the next renewal can be a day away.
func TestKeeper_ReplacesDeletedFilesSoon(t *testing.T) {
	k := newKeeper(t, newKMS(), "127.0.0.1")
	for _, file := range []string{k.Server.Key, k.Server.CA, k.Peers.Cert, k.Root.Cert, filepath.Dir(k.Server.Cert)} {
		synctest.Test(t, func(t *testing.T) {
			started()
			const deleted = time.Minute + time.Second
			time.AfterFunc(deleted, func() {
				if err := os.RemoveAll(file); err != nil {
					t.Error(err)
				}
			})
			ctx, stop := context.WithTimeout(t.Context(), deleted+clockCheck)
			defer stop()
			k.Run(ctx, func(error) {})
			if err := k.Valid(); err != nil {
				t.Fatalf("%s was deleted: %v", file, err)
			}
			if err := errors.Join(connect(t, k.Peers, k.Peers), connect(t, k.Server, k.Root)); err != nil {
				t.Errorf("%s was deleted: %v", file, err)
			}
		})
	}
}

func TestKeeper_LeavesDeletedFilesToOtherKeys(t *testing.T) {
	k := newKeeper(t, newKMS(), "127.0.0.1")
	k.IsReplaced = func() bool { return true }
	synctest.Test(t, func(t *testing.T) {
		started()
		time.AfterFunc(time.Minute, func() {
			if err := os.Remove(k.Peers.CA); err != nil {
				t.Error(err)
			}
		})
		ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
		defer stop()
		k.Run(ctx, func(error) {})
		if ca, err := Read(k.Peers.CA); err == nil {
			t.Errorf("the next daemon would trust only %s", ca.Subject.CommonName)
		}
	})
}

// They are valid again when the clock is corrected, even if KMS is down then.
func TestKeeper_KeepsCertificatesWhileTheClockIsOutsideTheValidityOfTheCA(t *testing.T) {
	k := newKeeper(t, newKMS(), "127.0.0.1")
	renew(t, k)
	before := read(t, k.Peers.Cert)
	for _, k.clock = range []func() time.Time{
		func() time.Time { return time.Unix(0, 0) }, func() time.Time { return validUntil.Add(day) },
	} {
		err := k.Renew(t.Context())
		if err == nil || !strings.Contains(err.Error(), "check the clock") || read(t, k.Peers.Cert) != before {
			t.Errorf("at %s: %v", k.clock(), err)
		}
	}
}

func TestKeeper_AddsAMissingNameAsSoonAsItIsKnown(t *testing.T) {
	f := newKMS()
	k := newKeeper(t, f, "127.0.0.1")
	synctest.Test(t, func(t *testing.T) {
		started()
		whole, known := k.Who, time.Now().Add(10*time.Minute)
		k.Who = func(ctx context.Context) (Instance, error) {
			who, err := whole(ctx)
			if time.Now().Before(known) {
				who.Names, who.Incomplete = nil, errors.New("no name")
			}
			return who, err
		}
		ctx, stop := context.WithDeadline(t.Context(), known.Add(urgent+time.Second))
		defer stop()
		k.Run(ctx, func(err error) {
			if k.Valid() != nil || (err != nil) != time.Now().Before(known) {
				t.Errorf("%s before the name is known: %v, %v", time.Until(known), k.Valid(), err)
			}
		})
		server, err := Read(k.Server.Cert)
		if got := f.count(); err != nil || server.VerifyHostname("a.example.org") != nil || got != 8 {
			t.Errorf("%d signatures, want 8; names %q, %v", got, server.DNSNames, err)
		}
	})
}
