package e2e

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// certificateByRole does what docs/clients.md says: an operator allows a role, and its application gets a certificate that opens the keys of
// its user only. Authentication is on.
func certificateByRole(ctx context.Context, t *testing.T, r *rig.Rig, member *clusterview.Instance) {
	t.Helper()
	dir := t.TempDir()
	command := func(caller string, args ...string) (string, error) {
		cmd := exec.CommandContext(ctx, rigtest.Daemon(t), append(args, "--authority-key="+rig.AuthorityKey, "--environment-file=/none")...)
		cmd.Env, cmd.Dir = append(os.Environ(), r.Cloud.Env(caller, "")...), dir
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	const role = "arn:aws:iam::" + awsfake.AccountID + ":role/web"
	cert := []string{"cert", "--user=app", "--from=" + member.Address}
	if out, err := command("web@pod-1", cert...); err == nil || !strings.Contains(out, "etcd-appliance admit releaseetcd app --role "+role) {
		t.Errorf("a role that is not allowed: %v\n%s", err, out)
	}
	allow := []string{"--cluster-name=" + r.Options().Group, "--endpoints=" + member.Etcd.URL}
	if out, err := command("operator", append([]string{"admit", "app", "--prefix=/app/", "--role=" + role}, allow...)...); err != nil ||
		!strings.Contains(out, "cert --user app --from ") {
		t.Fatalf("admit: %v\n%s", err, out)
	}
	if out, err := command("web@pod-1", cert...); err != nil {
		t.Fatalf("cert after admit: %v\n%s", err, out)
	}
	if out, err := command("operator", append([]string{"allow", role, "--user=app"}, allow...)...); err != nil || !strings.HasSuffix(out, role+" gets certificates for the user app.\n") {
		t.Fatalf("allow: %v\n%s", err, out)
	}
	if out, err := command("web@pod-1", cert...); err != nil || !strings.Contains(out, "ETCDCTL_CERT="+dir+"/app.pem") {
		t.Fatalf("cert: %v\n%s", err, out)
	}
	if out, err := command("batch@pod-1", cert...); err == nil || !strings.Contains(out, "may not become") {
		t.Errorf("another role: %v\n%s", err, out)
	}
	identity, err := tlsfiles.Open(tlsfiles.Files{Cert: filepath.Join(dir, "app.pem"), Key: filepath.Join(dir, "app.key"), CA: filepath.Join(dir, "ca.pem")})
	if err != nil {
		t.Fatal(err)
	}
	err = withClient(ctx, member.Etcd.URL, identity.Client(""), func(ctx context.Context, c *clientv3.Client) error {
		for key, want := range map[string]error{"/app/a": nil, "/other/a": rpctypes.ErrPermissionDenied, role: rpctypes.ErrPermissionDenied} {
			if _, err := c.Put(ctx, key, "1"); !errors.Is(err, want) {
				t.Errorf("writes %s: %v, want %v", key, err, want)
			}
		}
		_, err := c.Get(ctx, "_etcd-appliance/", clientv3.WithPrefix())
		if !errors.Is(err, rpctypes.ErrPermissionDenied) {
			t.Errorf("reads the keys of the daemons: %v", err)
		}
		if _, err := c.RoleList(ctx); !errors.Is(err, rpctypes.ErrPermissionDenied) {
			t.Errorf("reads who is allowed: %v", err)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	if out, err := command("operator", append([]string{"allow", role, "--remove"}, allow...)...); err != nil {
		t.Errorf("remove: %v\n%s", err, out)
	}
	if out, err := command("web@pod-1", cert...); err == nil {
		t.Errorf("a removed role: %s", out)
	}
}
