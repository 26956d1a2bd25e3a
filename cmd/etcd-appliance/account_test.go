package main

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// withProfiles gives the test a local cloud whose STS also assumes roles, and the profiles mfa and sso.
func withProfiles(t *testing.T) (server *httptest.Server, assumed *atomic.Int32) {
	t.Helper()
	cloud, assumed := instancetest.AtDesk(t).Handler(), new(atomic.Int32)
	server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch r.Body = io.NopCloser(bytes.NewReader(body)); {
		case !bytes.HasPrefix(body, []byte("Action=AssumeRole&")):
			cloud.ServeHTTP(w, r)
		case assumed.Add(1) > 1 || r.FormValue("TokenCode") != "123456": // AWS accepts a code once
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>invalid MFA one time pass code</Message></Error></ErrorResponse>")
		default:
			fmt.Fprintf(w, "<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>admin@ada</AccessKeyId><SecretAccessKey>%s</SecretAccessKey>"+
				"<SessionToken>token</SessionToken><Expiration>%s</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>",
				awsfake.SecretKey, time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
		}
	}))
	t.Cleanup(server.Close)
	file := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(file, []byte(`[profile user]
aws_access_key_id = ada
aws_secret_access_key = `+awsfake.SecretKey+`
[profile mfa]
source_profile = user
role_arn = arn:aws:iam::123456789012:role/admin
mfa_serial = arn:aws:iam::123456789012:mfa/ada
[profile pipeline]
credential_source = Environment
role_arn = arn:aws:iam::123456789012:role/admin
mfa_serial = arn:aws:iam::123456789012:mfa/ada
[profile sso]
sso_start_url = https://start.example.org
sso_region = eu-central-1
sso_account_id = 123456789012
sso_role_name = admin
`), 0o600); err != nil {
		t.Fatal(err)
	}
	rigtest.Daemon(t) // Go needs the real HOME
	url := "http://" + server.Listener.Addr().String()
	instancetest.Setenv(t, []string{
		"AWS_CONFIG_FILE=" + file, "AWS_PROFILE=", "HOME=" + t.TempDir(), "AWS_EC2_METADATA_DISABLED=true", "AWS_ENDPOINT_URL=" + url,
		"AWS_ENDPOINT_URL_STS=" + url, "AWS_ENDPOINT_URL_SSO=" + url, // the SDK's credential providers ignore the general one
	})
	return server, assumed
}

// expectRun starts a process, because --profile and --region change its environment.
func expectRun(t *testing.T, input string, code int, pattern string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), rigtest.Daemon(t), args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !regexp.MustCompile("(?s)"+pattern).Match(out) {
		t.Errorf("%v: %v, want the exit code %d and %s\n%s", args, err, code, pattern, out)
	}
}

func TestAccount_PromptsForMFAOnce(t *testing.T) {
	const prompt = `^MFA code for arn:aws:iam::123456789012:mfa/ada: `
	for input, want := range map[string]string{
		"123456\nn\n": prompt + `Account +123456789012 in eu-central-1, as assumed-role/admin/ada\n.*Create prod\? \[y/N\] etcd-appliance: canceled`,
		"654321\n":    prompt + `[^\n]*invalid MFA one time pass code\n[^\n]*with the next code[^\n]*\n$`,
		"":            prompt + `[^\n]*none was typed\n`,
	} {
		t.Run(input, func(t *testing.T) {
			server, assumed := withProfiles(t)
			server.Start()
			if expectRun(t, input, 1, want, "create", "prod", "--profile", "mfa", "--release", rigtest.Release(t, "1")); assumed.Load() > 1 {
				t.Errorf("the role was assumed %d times", assumed.Load())
			}
		})
	}
}

func TestAccount_ProfileOverridesKeysInEnvironment(t *testing.T) {
	for profile, want := range map[string]string{"user": "as assumed-role/[a-z]+/ada\n", "pipeline": "MFA code.*as assumed-role/admin/ada\n"} {
		t.Run(profile, func(t *testing.T) {
			server, _ := withProfiles(t)
			server.Start()
			t.Setenv("AWS_ACCESS_KEY_ID", "runner@job")
			expectRun(t, "123456\n", 0, want, "create", "prod", "--dry-run", "--profile", profile, "--release", rigtest.Release(t, "1"))
		})
	}
}

func TestAccount_ExplainsWhatIsWrong(t *testing.T) {
	for line, c := range map[string]struct {
		code int
		want string
	}{
		"status --stack prod --profile sso":          {69, "no valid AWS credentials.*hint: log in with aws login, aws sso login"},
		"delete --stack prod --profile ssso":         {1, "ssso.*list-profiles"},
		"status --stack prod --profile=":             {78, "--profile is empty"},
		"events --stack prod --region frankfurt":     {78, `"frankfurt" is not a region`},
		"--region eu-west-1 delete --stack prod":     {1, "account 123456789012, eu-west-1"},
		"events --stack prod --environment-file /no": {1, "/no does not exist, so --environment-file has no effect"},
		"template operator-policy --region *":        {0, `autoscaling:\*:\*`},
	} {
		t.Run(line, func(t *testing.T) {
			server, _ := withProfiles(t)
			server.Start()
			expectRun(t, "", c.code, c.want, strings.Fields(line)...)
		})
	}
}

// slowListener delays each TLS handshake by more than the daemon would wait.
type slowListener struct{ net.Listener }

func (l slowListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		time.Sleep(1500 * time.Millisecond)
	}
	return c, err
}

func TestAccount_IsReachedOverASlowLink(t *testing.T) {
	server, _ := withProfiles(t)
	server.Listener = slowListener{server.Listener}
	server.StartTLS()
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	instancetest.Setenv(t, []string{"AWS_ENDPOINT_URL=" + server.URL, "AWS_CA_BUNDLE=" + bundle})
	expectRun(t, "", 69, `no stack, cluster or auto-scaling group is named "prod"`, "status", "--stack", "prod")
}
