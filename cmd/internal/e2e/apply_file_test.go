package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// declared is an operator's directory with the file of a group that has no stack, like one of
// Terraform. The group's only instance runs etcd with authentication, and no daemon.
type declared struct {
	*desk
	rig  *rig.Rig
	root *clientv3.Client
}

func startDeclared(t *testing.T) *declared {
	d, ctx := &declared{desk: newDesk(t)}, t.Context()
	var err error
	d.rig, err = rig.StartBare(ctx, rig.Options{
		EtcdDir: filepath.Dir(filepath.Dir(rigtest.Server(t, "3.7"))), EtcdVersion: "3.7", Dir: t.TempDir(),
		Authority: true, CloudWatch: true, Args: []string{certificatePort}, Look: time.Hour,
		EtcdArgs: []string{"--unsafe-no-fsync", "--bcrypt-cost=4", "--heartbeat-interval=10", "--election-timeout=100"},
	})
	d.must(nil, err)
	t.Cleanup(func() { d.must(nil, d.rig.Close()) })
	d.env = append(d.rig.Cloud.Env("operator", ""), "AWS_EC2_METADATA_DISABLED=true")
	d.must(nil, d.rig.Launch(ctx, 1))
	eventually(ctx, t, func() error { return d.rig.Look(ctx).Healthy(1) })
	member := d.rig.Look(ctx).InService()[0].Etcd
	d.root = clientOf(t, d.rig, member.URL)
	d.must(d.root.UserAddWithOptions(ctx, "root", "", &clientv3.UserAddOptions{NoPassword: true}))
	d.must(d.root.UserGrantRole(ctx, "root", "root"))
	d.must(d.root.AuthEnable(ctx))
	// A command waits until the daemon has closed the connections. This receipt covers every removal.
	receipt := states.Epoch{IsEnforced: states.Yes, Removals: math.MaxInt32}
	d.must(d.root.Put(ctx, fmt.Sprintf("%s%x", effects.ReceiptKeys, member.MemberID), receipt.String()))
	return d
}

func (d *declared) must(_ any, err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// expect returns the output of a command, which must have an exit code and match a pattern.
func (d *declared) expect(line string, code int, says string) string {
	d.t.Helper()
	got, out := d.execute(strings.Fields(line)...)
	if got != code || !regexp.MustCompile("(?s)"+says).MatchString(out) {
		d.t.Fatalf("%s: exit code %d, want %d and %q:\n%s", line, got, code, says, out)
	}
	return out
}

func (d *declared) save(text string) {
	d.must(nil, os.WriteFile(filepath.Join(d.dir, "etcd.yaml"), []byte(text), 0o600))
}

// applies also checks that a second run changes nothing.
func (d *declared) applies(text, flags, says string) string {
	d.t.Helper()
	d.save(text)
	out := d.expect("apply etcd.yaml --yes "+flags, cli.ExitOK, says)
	d.expect("apply etcd.yaml --json", cli.ExitOK, `"changes": false`)
	return out
}

// killsApply kills the command after it has added a user, while KMS signs the user's certificate.
func (d *declared) killsApply(user string) {
	d.t.Helper()
	cloud, err := url.Parse(d.rig.Cloud.URL())
	d.must(nil, err)
	signing := make(chan struct{}, 1)
	kms := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if list, err := d.root.UserList(d.t.Context()); err != nil || !slices.Contains(list.Users, user) {
			httputil.NewSingleHostReverseProxy(cloud).ServeHTTP(w, request)
			return
		}
		signing <- struct{}{}
		<-d.t.Context().Done()
	}))
	d.t.Cleanup(kms.Close)
	cmd := d.command(d.t.Context(), "apply", "etcd.yaml", "--yes")
	cmd.Env = append(slices.Clone(cmd.Env), "AWS_ENDPOINT_URL_KMS="+kms.URL)
	cmd.Stdout, cmd.Stderr = d.t.Output(), d.t.Output()
	d.must(nil, cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case <-signing:
		d.must(nil, cmd.Process.Kill())
		<-ended
	case err := <-ended:
		d.t.Fatalf("apply has ended with %v, and signed no certificate for %s", err, user)
	}
}

func (d *declared) secretsOf(name string) string {
	return filepath.Join(d.dir, "etcd-secrets", "releaseetcd", name)
}

// written returns a client's settings with the files that apply has written for an application.
func (d *declared) written(name string) clientv3.Config {
	d.t.Helper()
	var settings clientv3.Config
	dir, stem := d.secretsOf(name), name
	if password, err := os.ReadFile(filepath.Join(dir, "password")); err == nil {
		stem, settings.Username, settings.Password = "client", name, strings.TrimSpace(string(password))
	}
	stem = filepath.Join(dir, stem)
	identity, err := tlsfiles.Open(tlsfiles.Files{Cert: stem + ".pem", Key: stem + ".key", CA: dir + "/ca.pem"})
	d.must(nil, err)
	settings.TLS = identity.Client("")
	return settings
}

// issued returns a client's settings with the certificate that a daemon would give to an IAM role.
func (d *declared) issued(role string) clientv3.Config {
	d.t.Helper()
	list, err := d.root.RoleList(d.t.Context())
	d.must(nil, err)
	identity, err := d.rig.ClientTLS(d.t.Context(), grants.RecordsIn(list.Roles).UserOf(role))
	d.must(nil, err)
	return clientv3.Config{TLS: identity}
}

// may checks what a new connection can do with a key: "nothing", "read" or "write".
func (d *declared) may(settings clientv3.Config, want, key string) {
	d.t.Helper()
	settings.Endpoints, settings.Logger = d.root.Endpoints(), zap.NewNop()
	got := "nothing"
	client, err := clientv3.New(settings)
	if err == nil {
		defer client.Close()
		_, err = client.Get(d.t.Context(), key)
	}
	if err == nil {
		got = "read"
		_, err = client.Put(d.t.Context(), key, "x")
	}
	if err == nil {
		got = "write"
	} else if !errors.Is(err, rpctypes.ErrPermissionDenied) && !strings.Contains(err.Error(), "authentication failed") {
		d.t.Fatal(err)
	}
	if got != want {
		d.t.Errorf("the access to %s is %s, want %s", key, got, want)
	}
}

const (
	fileStart  = "name: releaseetcd\napplications:\n"
	workerRole = "arn:aws:iam::123456789012:role/worker"
)

func TestApply_GivesExactlyTheAccessOfTheFile(t *testing.T) {
	t.Parallel()
	d := startDeclared(t)
	first := fileStart + `  web: {prefix: /web/}
  batch: {prefix: /batch/, role: "` + workerRole + `", valid-for: 2d}
  gateway: {prefix: /gateway/, password: true, max-size: 1MB}
`
	d.save(first)
	d.killsApply("web")
	d.killsApply("gateway")
	out := d.applies(first, "--json", `"gateway.password_file"`)
	web, gateway, batchRole := d.written("web"), d.written("gateway"), d.issued(workerRole)
	if strings.Contains(out, gateway.Password) {
		t.Errorf("the output has the password:\n%s", out)
	}
	git := exec.CommandContext(t.Context(), "sh", "-c", "git init --quiet && git ls-files --others --exclude-standard")
	git.Dir, git.Env = d.dir, []string{"PATH=" + os.Getenv("PATH")}
	if files, err := git.Output(); err != nil || string(files) != "etcd.yaml\n" {
		t.Errorf("git would add %q: %v", files, err)
	}
	d.expect("admit releaseetcd gateway --no-user --dir "+d.secretsOf("gateway"), cli.ExitOK, "client.pem is valid")
	d.may(d.written("gateway"), "write", "/gateway/key")
	d.may(web, "write", "/web/key")
	d.may(web, "nothing", "/batch/key")
	d.may(batchRole, "write", "/batch/key")

	exported := d.expect("settings releaseetcd --export", cli.ExitOK, "valid-for: 2d.*max-size: 1MB")
	d.applies(exported, "", "Nothing to change")
	d.save("instances: 5\n" + first)
	d.expect("apply etcd.yaml --yes", cli.ExitFailure, "no CloudFormation stack.*only the name and the applications")

	d.applies(fileStart+`  web: {prefix: /web/, role: "`+workerRole+`"}
  batch: {read-prefix: /batch/}
  gateway: {prefix: /gateway/}
`, "", `Removes +\S+/worker.*Allows +\S+/worker.*Removes +the password of gateway`)
	webRole := d.issued(workerRole)
	d.may(gateway, "nothing", "/gateway/key")
	d.may(batchRole, "nothing", "/batch/key")
	d.may(d.written("batch"), "read", "/batch/key")
	d.may(webRole, "write", "/web/key")

	d.applies(fileStart+"  batch: {read-prefix: /batch/}", "", "the file lacks the application web")
	successor := fileStart + `  shop: {prefix: /shop/, role: "` + workerRole + `"}`
	d.save(successor)
	d.expect("apply etcd.yaml --yes", cli.ExitUsage, "etcd.yaml:3: shop: .*already gets certificates for the user web")
	d.may(webRole, "write", "/web/key")
	d.applies(successor, "--prune", "Deletes +the user web.*Admits +shop")
	d.may(webRole, "nothing", "/web/key")
	d.may(web, "nothing", "/web/key")
}

// A dismissal cannot be undone, so the answer to a plan covers only the applications of that plan.
func TestApply_PromptsAgainForApplicationAdmittedDuringItsPrompt(t *testing.T) {
	t.Parallel()
	d := startDeclared(t)
	d.save(fileStart + "  web: {prefix: /web/}")
	cmd := d.command(t.Context(), "apply", "etcd.yaml", "--prune")
	answer, err := cmd.StdinPipe()
	d.must(nil, err)
	out, err := cmd.StdoutPipe()
	d.must(nil, err)
	d.must(nil, cmd.Start())
	lines := bufio.NewScanner(out)
	for lines.Scan() && !strings.HasPrefix(lines.Text(), "Admits ") {
		t.Log(lines.Text())
	}
	d.expect("admit releaseetcd late --prefix /late/ --dir "+d.secretsOf("late"), cli.ExitOK, "")
	d.must(fmt.Fprint(answer, "yes\nno\n"))
	rest := ""
	for lines.Scan() {
		rest += lines.Text() + "\n"
	}
	if cmd.Wait() == nil || !regexp.MustCompile(`differs from what the plan(?s:.*)the user late`).MatchString(rest) {
		t.Errorf("exit code %d:\n%s", cmd.ProcessState.ExitCode(), rest)
	}
	d.may(d.written("late"), "write", "/late/key")
}
