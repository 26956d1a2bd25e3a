package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

// check waits until the cluster has settled, and then checks what its users experience.
func (l *life) check() {
	l.t.Helper()
	v := l.settled()
	if ids := v.ClusterIDs(); len(ids) != 1 || ids[0] != l.cluster {
		l.t.Fatalf("the clusters %x run, want %x", ids, l.cluster)
	}
	archived := l.beside(l.archiveAgrees)
	l.usersWork(v)
	writes := l.ledger.entries()
	for _, in := range v.InService() {
		l.must(withClient(l.ctx, in.Etcd.URL, l.Options().TLS, func(ctx context.Context, c *clientv3.Client) error {
			return errors.Join(hasWrites(ctx, c, writes), l.hasExampleWrites(ctx, c))
		}))
		l.refusesStrangers(&in)
	}
	l.checkCredentials()
	eventually(l.ctx, l.t, func() error { return l.informerAgrees(writes) })
	eventually(l.ctx, l.t, func() error { return l.rounding.agrees(writes) })
	l.statusAgrees(v)
	archived()
	lost := len(slices.DeleteFunc(slices.Clone(writes), func(w write) bool { return !w.lost }))
	l.t.Logf("each of %d members has %d acknowledged writes; %d more were announced as lost", l.size, len(writes)-lost, lost)
}

// beside starts something that mostly waits. The function that it returns waits for its success.
func (l *life) beside(do func(context.Context) error) (wait func()) {
	ctx, cancel := context.WithCancel(l.ctx)
	var running sync.WaitGroup
	var err error
	running.Go(func() { err = do(ctx) })
	l.t.Cleanup(func() { cancel(); running.Wait() })
	return func() {
		l.t.Helper()
		running.Wait()
		l.must(err)
	}
}

// usersWork waits until each program has written again, or has seen a new value through its watch.
func (l *life) usersWork(v *clusterview.View) {
	l.t.Helper()
	now := time.Now()
	value := now.Format(time.StampMicro)
	etcd := clientOf(l.t, l.Rig, urlsOf(v)...)
	eventually(l.ctx, l.t, func() error { // the watchers only need to see it once it is acknowledged
		_, err := etcd.Put(l.ctx, "/app/config", value)
		return err
	})
	l.must(etcd.Close())
	eventually(l.ctx, l.t, func() (err error) {
		for _, c := range l.programs {
			err = errors.Join(err, c.worksAfter(now, value))
		}
		return err
	})
}

// refusesStrangers checks that a member refuses keys of another user, a certificate without a user, and
// a certificate from a key that the cluster does not trust.
func (l *life) refusesStrangers(in *clusterview.Instance) {
	l.t.Helper()
	for _, user := range []string{"app", ""} {
		settings, err := l.ClientTLS(l.ctx, user)
		l.must(err)
		err = withClient(l.ctx, in.Etcd.URL, settings, func(ctx context.Context, c *clientv3.Client) error {
			_, err := c.Get(ctx, "/registry/", clientv3.WithPrefix(), clientv3.WithCountOnly())
			return err
		})
		if !errors.Is(err, rpctypes.ErrPermissionDenied) {
			l.t.Fatalf("the user %q reads the keys of Kubernetes on %s: %v", user, in.ID, err)
		}
	}
	if l.untrusted != nil {
		l.must(rejects(l.ctx, net.JoinHostPort(in.Address, "2379"), &l.untrusted.Certificates[0]))
	}
}

// rejects returns an error unless a server ends the TLS handshake of a client with a certificate.
func rejects(ctx context.Context, address string, certificate *tls.Certificate) error {
	dialer := tls.Dialer{Config: &tls.Config{
		InsecureSkipVerify:   true, // the server must reject the client, and not the other way round
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return certificate, nil },
	}}
	connection, err := dialer.DialContext(ctx, "tcp", address)
	if err == nil { // with TLS 1.3 the client sees the rejection only in the first response
		_ = connection.SetDeadline(time.Now().Add(30 * time.Second))
		_, err = connection.Read(make([]byte, 1))
		_ = connection.Close()
	}
	if err == nil || !strings.Contains(err.Error(), "remote error: tls") {
		return errors.Join(fmt.Errorf("%s does not reject the certificate", address), err)
	}
	return nil
}

// archiveAgrees returns an error unless the archive gets the cluster's data.
func (l *life) archiveAgrees(ctx context.Context) error {
	if err := l.Archived(ctx); err != nil {
		return err
	}
	return fromLaptop(ctx, l.t, l.Rig, "archive verify", cli.ExitOK, "the running cluster has the same data")
}

// statusAgrees checks status on each instance and from outside.
func (l *life) statusAgrees(v *clusterview.View) {
	l.t.Helper()
	for _, in := range v.InService() {
		eventually(l.ctx, l.t, func() error {
			now := l.Latest()
			leader, _ := now.Leader()
			return surveyIs(l.ctx, l.t, &in, cli.ExitOK, now, &leader)
		})
	}
	eventually(l.ctx, l.t, func() error {
		return fromLaptop(l.ctx, l.t, l.Rig, "status", cli.ExitOK, fmt.Sprintf(`^Healthy\. %d of %[1]d`, l.size))
	})
}

// knowsVerification waits until one daemon has verified the archive, and all show the result.
func (l *life) knowsVerification() {
	for _, in := range l.Latest().InService() {
		eventually(l.ctx, l.t, func() error {
			s, err := statusOf(l.ctx, &in)
			if err == nil && (s.Verification == nil || s.Verification.Damage != "") {
				return fmt.Errorf("%s shows the verification %+v", in.ID, s.Verification)
			}
			return err
		})
	}
}

// stopsInOrder watches a planned change. The function that it returns checks that no server was stopped
// while it led, and that no member left before its address had expired from DNS caches.
func (l *life) stopsInOrder() (check func()) {
	begun := time.Now()
	listed := map[string]time.Time{} // by instance: a time before which DNS did not drop its address
	ctx, stop := context.WithCancel(l.ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		_, _ = l.Wait(ctx, func(v *clusterview.View) error { // until stop
			for _, in := range v.Instances {
				if slices.Contains(v.DNS.A, in.Address) {
					listed[in.ID] = v.Begun
				}
			}
			return errors.New("watching")
		})
	})
	return func() {
		l.t.Helper()
		if !l.t.Failed() {
			l.settled()
		}
		stop()
		watching.Wait()
		for _, d := range l.Decisions() {
			if served := d.At.Sub(listed[d.Instance]); removesItself(d) && d.At.After(begun) && served < lifeTTL+lifePropagation {
				l.t.Errorf("%s left %s after DNS listed it, and caches keep that for %s", d.Instance, served, lifeTTL+lifePropagation)
			}
		}
		handedOver(l.t, l.Rig, begun)
	}
}
