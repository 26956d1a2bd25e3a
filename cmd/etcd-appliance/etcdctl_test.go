package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// No line reaches the endpoint: each is a dry run, or is refused.
func TestEtcdctl_DecidesByTheParsedLine(t *testing.T) {
	t.Setenv("ETCD_APPLIANCE_ETCD_DIR", filepath.Dir(filepath.Dir(rigtest.Server(t, "3.7"))))
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	endpoint := "--endpoints=unix://" + t.TempDir() + "/none"
	for _, c := range []struct {
		words []string
		code  int
		want  string
	}{
		{[]string{"--dry-run", "del", "/a x"}, cli.ExitOK, `Runs +etcdctl del '/a x' --end`},
		{[]string{"--dry-run", "del", "/a", "x"}, cli.ExitOK, `Runs +etcdctl del /a x --end`},
		{[]string{"--json", "--dry-run", "-w", "json", "get", "a"}, cli.ExitOK, `"changes": false`},
		{[]string{"--json", "-w", "get", "del", "a"}, cli.ExitOK, `"changes": true`},
		{[]string{"del", "a", "--user", "root:secret"}, cli.ExitFailure, `--user=root:PASSWORD.*etcd at unix:.*canceled`},
		{[]string{"put", "a"}, cli.ExitUsage, `standard input is for etcdctl put.*--yes`},
		{[]string{"snapshot", "restore", "f"}, cli.ExitUsage, `etcd-appliance snapshot restore FILE`},
		{[]string{"--yes", "--no-input", "lock", "L", "--", "id"}, cli.ExitFailure, `would run there, as root`},
	} {
		var out strings.Builder
		root := newRootCommand()
		root.SetIn(strings.NewReader("n\n"))
		code := cli.Run(t.Context(), root, append([]string{"etcdctl", endpoint}, c.words...), &out, &out)
		if code != c.code || !regexp.MustCompile("(?s)"+c.want).MatchString(out.String()) {
			t.Errorf("%q: exit code %d:\n%s", c.words, code, &out)
		}
	}
}
