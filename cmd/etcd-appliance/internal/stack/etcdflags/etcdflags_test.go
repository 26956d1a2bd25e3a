package etcdflags

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/release"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
	"github.com/etcd-appliance/etcd-appliance/states"
)

var rewrite = flag.Bool("rewrite", false, "write flags.txt")

// kindOf asks a server which values it takes. With --version it ends once it has parsed its flags.
func kindOf(program, name string) string {
	takes := func(value string) bool { return exec.Command(program, "--version", "--"+name+"="+value).Run() == nil }
	switch {
	case takes("lots"):
		return "text"
	case takes("true"):
		return "bool"
	case takes("1s"):
		return "duration"
	case takes("-1"):
		return "int"
	case takes("1"):
		return "uint"
	}
	return "text"
}

// The help of etcd omits flags, so the names are those from its source.
func TestGolden_IsWhatTheServersAccept(t *testing.T) {
	dir := rigtest.Etcd(t)
	names, err := os.ReadFile("../../../../../effects/etcdproc/testdata/flags.txt")
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for _, minor := range release.Minors {
		program := filepath.Join(dir, minor, "etcd")
		out, err := exec.Command(program, "--version").Output()
		if err != nil {
			t.Fatal(err)
		}
		got.WriteString(strings.Fields(string(out))[2])
		releases := regexp.MustCompile(`(?m)^`+regexp.QuoteMeta(minor)+`\.\d+: (.*)$`).FindAllStringSubmatch(string(names), -1)
		for name := range strings.FieldsSeq(releases[len(releases)-1][1]) {
			if name != "version" {
				got.WriteString(" " + name + "=" + kindOf(program, name))
			}
		}
		got.WriteString("\n")
	}
	if *rewrite {
		if err := os.WriteFile("flags.txt", []byte(got.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	} else if got.String() != table {
		t.Errorf("flags.txt is outdated, run make golden; the servers have:\n%s", &got)
	}
}

func TestCheck_RefusesWhatEtcdRefuses(t *testing.T) {
	server, program := Of(states.MinorVersion{Major: 3, Minor: 7}), rigtest.Server(t, "3.7")
	for arg, want := range map[string]string{
		"--quota-backend-byte=4":     "use --quota-backend-bytes",
		"--quota-backend-bytes=lots": "such as 8G",
		"--quota-backend-bytes":      "--quota-backend-bytes=VALUE",
		"--corrupt-check-time=5":     "such as 5s",
		"--max-txn-ops=-1":           "0 or greater",
		"--enable-pprof=yes":         "true or false",
		"--enable-v2":                "remove it",
		"--quota-backend-bytes=0x10": "",
		"--enable-pprof":             "",
		"--log-level=debug":          "",
	} {
		err, starts := server.Check(arg), exec.Command(program, "--version", arg).Run() == nil
		if (err == nil) != starts || starts != (want == "") || !strings.Contains(cli.HintOf(err), want) {
			t.Errorf("%s: got %v (%s), want %q; etcd accepts it: %t", arg, err, cli.HintOf(err), want, starts)
		}
	}
}
