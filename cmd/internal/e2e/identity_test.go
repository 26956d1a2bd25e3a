package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// Instances that are told nothing of TLS but the name of a key form a cluster, also with authentication on.
func TestAuthority_ClusterFormsFromKeyAlone(t *testing.T) {
	t.Parallel()
	testAuthority(t, "3.6")
}

func TestAuthority_OtherVersions(t *testing.T) {
	t.Parallel()
	for _, minor := range []string{"3.5", "3.7"} {
		t.Run(minor, func(t *testing.T) { testAuthority(t, minor) })
	}
}

func testAuthority(t *testing.T, minor string) {
	servers := rigtest.Etcd(t)
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{
		EtcdDir: servers, EtcdVersion: minor,
		Args: []string{"--tag-interval=1s", "--renew-certificates=2s", "--certificate-port=2382"},
	}, 3)
	leader, ok := view.Leader()
	if !ok {
		t.Fatal("no leader")
	}
	file := filepath.Join(r.Dir(), leader.ID, "data", "tls", "server.pem")
	first, err := authority.Read(file)
	if err != nil {
		t.Fatal(err)
	}
	if data, err := filepath.Glob(filepath.Join(r.Dir(), "*", "data", "tls", "ca.pem")); err != nil || len(data) != 3 {
		t.Errorf("%d instances have a CA certificate, %v", len(data), err)
	}
	stop := keepConnecting(t, leader.Etcd.URL, r.Options().TLS)
	replaceOther(ctx, t, r, leader.ID)

	turnAuthenticationOn(ctx, t, leader.Etcd.URL, r.Options().TLS)
	replaceOther(ctx, t, r, leader.ID)
	onlyOwnKeys(ctx, t, r, leader.Etcd.URL)
	if err := rejects(ctx, net.JoinHostPort(leader.Address, "2380"), &r.Options().TLS.Certificates[0]); err != nil {
		t.Errorf("the certificate of a client, even of root, must not open the peer port: %v", err)
	}
	certificateByRole(ctx, t, r, &leader)
	operatorCommands(ctx, t, r, leader.Etcd.URL)

	if connections := stop(); connections < 10 {
		t.Errorf("only %d connections were made", connections)
	}
	if last, err := authority.Read(file); err != nil || last.SerialNumber.Cmp(first.SerialNumber) == 0 {
		t.Errorf("the certificate was not renewed: %v", err)
	}
	if err := r.OneCluster(); err != nil {
		t.Error(err)
	}
	logsAreRight(t, r)
}

// keepConnecting makes one new connection after the other to a member, and reads over each. Every one must work, whatever is renewed meanwhile.
func keepConnecting(t *testing.T, url string, settings *tls.Config) (stop func() int) {
	ctx, cancel := context.WithCancel(t.Context())
	var done sync.WaitGroup
	made := 0
	done.Go(func() {
		for ctx.Err() == nil {
			err := withClient(ctx, url, settings, func(ctx context.Context, c *clientv3.Client) error {
				_, err := c.Get(ctx, "x")
				return err
			})
			if err != nil && ctx.Err() == nil {
				t.Errorf("connection %d: %v", made, err)
			}
			made++
			time.Sleep(50 * time.Millisecond) // handshakes without a pause would take a whole core
		}
	})
	return func() int {
		cancel()
		done.Wait()
		return made
	}
}

// withClient runs f with a new connection to one member.
func withClient(ctx context.Context, url string, settings *tls.Config, f func(context.Context, *clientv3.Client) error) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{url}, TLS: settings, Logger: zap.NewNop()})
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return f(ctx, client)
}

// replaceOther terminates another instance than the one with this ID, and waits until a new one is a voter in its place.
func replaceOther(ctx context.Context, t *testing.T, r *rig.Rig, id string) {
	t.Helper()
	others := othersThan(r.Latest(), id)
	if err := r.Terminate(ctx, others[0].ID); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Wait(ctx, func(v *clusterview.View) error {
		if now, ok := v.Instance(others[0].ID); ok && now.Lifecycle != "" {
			return errors.New("the terminated instance is still in its group")
		}
		return v.Settled(v.Desired)
	}); err != nil {
		t.Fatal(err)
	}
}

// turnAuthenticationOn does what an operator does. The users app and batch may use the keys below /app/, and batch has a password.
func turnAuthenticationOn(ctx context.Context, t *testing.T, url string, settings *tls.Config) {
	t.Helper()
	err := withClient(ctx, url, settings, func(ctx context.Context, c *clientv3.Client) error {
		for _, name := range []string{"root", "app"} {
			if _, err := c.UserAddWithOptions(ctx, name, "", &clientv3.UserAddOptions{NoPassword: true}); err != nil {
				return err
			}
			if _, err := c.RoleAdd(ctx, name); err != nil {
				return err
			}
			if _, err := c.UserGrantRole(ctx, name, name); err != nil {
				return err
			}
		}
		if _, err := c.UserAdd(ctx, "batch", "secret"); err != nil {
			return err
		}
		if _, err := c.UserGrantRole(ctx, "batch", "app"); err != nil {
			return err
		}
		_, err := c.RoleGrantPermission(ctx, "app", "/app/", clientv3.GetPrefixRangeEnd("/app/"), clientv3.PermissionType(clientv3.PermReadWrite))
		if err == nil {
			_, err = c.AuthEnable(ctx)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// onlyOwnKeys checks that a client is the user that its certificate names, or that of its password if the certificate names none.
func onlyOwnKeys(ctx context.Context, t *testing.T, r *rig.Rig, url string) {
	t.Helper()
	for _, client := range []clientv3.Config{{}, {Username: "batch", Password: "secret"}} {
		user := "app"
		if client.Username != "" {
			user = ""
		}
		var err error
		if client.TLS, err = r.ClientTLS(ctx, user); err != nil {
			t.Fatal(err)
		}
		client.Endpoints, client.Logger = []string{url}, zap.NewNop()
		c, err := clientv3.New(client)
		if err != nil {
			t.Fatal(err)
		}
		for key, want := range map[string]error{"/app/a": nil, "/other/a": rpctypes.ErrPermissionDenied} {
			if _, err := c.Put(ctx, key, "1"); !errors.Is(err, want) {
				t.Errorf("the user %q (%q) writes %s: %v, want %v", user, client.Username, key, err, want)
			}
		}
		_ = c.Close()
	}
}

// operatorCommands runs commands outside of the cluster, which know the key and the name of the cluster.
func operatorCommands(ctx context.Context, t *testing.T, r *rig.Rig, url string) {
	t.Helper()
	to := map[string]string{"3.5": "3.6", "3.6": "3.7", "3.7": "3.7"}[r.Options().EtcdVersion]
	for _, tt := range []struct{ args, want string }{
		{"ca", "BEGIN CERTIFICATE"},
		{"unlock", "No member holds the upgrade lock"},
		{"preflight --to=" + to, "every member is a healthy voter"},
	} {
		args := append(strings.Fields(tt.args), "--authority-key="+rig.AuthorityKey, "--endpoints="+url, "--environment-file=/none")
		if tt.args != "ca" {
			args = append(args, "--cluster-name="+r.Options().Group)
		}
		cmd := exec.CommandContext(ctx, rigtest.Daemon(t), args...)
		cmd.Env = append(os.Environ(), r.Cloud.Env("operator", "")...)
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), tt.want) {
			t.Errorf("%s: %v\n%s", fmt.Sprint(args), err, out)
		}
	}
	for _, tt := range []struct{ what, url, fix string }{ // without the key
		{"an https URL", url, "specify --authority-key"},
		{"an http URL", strings.Replace(url, "https", "http", 1), "the cluster is encrypted: specify --authority-key"},
	} {
		cmd := exec.CommandContext(ctx, rigtest.Daemon(t), "unlock", "--endpoints="+tt.url, "--environment-file=/none")
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), tt.fix) {
			t.Errorf("unlock with %s: %v\n%s", tt.what, err, out)
		}
	}
	if out, err := rollCommand(ctx, t, r, "--to", to, "--authority-key="+rig.AuthorityKey).CombinedOutput(); err != nil {
		t.Errorf("roll: %v\n%s", err, out)
	}
	if _, err := r.Wait(ctx, func(v *clusterview.View) error { return errors.Join(v.Settled(3), v.Run(to)) }); err != nil {
		t.Fatal(err)
	}
}

// Members restart and connect while KMS rejects every request, and only a new instance waits.
func TestAuthority_ClusterSurvivesOutageOfKMS(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{
		EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7", Args: []string{"--archive-interval=1s", "--renew-certificates=2s"},
	}, 3)
	c := &archivedCluster{Rig: r, t: t, ctx: ctx}
	leader, ok := view.Leader()
	if !ok {
		t.Fatal("no leader")
	}
	turnAuthenticationOn(ctx, t, leader.Etcd.URL, r.Options().TLS)
	c.put(0, 50)
	stop := keepConnecting(t, leader.Etcd.URL, r.Options().TLS)
	c.loseKMS(leader.ID)
	if connections := stop(); connections < 10 {
		t.Errorf("only %d connections were made", connections)
	}
	c.expect(0, 50)
}

// says runs a command on an instance once. It must succeed, and print a text.
func (c *archivedCluster) says(in *clusterview.Instance, command, want string) {
	c.t.Helper()
	out, err := c.on(in, strings.Fields(command)...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), want) {
		c.t.Fatalf("%s: %v\n%s", command, err, out)
	}
}

// loseKMS restarts one member and replaces another while the key is disabled.
func (c *archivedCluster) loseKMS(leader string) {
	c.t.Helper()
	others := othersThan(c.Latest(), leader)
	if err := c.UseAuthority(c.ctx, false); err != nil {
		c.t.Fatal(err)
	}
	if _, err := c.KillDaemon(c.ctx, others[0].ID); err != nil {
		c.t.Fatal(err)
	}
	if _, err := c.KillEtcd(c.ctx, others[0].ID); err != nil {
		c.t.Fatal(err)
	}
	if _, err := c.Wait(c.ctx, func(v *clusterview.View) error { return v.Settled(3) }); err != nil {
		c.t.Fatal(err)
	}
	if err := c.Terminate(c.ctx, others[1].ID); err != nil {
		c.t.Fatal(err)
	}
	eventually(c.ctx, c.t, func() error {
		for _, in := range launching(c.Latest()) {
			log, err := os.ReadFile(c.LogFile(in.ID))
			if err != nil {
				return err
			}
			if strings.Contains(string(log), `"report":"authority_failing"`) {
				return nil
			}
		}
		return errors.New("no new instance waits for the key")
	})
	if err := c.UseAuthority(c.ctx, true); err != nil {
		c.t.Fatal(err)
	}
}
