package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

func fileWith(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "settings")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestInput_SettingsFilesHaveLimit(t *testing.T) {
	for size, refused := range map[int]bool{64 << 10: false, 64<<10 + 1: true} {
		path := fileWith(t, strings.Repeat("#", size))
		_, environment := readEnvironment(path)
		_, yaml := readConfigFile(path)
		for _, err := range []error{environment, yaml} {
			if (err != nil) != refused || refused && (IsLate(err) || !strings.Contains(err.Error(), "limit of 64 KiB")) {
				t.Errorf("%d bytes: %v", size, err)
			}
		}
	}
}

func TestInput_LogAsEnvironmentFileGetsFewWarnings(t *testing.T) {
	e, err := readEnvironment(fileWith(t, strings.Repeat("a log line\r\n", 5000)+"A=1"))
	if err != nil || len(e.remarks) != 21 || !strings.Contains(e.remarks[20], "4980 more") || !strings.HasSuffix(e.set["A"].at, ":5001:3") {
		t.Errorf("%d warnings, %v, %v", len(e.remarks), e.set, err)
	}
}

func TestInput_ExportCountsExceptInFileOfUnit(t *testing.T) {
	const text = "export A=0\nexport\t A='1'\nB=2\nexport B=3\n"
	e, err := readEnvironment(fileWith(t, text))
	if err != nil || e.set["A"].value != "1" || e.set["B"].value != "2" {
		t.Errorf("%v, %v", e.set, err)
	}
	if e, err = parseEnvironment(environmentFile, text); err != nil || len(e.set) != 1 {
		t.Errorf("the file of the unit: %v, %v", e.set, err)
	}
}

func TestInput_EtcdArguments(t *testing.T) {
	for text, want := range map[string]string{
		"--quota-backend-bytes=8g":           "8589934592",
		"--quota-backend-bytes=8gb":          "8589934592",
		"--quota-backend-bytes=1.5G":         "1610612736",
		"--quota-backend-bytes=8388608Ki":    "8589934592",
		"--quota-backend-bytes=0x1B":         "0x1B",
		"--quota-backend-bytes=1,5G":         "1,5G", // etcd refuses these two
		"--quota-backend-bytes=99999999999T": "99999999999T",
		"--heartbeat-interval=100ms":         "100",
		"--heartbeat-interval=100":           "100",
		"--heartbeat-interval=1.5ms":         "1.5ms",
		"--election-timeout 2.5 s":           "2500",
		"--grpc-keepalive-timeout=20s":       "20s",
		"--discovery-fallback=exit":          "exit",
		"--discovery-srv-name=a":             "a",
		"--discovery-srv=example.org":        "",
	} {
		args, err := parseEtcdArgs(text)
		if _, got, _ := strings.Cut(strings.Join(args, " "), "="); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: %q, %v", text, args, err)
		}
	}
}

func TestInput_WarnsOfWhatIsReadDifferently(t *testing.T) {
	c := Config{Archive: "s3://backups/prod?endpoint=http://minio:9000"}
	c.TLS.Peers.CA = fileWith(t, "\ufeff-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n")
	for _, want := range []string{"AWS_ENDPOINT_URL", "byte order mark"} {
		if got := strings.Join(c.Warnings(), "\n"); !strings.Contains(got, want) {
			t.Errorf("no warning about %s:\n%s", want, got)
		}
	}
}

func TestInput_ManyUnknownSettingsAreCheap(t *testing.T) {
	const lines = 3000
	text := strings.Repeat("ETCD_APPLIANCE_X=1\n", lines)
	if n := testing.AllocsPerRun(1, func() { parseEnvironment("f", text) }); n > 200*lines {
		t.Errorf("%.0f allocations for each line", n/lines)
	}
}

func TestInput_YAMLInMarkdownFence(t *testing.T) {
	if _, err := readConfigFile(fileWith(t, "```yaml\nclient-port: 1\n```\n")); !strings.Contains(cli.HintOf(err), "Markdown") {
		t.Error(err)
	}
}

func TestInput_YAMLLists(t *testing.T) {
	for text, want := range map[string]string{
		"active-regions: [eu-west-1, eu-central-1]":                         "[eu-central-1 eu-west-1] []",
		"active-regions:\n- eu-west-1\n- us-east-1,eu-west-2\n":             "[eu-west-1 eu-west-2 us-east-1] []",
		"active-regions: []\njoin: [a, b]":                                  "[] [a b]",
		"active-regions: [eu-west-1, mars]":                                 `"mars", which is not a region`,
		"hosted-zone: [a.example.org, b.example.org]":                       "takes one value, not 2",
		"join: &all [a, b]\netcd-arg: [&x --a=1, *x]\nactive-regions: *all": `"a", which is not a region`,
		"quota-backend-bytes: 8G":                                           "etcd-arg: ['--quota-backend-bytes=VALUE']",
		"etcd-arg:\n- --a={\"b\": 1}":                                       "in single quotes",
	} {
		path := filepath.Join(t.TempDir(), "config.yaml")
		flags := Flags(&Config{})
		if err := errors.Join(os.WriteFile(path, []byte(text), 0o600), flags.Set("config", path)); err != nil {
			t.Fatal(err)
		}
		c, err := readConfig(flags)
		if got := fmt.Sprint(c.ActiveRegions, c.Join, err, cli.HintOf(err)); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestInput_EnvironmentInPipeIsReadTwice(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	fmt.Fprintln(w, "A=1")
	w.Close()
	for range 2 {
		if e, err := readEnvironment(fmt.Sprint("/dev/fd/", r.Fd())); e.set["A"].value != "1" {
			t.Errorf("got %v and %v, want A=1", e.set, err)
		}
	}
}

func TestInput_ArchiveIsNotWrittenToAFolderThatNobodyMeant(t *testing.T) {
	for url, want := range map[string]string{
		"s3://backups/prod\u00a0":    `"\u00a0"`,
		"s3://backups/\u200bprod":    `"\u200b"`,
		"s3://backups/prod ":         "hard to see",
		"s3://backups/${CLUSTER}":    "the variable ${CLUSTER}",
		"s3://backups/$CLUSTER/etcd": "the variable $CLUSTER",
		"s3://backups/team a/prüd$":  "",
	} {
		if _, err := ParseArchiveToWrite(url); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", url, err, want)
		}
		if _, err := ParseArchive(url); err != nil {
			t.Errorf("%q cannot be read: %v", url, err)
		}
	}
}

func TestInput_TypoInThePrefixOfAVariable(t *testing.T) {
	for name, isTypo := range map[string]bool{
		"ETCD_APPLIENCE_ARCHIVE": true, "etcd_appliance_archive": true, "ETDC_APPLIANCE_ARCHIVE": true,
		"ETCD_APPLIANCE_ARCHIVE": false, "ETCD_INITIAL_CLUSTER_NAME": false, "MY_OTHER_ARCHIVE": false,
	} {
		e, err := parseEnvironment("env", name+"=s3://backups/prod\n")
		if got := strings.Contains(fmt.Sprint(e.remarks), "did you mean ETCD_APPLIANCE_ARCHIVE?"); err != nil || got != isTypo {
			t.Errorf("%s: got %q and %v, want a suggestion: %t", name, e.remarks, err, isTypo)
		}
	}
}
