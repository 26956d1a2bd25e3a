package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

func TestApplications_DoNotDisturbEachOther(t *testing.T) {
	t.Parallel()
	s := startShared(t, "3.7", "--etcd-arg=--quota-backend-bytes=134217728")
	shop, leaky := s.admit("shop", "shop", "--prefix=/shop/"), s.admit("leaky", "leaky", "--prefix=/leaky/", "--read-prefix=/log/")
	s.locksAreIndependent(shop, leaky)
	s.hidesDaemonsLeases(leaky)

	stop := shop.writeWithoutFault()
	s.grantsMore(leaky)
	s.stopsAtLimit(leaky)
	stop()

	s.namesAndDismissesGrowing(leaky)
}

// shows waits until a command prints something.
func (s *shared) shows(pattern string, args ...string) {
	s.t.Helper()
	eventually(s.ctx, s.t, func() error {
		out, _ := s.on(&s.view.InService()[0], args...).CombinedOutput() // status fails with a report
		if !regexp.MustCompile(pattern).Match(out) {
			return fmt.Errorf("%q does not print %q:\n%s", args, pattern, out)
		}
		s.t.Logf("%s", out)
		return nil
	})
}

// lock calls etcd's Lock service, whose request begins with the name.
func (a *application) lock(client *clientv3.Client) error {
	return client.ActiveConnection().Invoke(a.ctx, "/v3lockpb.Lock/Lock", wrapperspb.Bytes([]byte("/"+a.name+"/lock")), &emptypb.Empty{}, grpc.WaitForReady(true))
}

// locksAreIndependent has a waiter of each application at the same member.
func (s *shared) locksAreIndependent(apps ...*application) {
	var releases []func()
	for _, a := range apps {
		client, result := a.connect(urlsOf(s.view)[0]), make(chan error, 1)
		s.must(a.lock(client))
		held, err := client.Get(s.ctx, "/"+a.name+"/lock", clientv3.WithPrefix())
		s.must(err)
		go func() { result <- a.lock(client) }()
		time.Sleep(time.Second) // until it waits
		releases = append(releases, func() {
			_, err := client.Delete(s.ctx, string(held.Kvs[0].Key))
			s.must(errors.Join(err, <-result))
		})
	}
	releases[1]()
	releases[0]()
}

func (s *shared) hidesDaemonsLeases(a *application) {
	client := a.connect(urlsOf(s.view)...)
	keys, err := clientOf(s.t, s.Rig, urlsOf(s.view)...).Get(s.ctx, "_etcd-appliance/daemons/", clientv3.WithPrefix())
	s.must(err)
	_, unlisted := client.Leases(s.ctx)
	if len(keys.Kvs) != 3 || !errors.Is(unlisted, rpctypes.ErrPermissionDenied) {
		s.t.Errorf("with %d keys of daemons, an application lists the leases: %v", len(keys.Kvs), unlisted)
	}
	for _, kv := range keys.Kvs {
		if _, err := client.Revoke(s.ctx, clientv3.LeaseID(kv.Lease)); !errors.Is(err, rpctypes.ErrPermissionDenied) {
			s.t.Errorf("an application revokes a daemon's lease: %v", err)
		}
	}
}

// writeWithoutFault fails the test if a write fails, or a connection is made twice.
func (a *application) writeWithoutFault() (stop func()) {
	var dials atomic.Int32
	config := a.config(a.name, urlsOf(a.view))
	config.DialOptions = []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		dials.Add(1)
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	})}
	client, err := clientv3.New(config)
	a.must(err)
	ctx, cancel := context.WithCancel(a.ctx)
	var done sync.WaitGroup
	done.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			if _, err := client.Put(a.ctx, "/"+a.name+"/alive", "x"); err != nil {
				a.t.Errorf("%s writes: %v", a.name, err)
			}
		}
	})
	return func() {
		cancel()
		done.Wait()
		if a.must(client.Close()); dials.Load() > 3 {
			a.t.Errorf("%s has connected %d times to three members", a.name, dials.Load())
		}
	}
}

func (s *shared) grantsMore(a *application) {
	s.operate(cli.ExitOK, "may read and write /leaky/, /log/", "admit", "leaky", "--prefix=/leaky/", "--prefix=/log/")
	if files, _ := os.ReadDir("."); strings.Contains(fmt.Sprint(files), "leaky.key") {
		s.t.Error("admit has left a private key in the current directory")
	}
	a.wantAccess("/log/key", "write")
	dir := s.t.TempDir()
	s.operate(cli.ExitOK, "ETCDCTL_USER=web:", "admit", "web", "--prefix=/web/", "--password", "--dir", dir)
	s.operate(cli.ExitOK, `password is unchanged[^=]*\z`, "admit", "web", "--prefix=/web/", "--prefix=/www/", "--password")
	s.operate(cli.ExitFailure, "has no access", "admit", "nameless", "--prefix=/nameless/", "--no-user", "--dir", dir)
}

// leak writes new keys until etcd refuses one.
func (a *application) leak(size int, pause time.Duration) error {
	client, value := a.connect(urlsOf(a.view)...), strings.Repeat("x", size)
	for range 2000 {
		if _, err := client.Put(a.ctx, fmt.Sprint("/leaky/", time.Now().UnixNano()), value); err != nil {
			return err
		}
		time.Sleep(pause)
	}
	return nil
}

func (s *shared) stopsAtLimit(a *application) {
	s.operate(cli.ExitOK, "stopped while it has more than 1 MiB", "admit", "leaky", "--max-size=1MiB")
	if err := a.leak(20<<10, 50*time.Millisecond); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		s.t.Fatalf("the leak ends with %v", err)
	}
	a.wantAccess("/leaky/key", "read")
	s.operate(cli.ExitFailure, `Stops +its writes and its leases now, because it has [\d.]+ MiB`, "admit", "leaky", "--max-size=16KiB")
	s.shows("leaky has exceeded its size limit", "status")
	s.shows(`(?s)leaky .* of 1 MiB +0 .*shop .* [1-9]\d* \(.*leaky has exceeded`, "apps")
	s.operate(cli.ExitOK, "", "etcdctl", "--yes", "del", "--prefix", "/leaky/")
	eventually(s.ctx, s.t, func() error {
		_, err := a.connect(urlsOf(s.view)...).Put(s.ctx, "/leaky/key", "x")
		return err
	})
	a.wantAccess("/shop/key", "nothing")
	s.shows(`(?s)leaky has been denied writes.*has denied reads`, "apps")
	s.operate(cli.ExitOK, "", "admit", "leaky", "--max-size=0")
}

func (s *shared) namesAndDismissesGrowing(a *application) {
	full := make(chan error, 1)
	go func() { full <- a.leak(200<<10, 100*time.Millisecond) }()
	s.shows("can be full within minutes; leaky writes the most", "status")
	if len(full) > 0 {
		s.t.Error("the report has come after the database was full")
	}
	if err := <-full; !errors.Is(err, rpctypes.ErrNoSpace) {
		s.t.Fatalf("the leak ends with %v", err)
	}
	s.shows("leaky has the most data", "status")
	watches := a.watchAll("/leaky/")
	s.operate(cli.ExitOK, "never work again", "dismiss", "leaky", "--yes")
	s.wantValues(watches, true)
}
