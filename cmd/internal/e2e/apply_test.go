package e2e

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// repository is an operator's directory with the file of a cluster.
type repository struct {
	*shared
	dir string
}

func (r *repository) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(r.ctx, rigtest.Daemon(r.t), args...)
	cmd.Dir, cmd.Env = r.dir, operatorEnv(r.Rig)
	return cmd
}

func (r *repository) save(text string) {
	r.must(os.WriteFile(filepath.Join(r.dir, "etcd.yaml"), []byte(text), 0o600))
}

// applies also checks that a second run changes nothing.
func (r *repository) applies(text string, code int, says string, flags ...string) string {
	r.t.Helper()
	r.save(text)
	out := r.expectOf(r.command(append([]string{"apply", "etcd.yaml", "--yes"}, flags...)...), code, says)
	if code == cli.ExitOK {
		r.expectOf(r.command("apply", "etcd.yaml", "--json"), code, `"changes": false`)
	}
	return out
}

// killsApply kills the command after it has added a user, while KMS signs the user's certificate.
func (r *repository) killsApply(text, user string) {
	r.t.Helper()
	r.save(text)
	root := clientOf(r.t, r.Rig, urlsOf(r.view)...)
	cloud, err := url.Parse(r.Cloud.URL())
	r.must(err)
	signing := make(chan struct{}, 1)
	kms := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if list, err := root.UserList(r.ctx); err != nil || !slices.Contains(list.Users, user) {
			httputil.NewSingleHostReverseProxy(cloud).ServeHTTP(w, request)
			return
		}
		signing <- struct{}{}
		<-r.t.Context().Done()
	}))
	r.t.Cleanup(kms.Close)
	cmd := r.command("apply", "etcd.yaml", "--yes")
	cmd.Env, cmd.Stdout, cmd.Stderr = append(cmd.Env, "AWS_ENDPOINT_URL_KMS="+kms.URL), r.t.Output(), r.t.Output()
	r.must(cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case <-signing:
		r.must(cmd.Process.Kill())
		<-ended
	case err := <-ended:
		r.t.Fatalf("apply has ended with %v, and signed no certificate for %s", err, user)
	}
}

// written returns an application with the files that apply has written.
func (r *repository) written(name string) *application {
	return &application{r.shared, name, "", filepath.Join(r.dir, "etcd-secrets", r.Options().Group, name)}
}

// logsIn writes a key with the password that apply has written, and returns that password.
func (r *repository) logsIn(name string) string {
	r.t.Helper()
	a := r.written(name)
	password, err := os.ReadFile(filepath.Join(a.dir, "password"))
	r.must(err)
	settings := a.config("client", urlsOf(r.view))
	settings.Username, settings.Password = name, strings.TrimSpace(string(password))
	client, err := clientv3.New(settings)
	r.must(err)
	defer client.Close()
	_, err = client.Put(r.ctx, "/"+name+"/key", "x")
	r.must(err)
	return settings.Password
}

// The rig's group has no stack, like one of Terraform.
func TestApply_KeepsTheApplicationsOfAnExistingGroup(t *testing.T) {
	t.Parallel()
	r := &repository{startSharedWith(t, rig.Options{EtcdVersion: "3.7", CloudWatch: true}), t.TempDir()}
	start := "name: " + r.Options().Group + "\napplications:\n"
	first := start + `  web: {prefix: /web/}
  batch: {prefix: /batch/, role: "` + iamRole("worker") + `", valid-for: 2d}
  gateway: {prefix: /gateway/, password: true, max-size: 1MB}
`
	r.killsApply(first, "web")
	r.killsApply(first, "gateway")
	if out := r.applies(first, cli.ExitOK, "Applied"); strings.Contains(out, r.logsIn("gateway")) {
		t.Error("the output has the password")
	}
	renewal := r.command("admit", r.Options().Group, "gateway", "--no-user", "--dir", r.written("gateway").dir)
	r.expectOf(renewal, cli.ExitOK, "warns before this certificate expires.*client.pem is valid")
	r.logsIn("gateway")
	r.written("web").wantAccess("/web/key", "write")
	batch := &application{r.shared, "batch", "worker", t.TempDir()}
	r.must(batch.renew())
	batch.wantAccess("/batch/key", "write")

	exported := r.expectOf(r.command("settings", r.Options().Group, "--export"), cli.ExitOK, "valid-for: 2d.*max-size: 1MB")
	r.applies(exported, cli.ExitOK, "Nothing to change")
	r.applies("instances: 5\n"+first, cli.ExitFailure, "belongs to no CloudFormation stack.*only the name and the applications")

	moved := start + `  web: {prefix: /web/, role: "` + iamRole("worker") + `"}
  batch: {read-prefix: /batch/}
  gateway: {prefix: /gateway/}
`
	r.applies(moved, cli.ExitOK, `Removes +\S+/worker.*Allows +\S+/worker.*Removes +the password of gateway`)
	batch.wantAccess("/batch/key", "nothing")
	r.written("batch").wantAccess("/batch/key", "read")
	web := &application{r.shared, "web", "worker", t.TempDir()}
	r.must(web.renew())
	web.wantAccess("/web/key", "write")

	successor := start + `  shop: {prefix: /shop/, role: "` + iamRole("worker") + `"}`
	r.applies(successor, cli.ExitUsage, "etcd.yaml:3: shop: .*already gets certificates for the user web")
	web.wantAccess("/web/key", "write")
	r.applies(successor, cli.ExitOK, "Deletes +the user web.*Admits +shop", "--prune")
	web.wantAccess("/web/key", "nothing")
}
