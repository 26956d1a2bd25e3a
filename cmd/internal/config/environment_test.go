package config

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// The forms in which people bring an environment file, and what they mean for systemd and here.
var environmentFiles = []struct {
	what, text string
	want       string // NAME=value of each variable, quoted like in Go, in the order of their names
	remark     string // part of the only remark; empty: there is none
}{
	{"plain", "A=1\nB=x=y z\n", `A="1" B="x=y z"`, ""},
	{"without a last newline", "A=1", `A="1"`, ""},
	{"of Windows", "A=1\r\n\r\nB=2\r\n", `A="1" B="2"`, ""},
	{"comments and empty lines", "# A=1\n; B=2\n\n  # C=3\nD=4\n", `D="4"`, ""},
	{"spaces", " A = 1 \nB=\t2\t\n", `A="1" B="2"`, ""},
	{"empty value", "B=\nA=1\n", `A="1" B=""`, ""},
	{"quotes", "A=\"a b \"\nB='c\"d'\nC=e\"f\"\nD=\"a\" 'b'\n", `A="a b " B="c\"d" C="e\"f\"" D="ab"`, ""},
	{"escapes", `A="a\"b\\c\$ d\e"` + "\n" + `B='a\b'` + "\n" + `C=a\ \\b\n` + "\n", `A="a\"b\\c$ d\\e" B="a\\b" C="a \\bn"`, ""},
	{"continued lines", "A=a \\\n  b\nB=\"c\\\nd\"\nC=\\\n1\n", `A="a   b" B="cd" C="1"`, ""},
	{"several lines in quotes", "A='a\nb'\nB=2\n", `A="a\nb" B="2"`, ""},
	{"not a comment", "A=s3://b/team#1\nB=\"x # y\"\n", `A="s3://b/team#1" B="x # y"`, ""},
	{"repeated without a loss", "A=1\nA=1\nETCD_APPLIANCE_DNS_TTL=10s\nETCD_APPLIANCE_DNS_TTL=5s\n", `A="1" ETCD_APPLIANCE_DNS_TTL="5s"`, ""},
	{"JSON", `A=--a={"b": "c\\d"}`, `A="--a={\"b\": \"c\\d\"}"`, ""},
	{"other languages", "A=ü\n", `A="ü"`, ""},
	{"mark before a comment", "\ufeff# A=1\nB=2\n", `B="2"`, ""},

	{"the last one counts", "A=1\nA=2\n", `A="2"`, "f:2:1: A is set again, so line 1 has no effect: delete one"},
	{"flags in two lines", "#\nETCD_APPLIANCE_ETCD_ARG=--a\nETCD_APPLIANCE_ETCD_ARG=--b\n", `ETCD_APPLIANCE_ETCD_ARG="--b"`, "line 2 has no effect: write all values in one line"},
	{"hosts in two lines", "ETCD_APPLIANCE_JOIN=a\r\nETCD_APPLIANCE_JOIN=b\r\n", `ETCD_APPLIANCE_JOIN="b"`, "line 1 has no effect: write all values in one line"},
	{"mark before a variable", "\ufeffA=1\nB=2\n", `B="2"`, "f:1:1: systemd ignores A, because the file begins with a byte order mark"},
	{"comment after a value", "A=1 # one\n", `A="1 # one"`, `f:1:5: "# one" is a part of A: move it to a line of its own`},
	{"comment after quotes", "B=2\n  A=\"1\" # one\n", `A="1# one" B="2"`, `f:2:9: "# one" is a part of A`},
	{"comment instead of a value", "A= # one\n", `A="# one"`, `f:1:4: "# one" is a part of A`},
	{"for a shell", "export A=1\nB=2\n", `B="2"`, "f:1:1: systemd ignores this line, because \"export A\" is not the name of a variable: write A=VALUE"},
	{"no value", "B=2\r\nhello\r\n", `B="2"`, `f:2:1: "hello" sets nothing: write hello=VALUE`},
	{"as in YAML", "hosted-zone: example.org\n", ``, "write ETCD_APPLIANCE_HOSTED_ZONE=VALUE"},
	{"as a flag", "--hosted-zone=example.org\n", ``, "write ETCD_APPLIANCE_HOSTED_ZONE=VALUE"},
	{"wrong name", "A-B=1\n", ``, "write NAME=VALUE, with a name of letters"},
	{"open quote", "A='1\nB=2\n", `A="1\nB=2\n"`, "f:1:3: the quote does not end, so A has all lines that follow"},
	{"unknown setting", "ETCD_APPLIANCE_HOSTED_ZONES=a\n", `ETCD_APPLIANCE_HOSTED_ZONES="a"`, "did you mean ETCD_APPLIANCE_HOSTED_ZONE?"},
	{"comment that continues", "# a \\\nA=1\nB=2\n", `B="2"`, "f:1:5: some releases of systemd take the next line for a part of this comment"},
}

func TestEnvironmentFile_MeansTheSameAsForSystemd(t *testing.T) {
	for _, tt := range environmentFiles {
		e, err := parseEnvironment(environmentFile, tt.text)
		if err != nil {
			t.Errorf("%s: %v", tt.what, err)
		}
		var got []string
		for _, name := range slices.Sorted(maps.Keys(e.set)) {
			got = append(got, fmt.Sprintf("%s=%q", name, e.set[name].value))
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: got %s, want %s", tt.what, got, tt.want)
		}
		if said := strings.ReplaceAll(strings.Join(e.remarks, "\n"), environmentFile, "f"); !strings.Contains(said, tt.remark) || len(e.remarks) > 1 || (said == "") != (tt.remark == "") {
			t.Errorf("%s: remarks %q, want %q", tt.what, said, tt.remark)
		}
	}
}

// systemd reads environment.d(5) with the function that reads EnvironmentFile=.
func TestEnvironmentFile_CasesAreThoseOfSystemd(t *testing.T) {
	const systemd = "/usr/lib/systemd/user-environment-generators/30-systemd-environment-d-generator"
	if _, err := os.Stat(systemd); err != nil {
		t.Skip(err)
	}
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "environment.d"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, tt := range environmentFiles {
		if tt.what == "comment that continues" { // depends on the release
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, "environment.d", "a.conf"), []byte(tt.text), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), systemd)
		cmd.Env = []string{"HOME=" + dir, "XDG_CONFIG_HOME=" + dir}
		out, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		// It prints NAME=value, or NAME="value" with escapes that Go has too, except \$ and \`.
		var got []string
		for line := range bytes.Lines(out) {
			name, value, _ := strings.Cut(strings.TrimSuffix(string(line), "\n"), "=")
			value = strings.NewReplacer(`\$`, "$", "\\`", "`").Replace(value)
			if !strings.HasPrefix(value, `"`) {
				value = `"` + value + `"`
			}
			if len(name) == 1 || strings.HasPrefix(name, ownPrefix) { // the others come from this machine
				got = append(got, name+"="+value)
			}
		}
		slices.Sort(got)
		if want := strings.TrimSuffix(tt.want, ` B=""`); strings.Join(got, " ") != want { // it leaves out empty variables
			t.Errorf("%s: systemd reads %s, and the test wants %s", tt.what, got, tt.want)
		}
	}
}

func TestEnvironmentFile_MustBeText(t *testing.T) {
	for text, want := range map[string]string{"A=1\nB=\xfc\n": "f:2:1:", "\xff\xfeA\x00=\x001\x00": "f:1:"} {
		if _, err := parseEnvironment("f", text); err == nil || !strings.Contains(err.Error(), want) || cli.HintOf(err) != "save the file as UTF-8" {
			t.Errorf("%q: %v", text, err)
		}
	}
	if e, err := parseEnvironment("f", "# f\xfcr\nA=1\n"); err != nil || e.set["A"].value != "1" {
		t.Errorf("a comment in another encoding: %v, %v", e, err)
	}
}

// Settings have the same meaning from systemd, from docker --env-file, and for a command that reads the file.
func TestEnvironmentFile_GivesSameSettingsToDaemonAndCommands(t *testing.T) {
	for _, tt := range []struct {
		text          string
		systemd       string // what the daemon has in its environment
		docker        string
		want          string // value of --hosted-zone
		wrong, advice string
	}{
		{"HOSTED_ZONE=a.example.org\r\n", "a.example.org", "a.example.org", "a.example.org", "", ""},
		{"HOSTED_ZONE=\"a.example.org\" \n", "a.example.org", "\"a.example.org\" ", "a.example.org", "", ""},
		{"HOSTED_ZONE='a.example.org'\n", "a.example.org", "'a.example.org'", "a.example.org", "", ""},
		{"#\nHOSTED_ZONE=a.example.org # private\n", "a.example.org # private", "a.example.org # private", "", `f:2:13: HOSTED_ZONE: "a.example.org # private" is neither`, "to a line of its own"},
		{"HOSTED_ZONE=a..b\n", "a..b", "a..b", "", `f:1:13: HOSTED_ZONE: "a..b" is neither`, "delete the line"},
	} {
		file, err := parseEnvironment("f", tt.text)
		if err != nil {
			t.Fatal(err)
		}
		env := func(value string) func(string) (string, bool) {
			return func(name string) (string, bool) {
				return map[string]string{"HOSTED_ZONE": value}[name], name == "HOSTED_ZONE"
			}
		}
		for who, source := range map[string]source{"command": file.source, "daemon": fromEnv(env(tt.systemd), file), "daemon in a container": fromEnv(env(tt.docker), environment{})} {
			c, err := readConfig(Flags(&Config{}), source)
			if c.HostedZone != tt.want || (err == nil) != (tt.wrong == "") {
				t.Errorf("%s, %q: %q, %v", who, tt.text, c.HostedZone, err)
			}
			if err != nil && who != "daemon in a container" && (!strings.HasPrefix(err.Error(), tt.wrong) || !strings.Contains(cli.HintOf(err), tt.advice)) {
				t.Errorf("%s, %q: %v (%s)", who, tt.text, err, cli.HintOf(err))
			}
		}
	}
}

func TestInherit_PrefersShellToFile(t *testing.T) {
	for _, tt := range []struct{ what, shell, file, want string }{
		{"region and proxy", "A=1", "AWS_REGION=eu-west-1 HTTPS_PROXY=http://10.0.0.1:3128 A=2", "A=1 AWS_REGION=eu-west-1 HTTPS_PROXY=http://10.0.0.1:3128"},
		{"settings are read elsewhere", "", "ETCD_APPLIANCE_BUCKET=a HOSTED_ZONE=b", ""},
		{"another region", "AWS_DEFAULT_REGION=us-east-1", "AWS_REGION=eu-west-1", "AWS_DEFAULT_REGION=us-east-1"},
		{"another key", "AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b", "AWS_SESSION_TOKEN=c AWS_REGION=eu-west-1", "AWS_ACCESS_KEY_ID=a AWS_REGION=eu-west-1 AWS_SECRET_ACCESS_KEY=b"},
		{"a profile has all of AWS", "AWS_PROFILE=me", "AWS_ACCESS_KEY_ID=c AWS_REGION=eu-west-1 A=1", "A=1 AWS_PROFILE=me"},
		{"another endpoint", "AWS_ENDPOINT_URL=http://127.0.0.1:1", "AWS_ENDPOINT_URL_S3=https://s3.example.org", "AWS_ENDPOINT_URL=http://127.0.0.1:1"},
		{"no proxy", "https_proxy=", "HTTPS_PROXY=http://10.0.0.1:3128", "https_proxy="},
	} {
		t.Run(tt.what, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "environment")
			if err := os.WriteFile(path, []byte(strings.ReplaceAll(tt.file, " ", "\n")), 0o600); err != nil {
				t.Fatal(err)
			}
			for _, variable := range os.Environ() { // the test ends with the same ones
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
				_ = os.Unsetenv(name)
			}
			for variable := range strings.FieldsSeq(tt.shell) {
				name, value, _ := strings.Cut(variable, "=")
				_ = os.Setenv(name, value)
			}
			flags := Flags(&Config{})
			new(Loader).AddFlags(flags)
			if err := flags.Parse([]string{"--environment-file", path}); err != nil {
				t.Fatal(err)
			}
			Inherit(flags)
			got := os.Environ()
			os.Clearenv()
			slices.Sort(got)
			if strings.Join(got, " ") != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func FuzzEnvironment(f *testing.F) {
	f.Add("\ufeff# a\\\nexport A=1\r\nB='x' \"y\\$\" z # c\nC=a\\\nb\nD=\"open")
	f.Fuzz(func(t *testing.T, text string) {
		file, err := parseEnvironment("file", text)
		if err != nil {
			return
		}
		for name, a := range file.set {
			line := name + `="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(a.value) + `"`
			if again, err := parseEnvironment("file", line); err != nil || again.set[name].value != a.value {
				t.Errorf("%q is read as %v, %v", line, again.set, err)
			}
		}
	})
}
