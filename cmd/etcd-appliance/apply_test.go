package main

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func TestCommands_FailIfTheirOutputIsLost(t *testing.T) {
	server, _ := withProfiles(t)
	server.Start()
	for _, line := range []string{"list", "list --json", "version", "template schema", "man"} {
		var complaint bytes.Buffer
		if code := run(t.Context(), strings.Fields(line), fullDisk{}, &complaint); code != cli.ExitFailure || !strings.Contains(complaint.String(), "no space") {
			t.Errorf("%s: exit code %d, %s", line, code, &complaint)
		}
	}
}

func TestApply_PlansANewCluster(t *testing.T) {
	server, _ := withProfiles(t)
	server.Start()
	t.Chdir(t.TempDir())
	start := "name: prod\nrelease: " + rigtest.Release(t, "1") + "\n"
	for _, c := range []struct {
		file, flags string
		code        int
		want        string
	}{
		{"applications: {app: {prefix: /app/, password: true}}", "--dry-run", 0, `Cluster +prod.*Admits +app: read and write /app/.*etcd-secrets/prod/app/password.*dry run`},
		{"applications: {app: {prefix: /app/}}", "--json", 0, `"changes": true.*"kind": "stack".*"kind": "user".*"application": "app"`},
		{"applications: {app: {prefix: /app/}}", "", 1, `prod \(account .*Apply prod.yaml\?.*nothing was changed`},
		{"", "--prune --yes", 78, `would dismiss all`},
		{"set: {Tls: off}\napplications:\n  app: {prefix: /app/, role: 'arn:aws:iam::123456789012:role/app'}", "--yes", 78, `prod.yaml:5: app: .*no certificates`},
		{"instance: 3", "--json", 78, `"code": "usage".*prod.yaml:3`},
	} {
		if err := os.WriteFile("prod.yaml", []byte(start+c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		if code, text := output(t, "apply prod.yaml "+c.flags); code != c.code || !regexp.MustCompile("(?s)"+c.want).MatchString(text) {
			t.Errorf("%s %s: exit code %d, want %d and %s\n%s", c.file, c.flags, code, c.code, c.want, text)
		}
	}
	if _, text := output(t, "list --json"); strings.Contains(text, "prod") {
		t.Errorf("a cluster was created: %s", text)
	}
}
