package e2e

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// shared is a cluster that several applications use.
type shared struct {
	*archivedCluster
	view *clusterview.View
}

func startShared(t *testing.T, minor string, args ...string) *shared {
	return startSharedWith(t, rig.Options{EtcdVersion: minor, Args: args})
}

func startSharedWith(t *testing.T, o rig.Options) *shared {
	ctx, cancel := context.WithTimeout(t.Context(), 2*hang)
	t.Cleanup(cancel)
	o.EtcdDir, o.Args = rigtest.Etcd(t), append(o.Args, "--archive-interval=1s", certificatePort)
	r, view := rigtest.Start(ctx, t, o, 3)
	return &shared{&archivedCluster{Rig: r, t: t, ctx: ctx}, view}
}

func iamRole(name string) string { return "arn:aws:iam::" + awsfake.AccountID + ":role/" + name }

// operate runs a command on an instance, without a terminal.
func (s *shared) operate(code int, says string, args ...string) string {
	s.t.Helper()
	return s.expectOf(s.on(&s.view.InService()[0], args...), code, says)
}

// expectOf returns the output of a command, which must have an exit code and match a pattern.
func (s *shared) expectOf(cmd *exec.Cmd, code int, says string) string {
	s.t.Helper()
	begun := time.Now()
	out, _ := cmd.CombinedOutput() // the exit code is checked
	s.t.Logf("%q took %s:\n%s", cmd.Args[1:], time.Since(begun).Round(time.Millisecond), out)
	if got := cmd.ProcessState.ExitCode(); got != code || !regexp.MustCompile("(?s)"+says).Match(out) {
		s.t.Fatalf("exit code = %d, want %d and %q", got, code, says)
	}
	return string(out)
}

// application is a program with an IAM role, and a directory for its certificate.
type application struct {
	*shared
	name, role, dir string
}

func (s *shared) admit(name, role string, flags ...string) *application {
	s.t.Helper()
	s.operate(cli.ExitOK, "", append([]string{"admit", name, "--role", iamRole(role)}, flags...)...)
	a := &application{s, name, role, s.t.TempDir()}
	a.must(a.renew())
	return a
}

func (s *shared) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (a *application) renew() error {
	cmd := exec.CommandContext(a.ctx, rigtest.Daemon(a.t), "cert", "--user", a.name, "--dir", a.dir,
		"--from", a.view.InService()[0].Address, "--authority-key", rig.AuthorityKey, "--environment-file=/none")
	cmd.Env = append(cmd.Environ(), a.Cloud.Env(a.role+"@pod", "")...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s renews: %w: %s", a.name, err, out)
	}
	return nil
}

func (a *application) connect(urls ...string) *clientv3.Client {
	a.t.Helper()
	client, err := clientv3.New(a.config(a.name, urls))
	a.must(err)
	a.t.Cleanup(func() { client.Close() })
	return client
}

func (a *application) config(file string, urls []string) clientv3.Config {
	a.t.Helper()
	stem := filepath.Join(a.dir, file)
	identity, err := tlsfiles.Open(tlsfiles.Files{Cert: stem + ".pem", Key: stem + ".key", CA: filepath.Join(a.dir, "ca.pem")})
	a.must(err)
	return clientv3.Config{Endpoints: urls, TLS: identity.Client(""), Logger: zap.NewNop()}
}

// wantAccess checks what a new connection can do with a key: nothing, "read" or "write".
func (a *application) wantAccess(key, want string) {
	a.t.Helper()
	client, got := a.connect(urlsOf(a.view)...), "nothing"
	_, readErr := client.Get(a.ctx, key)
	_, writeErr := client.Put(a.ctx, key, "x")
	for _, try := range []struct {
		err  error
		what string
	}{{readErr, "read"}, {writeErr, "write"}} {
		if try.err == nil {
			got = try.what
		} else if !errors.Is(try.err, rpctypes.ErrPermissionDenied) {
			a.t.Fatalf("%s uses %s: %v", a.name, key, try.err)
		}
	}
	if got != want {
		a.t.Errorf("%s with the role %s can %s at %s, want %s", a.name, a.role, got, key, want)
	}
}

// openWatch collects the values of a watch on one member.
type openWatch struct {
	mu     sync.Mutex
	values []string
	ended  error
}

// watchAll opens a watch on each member, because each must end its own.
func (a *application) watchAll(prefix string) (watches []*openWatch) {
	a.t.Helper()
	for _, url := range urlsOf(a.view) {
		w := &openWatch{}
		responses := a.connect(url).Watch(a.ctx, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		first := <-responses
		a.must(first.Err())
		go func() {
			for r := range responses {
				w.mu.Lock()
				for _, e := range r.Events {
					w.values = append(w.values, string(e.Kv.Value))
				}
				w.ended = r.Err()
				w.mu.Unlock()
			}
		}()
		watches = append(watches, w)
	}
	return watches
}

// wantValues waits until watches have received exactly these values, and have ended or not.
func (s *shared) wantValues(watches []*openWatch, hasEnded bool, want ...string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	eventually(ctx, s.t, func() (err error) {
		for i, w := range watches {
			w.mu.Lock()
			if !slices.Equal(w.values, want) || (w.ended != nil) != hasEnded {
				err = fmt.Errorf("watch %d has received %q and ended with %w, want %q, ended: %t", i, w.values, w.ended, want, hasEnded)
			}
			w.mu.Unlock()
		}
		return err
	})
}

func (s *shared) putAsRoot(key, value string) {
	s.t.Helper()
	_, err := clientOf(s.t, s.Rig, urlsOf(s.view)...).Put(s.ctx, key, value)
	s.must(err)
}

// keepWriting writes numbers until stop, which returns those that etcd has stored, and the longest wait.
func (a *application) keepWriting(key string) (stop func() ([]string, time.Duration)) {
	client := a.connect(urlsOf(a.view)...)
	ctx, cancel := context.WithCancel(a.ctx)
	var done sync.WaitGroup
	var values []string
	var longest time.Duration
	done.Go(func() {
		for last := time.Now(); ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			// The condition makes a retry harmless, if the reset has taken only the response.
			n := len(values)
			_, err := client.Txn(a.ctx).If(clientv3.Compare(clientv3.Version(key), "=", n)).Then(clientv3.OpPut(key, strconv.Itoa(n))).Commit()
			if err == nil {
				values = append(values, strconv.Itoa(n))
				longest = max(longest, time.Since(last))
				last = time.Now()
			}
		}
	})
	return func() ([]string, time.Duration) {
		cancel()
		done.Wait()
		return values, longest
	}
}

// awaitOtherCluster waits until three members of a new cluster serve.
func (s *shared) awaitOtherCluster() {
	s.t.Helper()
	old := s.view.ClusterIDs()[0]
	view, err := s.Wait(s.ctx, func(v *clusterview.View) error {
		if slices.Contains(v.ClusterIDs(), old) {
			return errors.New("the old cluster still runs")
		}
		return v.Settled(3)
	})
	s.must(err)
	s.view = view
}

func TestDismiss_LocksOutForGood(t *testing.T) {
	t.Parallel()
	s := startShared(t, "3.7")
	shop := s.admit("shop", "shop", "--prefix=/shop/")
	billing := s.admit("billing", "billing", "--prefix=/billing/")
	s.operate(cli.ExitFailure, "Shares +/shop/ overlaps /shop/ of shop", "admit", "dash", "--prefix=/shop/", "--read-only", "--role", iamRole("dash"))
	dash := s.admit("dash", "dash", "--prefix=/shop/", "--read-only", "--yes")
	shop.wantAccess("/billing/key", "nothing")
	billing.wantAccess("/billing/key", "write")
	dash.wantAccess("/shop/key", "read")
	dash.wantAccess("/billing/key", "nothing")
	before := s.pastMoment()

	// The watch omits the lock, whose lease can expire before the connections are closed.
	stolen, dashboard := billing.watchAll("/billing/key"), dash.watchAll("/shop/")
	holder := billing.connect(urlsOf(s.view)...)
	lease, err := holder.Grant(s.ctx, 5)
	s.must(err)
	_, err = holder.Put(s.ctx, "/billing/lock", "held", clientv3.WithLease(lease.ID))
	s.must(err)
	_, err = holder.Put(s.ctx, "/billing/key", "secret")
	s.must(err)
	renewals, err := holder.KeepAlive(s.ctx, lease.ID)
	s.must(err)
	stop := shop.keepWriting("/shop/counter")
	s.operate(cli.ExitFailure, "no application biling.*it has: billing, dash, shop", "dismiss", "biling", "--yes")
	s.operate(cli.ExitOK, "never work again", "dismiss", "billing", "--yes")
	s.putAsRoot("/billing/key", "rotated")
	s.wantValues(stolen, true, "secret")
	values, longest := stop()
	documented(t, "the wait of another application", longest, 2*time.Second)
	s.wantValues(dashboard, false, values...)
	for range renewals { // it ends with the lease
	}
	late := s.admit("late", "late", "--prefix=/late/")

	isUnchanged := func() {
		t.Helper()
		billing.wantAccess("/billing/key", "nothing")
		if billing.renew() == nil {
			t.Error("the dismissed role has got a certificate")
		}
		s.must(errors.Join(shop.renew(), dash.renew(), late.renew()))
		late.wantAccess("/late/key", "write")
		dash.wantAccess("/shop/key", "read")
	}
	s.operate(cli.ExitOK, "late is removed", "restore", "--cluster", "--at", before, "--backup-users", "--dry-run")
	source := fmt.Sprintf(`"source_cluster_id": "0*%x"`, s.view.InService()[0].Etcd.ClusterID)
	s.operate(cli.ExitOK, `Access +stays as it is now.*"changes": true.*`+source, "restore", "--cluster", "--at", before, "--yes", "--json")
	s.awaitOtherCluster()
	eventually(s.ctx, t, func() error { // the time selects the cluster from before the restore
		if out, err := s.on(&s.Latest().InService()[0], "revert", "--prefix=/shop/", "--at", before).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	isUnchanged()

	s.operate(cli.ExitOK, "", "etcdctl", "--yes", "del", "", "--from-key")
	eventually(s.ctx, t, func() error {
		got, err := clientOf(t, s.Rig, urlsOf(s.view)...).Get(s.ctx, "_etcd-appliance/issued/late/", clientv3.WithPrefix())
		if err == nil && len(got.Kvs) == 0 {
			return errors.New("the record of a certificate is still lost")
		}
		return err
	})
	isUnchanged()

	s.operate(cli.ExitOK, "never work again", "dismiss", "dash", "--yes")
	destroy(s.ctx, t, s.Rig, s.view.InService()...)
	s.awaitOtherCluster()
	dash.wantAccess("/shop/key", "nothing")
	next := s.admit("billing", "billing-next", "--prefix=/billing/")
	next.wantAccess("/billing/key", "write")
	billing.wantAccess("/billing/key", "nothing")
	s.must(errors.Join(shop.renew(), late.renew()))
}

func TestAdmit_EndsWhatItNoLongerAllows(t *testing.T) {
	t.Parallel()
	s := startShared(t, "3.5", "--authentication=false")
	s.operate(cli.ExitOK, "authentication is disabled, so every client", "status")
	for _, line := range [][]string{
		{"role", "add", "team"}, {"user", "add", "auditor", "--no-password"}, {"user", "grant-role", "auditor", "team"},
	} {
		s.operate(cli.ExitOK, "", append([]string{"etcdctl", "--yes"}, line...)...)
	}
	team := s.admit("team", "team", "--prefix=/team")
	auditor := &application{s, "auditor", "auditor", t.TempDir()}
	s.operate(cli.ExitOK, "", "allow", iamRole("auditor"), "--user=auditor")
	s.must(auditor.renew())
	foreign := team.watchAll("/other/")
	s.operate(cli.ExitOK, "may read and write /team, and no other keys", "admit", "team", "--role", iamRole("team"), "--enforce", "--yes")
	s.putAsRoot("/other/key", "secret")
	s.wantValues(foreign, true)
	auditor.wantAccess("/team/key", "nothing") // it has the etcd role team

	wide, own := team.watchAll("/team-a/"), team.watchAll("/team/")
	narrow := []string{"admit", "team", "--prefix=/team/", "--read-only", "--role", iamRole("team")}
	s.operate(cli.ExitFailure, "Removes +its earlier grant to read and write /team;", narrow...)
	s.operate(cli.ExitOK, "may read /team/, and no other keys", append(narrow, "--yes")...)
	s.putAsRoot("/team-a/key", "secret")
	s.putAsRoot("/team/key", "own")
	s.wantValues(wide, true)
	s.wantValues(own, false, "own")
	team.wantAccess("/team/key", "read")

	// A daemon that was down must do it when it returns.
	watches := team.watchAll("/team/")
	restarted := s.view.InService()[1].ID
	resume := s.pauseDaemon(restarted)
	s.operate(cli.ExitFailure, "open watches may continue on "+restarted, "dismiss", "team", "--yes")
	resume()
	s.wantValues(watches, true)
	s.operate(cli.ExitOK, "Confirms .*never work again", "dismiss", "team", "--yes")
	s.operate(cli.ExitFailure, "no application taem", "cert", "--user=taem", "--dir", t.TempDir(), "--endpoints", urlsOf(s.view)[0])
}

// pauseDaemon stops a daemon, and resume replaces it with another, which knows only its files.
func (s *shared) pauseDaemon(instance string) (resume func()) {
	s.t.Helper()
	s.must(syscall.Kill(s.DaemonPID(instance), syscall.SIGSTOP))
	return func() {
		_, err := s.KillDaemon(s.ctx, instance)
		s.must(err)
	}
}
