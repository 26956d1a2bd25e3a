package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// The rig's group has no stack, like one of Terraform.
func TestApply_KeepsTheApplicationsOfAnExistingGroup(t *testing.T) {
	t.Parallel()
	s, dir := startSharedWith(t, rig.Options{EtcdVersion: "3.7", CloudWatch: true}), t.TempDir()
	types := func(code int, says string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(s.ctx, rigtest.Daemon(t), args...)
		cmd.Dir, cmd.Env = dir, operatorEnv(s.Rig)
		out, _ := cmd.CombinedOutput() // the exit code is checked
		if t.Logf("%q:\n%s", args, out); cmd.ProcessState.ExitCode() != code || !regexp.MustCompile("(?s)"+says).Match(out) {
			t.Fatalf("exit code = %d, want %d and %q", cmd.ProcessState.ExitCode(), code, says)
		}
		return string(out)
	}
	applies := func(text string, code int, says string, flags ...string) string {
		t.Helper()
		s.must(os.WriteFile(filepath.Join(dir, "etcd.yaml"), []byte(text), 0o600))
		out := types(code, says, append([]string{"apply", "etcd.yaml", "--yes"}, flags...)...)
		if code == cli.ExitOK {
			types(code, `"changes": false`, "apply", "etcd.yaml", "--json")
		}
		return out
	}
	start := "name: " + s.Options().Group + "\napplications:\n"
	first := start + `  web: {prefix: /web/}
  batch: {prefix: /batch/, role: "` + iamRole("worker") + `", valid-for: 2d}
  gateway: {prefix: /gateway/, password: true, max-size: 1MB}
`
	out := applies(first, cli.ExitOK, "Applied")
	password, err := os.ReadFile(filepath.Join(dir, "etcd-secrets", s.Options().Group, "gateway", "password"))
	if s.must(err); strings.Contains(out, strings.TrimSpace(string(password))) {
		t.Error("the output has the password")
	}
	batch := &application{s, "batch", "worker", t.TempDir()}
	s.must(batch.renew())
	batch.wantAccess("/batch/key", "write")

	exported := types(cli.ExitOK, "valid-for: 2d.*max-size: 1MB", "settings", s.Options().Group, "--export")
	applies(exported, cli.ExitOK, "Nothing to change")
	applies("instances: 5\n"+first, cli.ExitFailure, "belongs to no CloudFormation stack.*only the name and the applications")

	moved := start + `  web: {prefix: /web/, role: "` + iamRole("worker") + `"}
  batch: {read-prefix: /batch/}
  gateway: {prefix: /gateway/}
`
	applies(moved, cli.ExitOK, `Removes +\S+/worker.*Allows +\S+/worker.*Removes +the password of gateway`)
	batch.wantAccess("/batch/key", "nothing")
	(&application{s, "batch", "", filepath.Join(dir, "etcd-secrets", s.Options().Group, "batch")}).wantAccess("/batch/key", "read")
	web := &application{s, "web", "worker", t.TempDir()}
	s.must(web.renew())
	web.wantAccess("/web/key", "write")

	successor := start + `  shop: {prefix: /shop/, role: "` + iamRole("worker") + `"}`
	applies(successor, cli.ExitUsage, "etcd.yaml:3: shop: .*already gets certificates for the user web")
	web.wantAccess("/web/key", "write")
	applies(successor, cli.ExitOK, "Deletes +the user web.*Admits +shop", "--prune")
	web.wantAccess("/web/key", "nothing")
}
