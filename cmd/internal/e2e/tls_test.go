package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/pki"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// secured creates certificates for each instance of a group.
type secured struct {
	ca    *pki.CA
	dir   string  // contains the operator's files
	odd   *pki.CA // the authority of the instances after the first n
	n     int
	mu    sync.Mutex
	known []string // instances, in the order of their launch
}

// authority returns the authority of an instance.
func (s *secured) authority(instance string) *pki.CA {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.known, instance) {
		s.known = append(s.known, instance)
	}
	if s.odd != nil && slices.Index(s.known, instance) >= s.n {
		return s.odd
	}
	return s.ca
}

// prepare creates the certificates of an instance when it is launched, like its user data, and returns the arguments of the daemon.
func (s *secured) prepare(i localcloud.Instance, disk string) ([]string, error) {
	ca := s.authority(i.ID)
	file := func(name string) string { return filepath.Join(disk, name) }
	if _, err := os.Stat(file("peer.pem")); errors.Is(err, os.ErrNotExist) {
		_, err := ca.Write(disk, "ca")
		for _, name := range []string{"server", "peer"} {
			if err == nil {
				_, _, err = ca.Issue(disk, name, certificateOf(i.PrivateIP, name))
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return []string{
		"--cert-file", file("server.pem"), "--key-file", file("server.key"), "--trusted-ca-file", file("ca.pem"),
		"--peer-cert-file", file("peer.pem"), "--peer-key-file", file("peer.key"), "--peer-trusted-ca-file", file("ca.pem"),
	}, nil
}

// certificateOf returns a certificate for the address of an instance. On loopback every connection comes from 127.0.0.1, and a peer port
// rejects certificates that are not valid for the client's address (etcd client/pkg/transport/listener_tls.go checkSAN).
func certificateOf(address, name string) pki.Certificate {
	return pki.Certificate{Name: name + " of " + address, Addresses: []string{address, "127.0.0.1"}, DNSNames: []string{"releaseetcd.elephant.example.org"}}
}

// newSecured returns a secured with a new authority.
func newSecured(t *testing.T) *secured {
	t.Helper()
	ca, err := pki.New("the cluster's authority")
	if err != nil {
		t.Fatal(err)
	}
	return &secured{ca: ca, dir: t.TempDir()}
}

var ownCertificates = rig.Without{TLS: "the certificates are files of the operator, not from a CA key"}

// securedRig returns a cluster of n members with mutual TLS on all ports, and the TLS configuration of an operator.
func securedRig(t *testing.T, s *secured, n int, minor string) (context.Context, *rig.Rig, *tls.Config) {
	t.Helper()
	servers := rigtest.Etcd(t)
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	t.Cleanup(cancel)
	operator := s.client(t)
	r, _ := rigtest.Start(ctx, t, rig.Options{
		EtcdDir: servers, EtcdVersion: minor, Args: []string{"--tag-interval=1s"}, Prepare: s.prepare, TLS: operator,
		Without: ownCertificates,
	}, n)
	return ctx, r, operator
}

// client returns the TLS configuration of an operator with a certificate.
func (s *secured) client(t *testing.T) *tls.Config {
	t.Helper()
	caFile, err := s.ca.Write(s.dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := s.ca.Issue(s.dir, "client", pki.Certificate{Name: "an operator", Uses: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	if err != nil {
		t.Fatal(err)
	}
	identity, err := tlsfiles.Open(tlsfiles.Files{Cert: cert, Key: key, CA: caFile})
	if err != nil {
		t.Fatal(err)
	}
	return identity.Client("")
}

// flags returns the flags with the operator's certificate.
func (s *secured) flags() []string {
	return []string{"--trusted-ca-file", filepath.Join(s.dir, "ca.pem"), "--cert-file", filepath.Join(s.dir, "client.pem"), "--key-file", filepath.Join(s.dir, "client.key")}
}

// A cluster with mutual TLS on both ports forms, publishes its members, replaces an instance and is upgraded. It rejects clients without
// a valid certificate.
func TestTLS_SecuredClusterWorks(t *testing.T) {
	t.Parallel()
	s := newSecured(t)
	ctx, r, operator := securedRig(t, s, 3, "3.6")
	member := r.Latest().InService()[0]
	t.Run("clients without a certificate are rejected", func(t *testing.T) { refusedWithoutCertificate(ctx, t, s, member.Address) })
	t.Run("clients find https by the SRV records", func(t *testing.T) { foundBySRV(ctx, t, r) })
	t.Run("a renewed certificate is used immediately", func(t *testing.T) { rotate(ctx, t, r, s, operator, member) })
	t.Run("the status shows when certificates expire", func(t *testing.T) {
		now, err := statusOf(ctx, &member)
		if err != nil {
			t.Fatal(err)
		}
		var settings []string
		for _, c := range now.Certificates {
			settings = append(settings, c.Setting)
			if c.Left(time.Now()) < time.Hour {
				t.Errorf("certificate expires too early: %+v", c)
			}
		}
		if want := []string{"cert-file", "trusted-ca-file", "peer-cert-file", "peer-trusted-ca-file"}; !slices.Equal(settings, want) {
			t.Errorf("the status lists the certificates %q, want %q", settings, want)
		}
	})
	t.Run("a replacement joins", func(t *testing.T) {
		if err := r.Terminate(ctx, member.ID); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Wait(ctx, func(v *clusterview.View) error {
			if now, ok := v.Instance(member.ID); ok && now.Lifecycle != "" {
				return errors.New("the terminated instance is still in its group")
			}
			return v.Settled(3)
		}); err != nil {
			t.Fatal(err)
		}
	})
	t.Run("commands for operators accept certificates", func(t *testing.T) {
		endpoint := "https://" + r.Latest().InService()[0].Address + ":2379"
		out, err := exec.Command(rigtest.Daemon(t), append([]string{"unlock", "--endpoints", endpoint}, s.flags()...)...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), "No member holds the upgrade lock") {
			t.Errorf("unlock: %v\n%s", err, out)
		}
		out, _ = exec.Command(rigtest.Daemon(t), append([]string{"preflight", "--to", "3.7", "--endpoints", endpoint}, s.flags()...)...).CombinedOutput()
		if !strings.Contains(string(out), "every member is a healthy voter") {
			t.Errorf("preflight:\n%s", out)
		}
		if out, err = rollCommand(ctx, t, r, append([]string{"--to", "3.7"}, s.flags()...)...).CombinedOutput(); err != nil {
			t.Errorf("roll: %v\n%s", err, out)
		}
		if _, err := r.Wait(ctx, func(v *clusterview.View) error { return errors.Join(v.Settled(3), v.Run("3.7")) }); err != nil {
			t.Fatal(err)
		}
	})
	if err := r.OneCluster(); err != nil {
		t.Error(err)
	}
	logsAreRight(t, r)
}

// refusedWithoutCertificate connects to both ports without a certificate, and with one of another authority.
func refusedWithoutCertificate(ctx context.Context, t *testing.T, s *secured, address string) {
	stranger, err := pki.New("another authority")
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := stranger.Issue(t.TempDir(), "stranger", pki.Certificate{Name: "a stranger"})
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	for name, config := range map[string]*tls.Config{
		"none":     {RootCAs: s.ca.Pool()},
		"stranger": {RootCAs: s.ca.Pool(), GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }},
	} {
		for _, port := range []string{"2379", "2380", "2383"} {
			conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", net.JoinHostPort(address, port))
			if err == nil { // with TLS 1.3 the client sees the rejection only in the first response
				_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
				_, err = conn.Read(make([]byte, 1))
				conn.Close()
			}
			if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("certificate %s, port %s: the server accepts the connection, %v", name, port, err)
			}
		}
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + address + ":2379"}, TLS: &tls.Config{RootCAs: s.ca.Pool()}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, err := client.Get(short, "x"); err == nil {
		t.Error("a client without a certificate can read")
	}
}

// foundBySRV looks up the same SRV records as etcd's clients (client/pkg/srv/srv.go GetClient), with a plain resolver.
func foundBySRV(ctx context.Context, t *testing.T, r *rig.Rig) {
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, r.Cloud.DNS())
	}}
	for service, want := range map[string]int{"etcd-client-ssl": 3, "etcd-server-ssl": 3, "etcd": 3, "etcd-client": 0, "etcd-server": 0} {
		_, found, err := resolver.LookupSRV(ctx, service, "tcp", r.Name())
		var none *net.DNSError
		if err != nil && !(errors.As(err, &none) && none.IsNotFound) {
			t.Fatal(err)
		}
		if len(found) != want {
			t.Errorf("_%s._tcp.%s has %d targets, want %d", service, r.Name(), len(found), want)
		}
	}
}

// rotate replaces the certificate of an instance, and checks that etcd uses it without a restart.
func rotate(ctx context.Context, t *testing.T, r *rig.Rig, s *secured, operator *tls.Config, member clusterview.Instance) {
	serial := func() string {
		conn, err := (&tls.Dialer{Config: operator}).DialContext(ctx, "tcp", net.JoinHostPort(member.Address, "2379"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	old, pid := serial(), r.EtcdPID(member.ID)
	if _, _, err := s.ca.Issue(filepath.Join(r.Dir(), member.ID), "server", certificateOf(member.Address, "renewed server")); err != nil {
		t.Fatal(err)
	}
	if renewed := serial(); renewed == old {
		t.Errorf("etcd still uses the old certificate %s", old)
	}
	if now := r.EtcdPID(member.ID); now != pid || now == 0 {
		t.Errorf("etcd restarted: process %d, before %d", now, pid)
	}
	if _, err := r.WaitHealthy(ctx, 3); err != nil {
		t.Error(err)
	}
}

// logsAreRight checks that the logs show when certificates expire, and contain no private key.
func logsAreRight(t *testing.T, r *rig.Rig) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(r.Dir(), "*.log"))
	if err != nil || len(logs) < 3 {
		t.Fatalf("%d logs, %v", len(logs), err)
	}
	for _, log := range logs {
		text, err := os.ReadFile(log)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(text), "PRIVATE KEY") {
			t.Errorf("%s contains a private key", log)
		}
		if !strings.Contains(string(text), "certificate is valid") {
			t.Errorf("%s does not show when the certificates expire", log)
		}
	}
}

// To enable TLS for the clients of a running cluster, it is enough to restart the members one after the other, because a member publishes
// its client URL when it starts.
func TestTLS_IsEnabledForClientsByRollingRestart(t *testing.T) {
	t.Parallel()
	servers := rigtest.Etcd(t)
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	s := newSecured(t)
	operator := s.client(t)
	var secure atomic.Bool
	r := rigtest.Open(ctx, t, rig.Options{
		EtcdDir: servers, EtcdVersion: "3.7", Without: ownCertificates,
		Prepare: func(i localcloud.Instance, disk string) ([]string, error) {
			args, err := s.prepare(i, disk)
			if !secure.Load() {
				return nil, err
			}
			return args[:slices.Index(args, "--peer-cert-file")], err
		},
	})
	if err := r.Launch(ctx, 3); err != nil {
		t.Fatal(err)
	}
	before, err := r.WaitDNS(ctx, 3)
	if err != nil {
		t.Fatal(err)
	}
	secure.Store(true)
	after := clusterview.New(clusterview.Target{
		Groups: []clusterview.Group{{Name: r.Options().Group, AutoScaling: autoscaling.NewFromConfig(r.AWS("observer")), EC2: ec2.NewFromConfig(r.AWS("observer"))}},
		DNS:    r.Cloud.DNS(), Cluster: r.Options().Group, Zone: r.Options().Zone, TLS: operator,
	})
	defer after.Close()
	for _, i := range before.InService() {
		if err := syscall.Kill(r.DaemonPID(i.ID), syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		eventually(ctx, t, func() error {
			now, ok := after.Look(ctx).Instance(i.ID)
			if !ok || !now.Etcd.Serves {
				return fmt.Errorf("%s does not serve TLS: %+v", i.ID, now.Etcd)
			}
			return nil
		})
	}
	eventually(ctx, t, func() error { return after.Look(ctx).Settled(3) })
	if now := after.Look(ctx); !slices.Equal(now.ClusterIDs(), before.ClusterIDs()) {
		t.Errorf("the cluster ID changed from %x to %x", before.ClusterIDs(), now.ClusterIDs())
	}
}

// An instance with certificates of another authority cannot join. Its log shows the reason, and the cluster stays healthy.
func TestTLS_RejectsInstanceOfAnotherAuthority(t *testing.T) {
	t.Parallel()
	s := newSecured(t)
	var err error
	if s.odd, err = pki.New("another authority"); err != nil {
		t.Fatal(err)
	}
	s.n = 1
	ctx, r, _ := securedRig(t, s, 1, "3.5")
	first := r.Latest().InService()[0].ID
	if err := r.Scale(ctx, 2); err != nil {
		t.Fatal(err)
	}
	v, err := r.Wait(ctx, func(v *clusterview.View) error {
		second := launching(v)
		if len(second) == 0 {
			return errors.New("the second instance is not launched yet")
		}
		log, err := os.ReadFile(r.LogFile(second[0].ID))
		if err != nil {
			return err
		}
		if !strings.Contains(string(log), "no TLS connection: ") || !strings.Contains(string(log), "certificate signed by unknown authority") {
			return fmt.Errorf("the log does not show the TLS error:\n%s", log)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range v.InService() {
		if i.ID == first && (!i.Etcd.Serves || len(i.Etcd.Members) != 1) {
			t.Errorf("the cluster is not healthy: %+v", i.Etcd)
		}
	}
	if err := r.OneCluster(); err != nil {
		t.Error(err)
	}
}

// A program that renews certificates writes one file after the other. If the daemon starts in between, it must not exit, and its member
// must serve as soon as certificate and key match.
func TestTLS_MemberSurvivesHalfRenewedCertificate(t *testing.T) {
	t.Parallel()
	s := newSecured(t)
	ctx, r, _ := securedRig(t, s, 1, "3.7")
	member := r.Latest().InService()[0]
	disk := filepath.Join(r.Dir(), member.ID)
	pid := r.EtcdPID(member.ID)
	says := func(what string) {
		t.Helper()
		eventually(ctx, t, func() error {
			log, err := os.ReadFile(r.LogFile(member.ID))
			if err == nil && !strings.Contains(string(log), what) {
				err = fmt.Errorf("the log lacks %q:\n%s", what, log)
			}
			return err
		})
	}
	renew := func() {
		t.Helper()
		if _, _, err := s.ca.Issue(disk, "server", certificateOf(member.Address, "renewed server")); err != nil {
			t.Fatal(err)
		}
		if _, err := r.WaitHealthy(ctx, 1); err != nil {
			t.Fatal(err)
		}
	}
	half := func() {
		t.Helper()
		key, err := os.ReadFile(filepath.Join(disk, "peer.key"))
		if err == nil {
			err = os.WriteFile(filepath.Join(disk, "server.key"), key, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	half()
	if _, err := r.KillDaemon(ctx, member.ID); err != nil {
		t.Fatal(err)
	}
	says("files_missing")
	says("adopted running etcd process")
	renew()
	if now := r.EtcdPID(member.ID); now != pid {
		t.Errorf("etcd restarted: process %d before, now %d", pid, now)
	}

	half()
	if err := syscall.Kill(r.DaemonPID(member.ID), syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	says("waiting for its certificates: ")
	renew()
}
