package config

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config/configtest"
	"github.com/etcd-appliance/etcd-appliance/states"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files; read their diff before you commit it")

// loadConfig returns the configuration from a command line, an environment and the text of a file. Without a text there is no file.
func loadConfig(t *testing.T, args []string, env map[string]string, file string) (Config, error) {
	t.Helper()
	if file != "" {
		path := filepath.Join(t.TempDir(), "config.yaml")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, "--config", path)
	}
	flags := Flags(&Config{})
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	c, err := readConfig(flags, fromEnv(func(name string) (string, bool) { text, ok := env[name]; return text, ok }, environment{}))
	if _, isGiven := c.Sources["hosted-zone"]; !isGiven && c.Bucket == "" && len(c.ActiveRegions) == 0 {
		c.Bucket = "claims" // every daemon needs a place for its claim
	}
	return validated(c, err)
}

func TestConfig_UsesDefaultsWithoutSettings(t *testing.T) {
	c, err := loadConfig(t, []string{"--etcd-dir", configtest.Servers(t, "3.7")}, nil, "")
	if err != nil {
		t.Fatal(err)
	}
	c.EtcdDir, c.Bucket, c.Sources = "", "", nil
	got, _ := json.Marshal(c)
	want, _ := json.Marshal(Config{
		EtcdVersion: states.MinorVersion{Major: 3, Minor: 7}, DataDir: "/var/lib/etcd-appliance",
		ClientPort: 2379, SeparatePorts: AutoPorts, PeerPort: 2380, SnapshotCount: 5000, TagInterval: 5 * time.Minute, LaunchingHook: "etcd-appliance-launching", TerminatingHook: "etcd-appliance-terminating", StopGrace: 40 * time.Second, DNSTTL: time.Minute, DNSPropagation: time.Minute, ArchiveInterval: 5 * time.Second, CompactAfter: time.Hour, UpgradeSoak: 30 * time.Second,
		OnTotalLoss: states.HaltOnTotalLoss, OnQuorumLoss: "wait", RecoverAfter: 5 * time.Minute, ReplaceUnhealthyAfter: 10 * time.Minute, StatusAddress: "127.0.0.1:2381", LogFormat: "auto", LogLevel: "info", Address: "private",
		TLS: TLS{RenewEvery: 24 * time.Hour, Authentication: true},
	})
	if !bytes.Equal(got, want) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestConfig_UsesFirstSourceWithValue(t *testing.T) {
	const file = "hosted-zone: file.example.org\n"
	ours := map[string]string{"ETCD_APPLIANCE_HOSTED_ZONE": "ours.example.org", "HOSTED_ZONE": "theirs.example.org"}
	theirs := map[string]string{"ETCD_APPLIANCE_HOSTED_ZONE": "", "HOSTED_ZONE": "theirs.example.org"}
	for _, tt := range []struct {
		name string
		args []string
		env  map[string]string
		file string
		want string
	}{
		{"flag over all", []string{"--hosted-zone", "flag.example.org"}, ours, file, "flag.example.org"},
		{"empty flag over all", []string{"--hosted-zone=", "--bucket=claims"}, ours, file, ""},
		{"our variable over the predecessor's", nil, ours, file, "ours.example.org"},
		{"predecessor's variable over the file", nil, theirs, file, "theirs.example.org"},
		{"empty variable is not set", nil, map[string]string{"HOSTED_ZONE": " "}, file, "file.example.org"},
		{"file over the default", nil, nil, file, "file.example.org"},
		{"key without a value is not set", nil, nil, "hosted-zone:\n", ""},
		{"null is not set", nil, nil, "hosted-zone: ~\n", ""},
		{"empty file", nil, nil, "# nothing\n", ""},
		{"default", nil, nil, "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, err := loadConfig(t, append(tt.args, "--etcd-dir", configtest.Servers(t, "3.7")), tt.env, tt.file)
			if err != nil || c.HostedZone != tt.want {
				t.Errorf("got %q, %v; want %q", c.HostedZone, err, tt.want)
			}
		})
	}
}

// Every setting has the same meaning in every source.
func TestConfig_IsEqualFromAllSources(t *testing.T) {
	dir, certs := configtest.Servers(t, "3.6", "3.7"), configtest.Certificates(t)
	values := map[string]string{
		"active-regions": "eu-central-1", "address": "public", "peer-security-group": "sg-0123456789abcdef0", "cluster-name": "releaseetcd", "group": "my group", "hosted-zone": "elephant.example.org.", "bucket": "my-claims",
		"archive": "s3://my-backups/prod", "restore-from": "none", "join": "10.0.0.5", "archive-interval": "8s", "compact-after": "2h", "on-total-loss": "new", "etcd-version": "3.7.3", "etcd-version-prev": "3.6", "etcd-dir": dir, "data-dir": "/data",
		"etcd-arg": "--quota-backend-bytes=1", "dry-run": "true", "status-address": "127.0.0.2:2382", "log-format": "json", "log-level": "debug",
		"client-port": "12379", "separate-ports": "off", "peer-port": "12380", "snapshot-count": "7", "stop-grace": "3s", "dns-ttl": "4s", "dns-propagation": "2s", "health-address": "127.0.0.1:12383", "upgrade-soak": "6s", "tag-interval": "7s", "launching-hook": "enter", "terminating-hook": "leave", "replace-unhealthy-after": "9m", "on-quorum-loss": "recover", "recover-after": "8m", "pass-etcd-env": "true",
		"log-group": "/etcd/a", "archive-kms-key": "alias/archive", "signal-stack": "etcd",
		"cert-file": certs + "/server.pem", "key-file": certs + "/server.key", "trusted-ca-file": certs + "/ca.pem", "client-cert-auth": "true",
		"peer-cert-file": certs + "/both.pem", "peer-key-file": certs + "/both.key", "peer-trusted-ca-file": certs + "/ca.pem",
		"renew-certificates": "5h", "authentication": "false", "agent-cert-file": certs + "/client.pem", "agent-key-file": certs + "/client.key", "tls-server-name": "a.example.org",
	}
	var args []string
	env := map[string]string{}
	var file strings.Builder
	Flags(&Config{}).VisitAll(func(f *pflag.Flag) {
		if f.Name == "config" || f.Name == "authority-key" || f.Name == "certificate-port" { // the key excludes certificates, and has a test of its own
			return
		}
		text, ok := values[f.Name]
		if !ok || text == f.DefValue {
			t.Errorf("this test has no value for --%s that differs from the default", f.Name)
		}
		args = append(args, "--"+f.Name+"="+text)
		env[variableOf(f.Name)] = text
		file.WriteString(f.Name + ": " + text + "\n")
	})
	var all []string
	for _, try := range []func() (Config, error){
		func() (Config, error) { return loadConfig(t, args, nil, "") },
		func() (Config, error) { return loadConfig(t, nil, env, "") },
		func() (Config, error) { return loadConfig(t, nil, nil, file.String()) },
	} {
		c, err := try()
		if err != nil {
			t.Fatal(err)
		}
		if len(c.Sources) < len(values) {
			t.Errorf("only %d settings have a source: %v", len(c.Sources), c.Sources)
		}
		c.ConfigFile = ""
		text, _ := json.Marshal(c)
		all = append(all, string(text))
	}
	if len(slices.Compact(all)) != 1 {
		t.Errorf("the configuration depends on the source:\n%s", strings.Join(all, "\n"))
	}
}

func TestConfig_ParsesListsInAllSources(t *testing.T) {
	dir := configtest.Servers(t, "3.7")
	env := map[string]string{"ETCD_APPLIANCE_ETCD_ARG": "--a=1  --b"}
	for _, tt := range []struct {
		name string
		args []string
		env  map[string]string
		file string
		want []string
	}{
		{"flag replaces variable", []string{"--etcd-arg=--c=x y", "--etcd-arg=--d"}, env, "", []string{"--c=x y", "--d"}},
		{"variable", nil, env, "etcd-arg: --e", []string{"--a=1", "--b"}},
		{"file", nil, nil, "etcd-arg: [--e=x y, --f]", []string{"--e=x y", "--f"}},
		{"several in one text of the file", nil, nil, "etcd-arg: --a=1 --b 2  -c", []string{"--a=1", "--b=2", "-c"}},
		{"value with spaces and hyphens", []string{"--etcd-arg=--a={\"x\": -1, \"y\": 2}"}, nil, "", []string{"--a={\"x\": -1, \"y\": 2}"}},
		{"sizes", []string{"--etcd-arg=--quota-backend-bytes=8G", "--etcd-arg=--max-request-bytes=1536 KiB", "--etcd-arg=--quota-backend-bytes=8000", "--etcd-arg=--name-of=8G"}, nil, "",
			[]string{"--quota-backend-bytes=8589934592", "--max-request-bytes=1572864", "--quota-backend-bytes=8000", "--name-of=8G"}},
		{"copied from a web page", []string{"--etcd-arg=--a=1\u00a0--b"}, nil, "", []string{"--a=1", "--b"}},
		{"single value in the file", nil, nil, "etcd-arg: --e", []string{"--e"}},
		{"empty list in the file", nil, nil, "etcd-arg: []", nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, err := loadConfig(t, append(tt.args, "--etcd-dir", dir), tt.env, tt.file)
			if err != nil || !slices.Equal(c.EtcdArgs, tt.want) {
				t.Errorf("got %q, %v; want %q", c.EtcdArgs, err, tt.want)
			}
		})
	}
}

func TestConfig_ChoosesEtcdVersion(t *testing.T) {
	for _, tt := range []struct {
		name      string
		installed []string
		env       map[string]string
		want      string
		warnings  int
	}{
		{"only one installed", []string{"3.7"}, nil, "3.7", 0},
		{"configured version", []string{"3.7", "3.6"}, map[string]string{"ETCDVERSION": "3.6"}, "3.6", 0},
		{"3.10 is not 3.1", []string{"3.1", "3.10"}, map[string]string{"ETCDVERSION": "3.10", "ETCDVERSION_PREV": "3.1"}, "3.10", 0},
		{"predecessor's environment", []string{"2.3", "3.0"}, map[string]string{"ETCDVERSION": "3.0.17", "ETCDVERSION_PREV": "2.3.8"}, "3.0", 0},
		{"older server missing", []string{"3.7"}, map[string]string{"ETCDVERSION_PREV": "3.6"}, "3.7", 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, err := loadConfig(t, []string{"--bucket=my-claims", "--etcd-dir", configtest.Servers(t, tt.installed...)}, tt.env, "")
			if err != nil || c.EtcdVersion.String() != tt.want {
				t.Errorf("got %s, %v; want %s", c.EtcdVersion, err, tt.want)
			}
			if w := c.Warnings(); len(w) != tt.warnings {
				t.Errorf("warnings %q, want %d", w, tt.warnings)
			}
		})
	}
	t.Run("3.10 in the file is not 3.1", func(t *testing.T) {
		c, err := loadConfig(t, []string{"--etcd-dir", configtest.Servers(t, "3.1", "3.10")}, nil, "etcd-version: 3.10\n")
		if err != nil || c.EtcdVersion.String() != "3.10" {
			t.Errorf("got %s, %v", c.EtcdVersion, err)
		}
	})
}

func TestConfigServers_ListsInstalledMinorsInOrder(t *testing.T) {
	dir := configtest.Servers(t, "3.10", "3.9", "2.3", "bin", "3.7.3", "v3.8")
	_ = os.Mkdir(filepath.Join(dir, "3.4"), 0o755)                  // no server in it
	_ = os.MkdirAll(filepath.Join(dir, "3.5", "etcd"), 0o755)       // a directory
	_ = os.Mkdir(filepath.Join(dir, "3.6"), 0o755)                  //
	_ = os.WriteFile(filepath.Join(dir, "3.6", "etcd"), nil, 0o644) // not executable
	_ = os.WriteFile(filepath.Join(dir, "3.3"), nil, 0o644)         // not a directory
	c := Config{EtcdDir: dir}
	got, err := c.Servers()
	if err != nil || listMinors(got) != "2.3, 3.9 and 3.10" {
		t.Errorf("got %s, %v", listMinors(got), err)
	}
}

func TestConfig_LeavesCompactionToDaemonWithArchive(t *testing.T) {
	args := []string{"--bucket=my-claims", "--etcd-dir", configtest.Servers(t, "3.7"), "--etcd-arg=--auto-compaction-retention=1", "--etcd-arg=--max-txn-ops=9"}
	for archive, want := range map[string]int{"": 2, "s3://my-backups/prod": 1} {
		c, err := loadConfig(t, append(args, "--archive="+archive), nil, "")
		if err != nil || len(c.ServerArgs()) != want || strings.Contains(strings.Join(c.Warnings(), "\n"), "--auto-compaction") != (want == 1) {
			t.Errorf("archive %q: arguments %q, warnings %q, %v", archive, c.ServerArgs(), c.Warnings(), err)
		}
	}
}

func TestConfig_ParsesCompactAfter(t *testing.T) {
	base := []string{"--bucket=my-claims", "--etcd-dir", configtest.Servers(t, "3.7")}
	for _, tt := range []struct {
		args []string
		want time.Duration
	}{
		{nil, time.Hour},
		{[]string{"--compact-after=90m"}, 90 * time.Minute},
		{[]string{"--compact-after=off"}, 0},
		{[]string{"--archive=s3://my-backups/prod"}, 0}, // the daemon compacts
	} {
		if c, err := loadConfig(t, append(slices.Clone(base), tt.args...), nil, ""); err != nil || c.Retention() != tt.want {
			t.Errorf("%q: %s, %v; want %s", tt.args, c.Retention(), err, tt.want)
		}
	}
}

// The templates write a variable without a value for a parameter that is empty.
func TestConfig_ReplacesUnhealthyMemberUnlessOff(t *testing.T) {
	for value, want := range map[string]time.Duration{"": 10 * time.Minute, "off": 0, "0": 0, "0s": 0, "1h": time.Hour} {
		env := map[string]string{"ETCD_APPLIANCE_REPLACE_UNHEALTHY_AFTER": value}
		c, err := loadConfig(t, []string{"--etcd-dir", configtest.Servers(t, "3.7")}, env, "")
		if err != nil {
			t.Fatalf("%q: %v", value, err)
		}
		if c.ReplaceUnhealthyAfter != want {
			t.Errorf("%q: ReplaceUnhealthyAfter = %s, want %s", value, c.ReplaceUnhealthyAfter, want)
		}
	}
}

func TestConfig_NeedsAPlaceForTheClaim(t *testing.T) {
	noZone := []string{"--etcd-dir", configtest.Servers(t, "3.7"), "--hosted-zone="}
	for _, more := range []string{"--bucket=", "--archive=s3://my-backups/prod", "--dry-run", "--join=10.0.0.1", "--etcd-dir=/missing"} {
		_, err := loadConfig(t, append(noZone, more), nil, "")
		if hint := cli.HintOf(err); IsLate(err) || !strings.Contains(hint, "--hosted-zone") || !strings.Contains(hint, "--bucket") {
			t.Errorf("%s: got %v, with the hint %q", more, err, hint)
		}
	}
	if c, err := loadConfig(t, append(noZone, "--bucket=claims"), nil, ""); err != nil || len(c.Warnings()) > 0 {
		t.Errorf("with a bucket: got %q, %v", c.Warnings(), err)
	}
}

// The values come from the environment. For other sources, only the name of the source differs in the error.
func TestConfig_ExplainsInvalidValues(t *testing.T) {
	for _, tt := range []struct{ variable, value, want, hint string }{
		{"CLUSTER_NAME", "Release_etcd", "is not a DNS label", "digits and inner hyphens"},
		{"CLUSTER_NAME", "-a", "is not a DNS label", "lowercase letters"},
		{"CLUSTER_NAME", strings.Repeat("a", 64), "is not a DNS label", "up to 63"},
		{"GROUP", "arn:aws:autoscaling", "contains ':', which is not allowed", "instead of the ARN"},
		{"GROUP", strings.Repeat("a", 256), "is not the name of an auto-scaling group", "255"},
		{"LAUNCHING_HOOK", strings.Repeat("a", 256), "is not the name of a lifecycle hook", "255"},
		{"HOSTED_ZONE", "a..b", "is neither the name nor the ID of a hosted zone", "etcd.internal"},
		{"BUCKET", "s3://claims", "is not the name of a bucket", "without s3://"},
		{"ON_TOTAL_LOSS", "panic", "is not an allowed value", "use halt, new or restore, or unset the variable for the default, halt"},
		{"ETCD_VERSION", "latest", "is not a version", "MAJOR.MINOR"},
		{"ETCD_VERSION", "3", "is not a version", "MAJOR.MINOR"},
		{"ETCD_VERSION_PREV", "0.0", "is not a version", "such as 3.7"},
		{"ETCD_ARG", "quota", "is not an etcd flag", "--quota-backend-bytes="},
		{"ETCD_ARG", "--force-new-cluster", "is a flag that the daemon manages", "--help-all"},
		{"ETCD_ARG", "-data-dir=/x", "is a flag that the daemon manages", "--help-all"},
		{"CLIENT_PORT", "http", "is not a port", "from 1 to 65535, or unset the variable for the default, 2379"},
		{"CLIENT_PORT", "0", "is not a port", "from 1"},
		{"PEER_PORT", "65536", "is not a port", "to 65535"},
		{"SNAPSHOT_COUNT", "0", "is not a count", "use a positive"},
		{"COMPACT_AFTER", "0", "is neither off nor a positive duration", "use off"},
		{"STOP_GRACE", "40", "is not a positive duration", "with a unit"},
		{"STOP_GRACE", "-1s", "is not a positive duration", "use a positive"},
		{"STOP_GRACE", "0s", "is not a positive duration", "default, 40s"},
		{"DRY_RUN", "yes", "is neither true nor false", "true or false"},
		{"PASS_ETCD_ENV", "ETCD_NAME", "is neither true nor false", "true or false"},
		{"LOG_FORMAT", "text", "is not an allowed value", "json, console or auto"},
		{"STATUS_ADDRESS", "2381", "is not an address to listen on", "127.0.0.1:2381, or off"},
		{"STATUS_ADDRESS", "localhost:2381", "is not an address to listen on", "an IP address and port"},
		{"STATUS_ADDRESS", "127.0.0.1:0", "is not an address to listen on", "or off"},
		{"ACTIVE_REGIONS", "eu-central-1,Frankfurt", "contains \"Frankfurt\", which is not a region", "eu-central-1,eu-west-1"},
		{"ADDRESS", "10.0.0.1", "is not an allowed value", "private or public"},
		{"PEER_SECURITY_GROUP", "peers", "is not the ID of a security group", "sg-0123456789abcdef0"},
		{"LOG_LEVEL", "loud", "is not an allowed value", "trace, debug, info, warn or error"},
	} {
		t.Run(tt.variable+"="+tt.value, func(t *testing.T) {
			name := "ETCD_APPLIANCE_" + tt.variable
			_, err := loadConfig(t, nil, map[string]string{name: tt.value}, "")
			wantError(t, err, "environment variable "+name+": \""+tt.value+"\" "+tt.want, tt.hint)
		})
	}
	t.Run("predecessor's variable", func(t *testing.T) {
		_, err := loadConfig(t, nil, map[string]string{"ETCDVERSION": "new"}, "")
		wantError(t, err, `environment variable ETCDVERSION: "new" is not a version`, "unset the variable")
	})
	t.Run("invalid variable is ignored if the flag is set", func(t *testing.T) {
		if _, err := loadConfig(t, []string{"--stop-grace=1s", "--etcd-dir", configtest.Servers(t, "3.7")}, map[string]string{"ETCD_APPLIANCE_STOP_GRACE": "x"}, ""); err != nil {
			t.Error(err)
		}
	})
}

func TestConfig_RejectsContradictorySettings(t *testing.T) {
	three := configtest.Servers(t, "3.5", "3.6", "3.7")
	empty := configtest.Servers(t)
	for _, tt := range []struct {
		name       string
		args       []string
		env        map[string]string
		want, hint string
	}{
		{"equal ports", []string{"--client-port=2380"}, nil,
			"flag --client-port and default of --peer-port: both are 2380", "2379 for clients"},
		{"status on a port of etcd", []string{"--status-address=0.0.0.0:2379"}, nil, "flag --status-address: 2379 is an etcd port", "such as 2381"},
		{"status on a port of etcd, all addresses", []string{"--status-address=:2380"}, nil, "flag --status-address: 2380 is an etcd port", "such as 2381"},
		{"certificates without a key", []string{"--certificate-port=2382", "--client-cert-auth"}, nil, "flag --certificate-port: no key signs certificates", "--authority-key"},
		{"health check on a port of etcd", []string{"--health-address=:2379"}, nil, "flag --health-address: 2379 is already in use", "such as 2384"},
		{"certificates on a port of etcd", []string{"--authority-key=alias/etcd", "--certificate-port=2379"}, nil, "flag --certificate-port: 2379 is already in use", "such as 2382"},
		{"regions without a name", nil, map[string]string{"ACTIVE_REGIONS": "eu-central-1,eu-west-1"},
			"environment variable ACTIVE_REGIONS: several regions, and no --cluster-name", "the same name in all regions"},
		{"regions and a bucket", []string{"--active-regions=eu-central-1 eu-west-1", "--cluster-name=a", "--hosted-zone=b.c", "--bucket=abc"}, nil,
			"flag --bucket: a bucket is in one region", "--hosted-zone"},
		{"regions without a zone", []string{"--active-regions=eu-central-1,eu-west-1,eu-west-1", "--cluster-name=a"}, nil,
			"flag --active-regions: several regions, and no --hosted-zone", "the cluster's claim"},
		{"public addresses without TLS", []string{"--address=public"}, nil, "flag --address: public addresses without TLS", "VPC peering"},
		{"no directory", []string{"--etcd-dir", empty + "/none"}, nil, "flag --etcd-dir: open " + empty + "/none: no such file", "/none/3.7/etcd"},
		{"no server", []string{"--etcd-dir", empty}, nil, "flag --etcd-dir: no etcd server in " + empty, "/3.7/etcd"},
		{"several servers, no version configured", []string{"--etcd-dir", three}, nil,
			"--etcd-version is not given, and " + three + " holds 3.5, 3.6 and 3.7", "--etcd-version 3.7 or ETCDVERSION=3.7"},
		{"wanted server missing", []string{"--etcd-dir", three}, map[string]string{"ETCDVERSION": "3.8.1"},
			"environment variable ETCDVERSION: no etcd 3.8 in " + three + ", which holds 3.5, 3.6 and 3.7", "install " + three + "/3.8/etcd"},
		{"previous version not older", []string{"--etcd-dir", three, "--etcd-version=3.6"}, map[string]string{"ETCDVERSION_PREV": "3.6"},
			"environment variable ETCDVERSION_PREV: 3.6 is not older than the wanted etcd 3.6", "leave it out"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := loadConfig(t, tt.args, tt.env, "")
			wantError(t, err, tt.want, tt.hint)
		})
	}
}

func TestConfigFile_ExplainsErrors(t *testing.T) {
	for _, tt := range []struct{ name, file, want, hint string }{
		{"wrong value", "group: g\n\nclient-port: http\n", `config.yaml:3: client-port: "http" is not a port`, "delete the line for the default, 2379"},
		{"wrong element", "etcd-arg: [--a, b]\n", `config.yaml:1: etcd-arg: "b" is not an etcd flag`, "delete the line"},
		{"unknown key", "group: g\ncluster-nam: x\n", `config.yaml:2: unknown key "cluster-nam"`, "did you mean cluster-name?"},
		{"another spelling", "hostedZone: x\n", `config.yaml:1: unknown key "hostedZone"`, "did you mean hosted-zone?"},
		{"predecessor's name", "HOSTED_ZONE: x\n", `config.yaml:1: unknown key "HOSTED_ZONE"`, "did you mean hosted-zone?"},
		{"unknown key without a similar one", "colour: x\n", `config.yaml:1: unknown key "colour"`, "--help-all"},
		{"key config", "config: x\n", `config.yaml:1: unknown key "config"`, "--help-all"},
		{"duplicate key", "stop-grace: 1s\ngroup: g\nstop-grace: 2s\n", "config.yaml:3: stop-grace is set twice", "delete one"},
		{"nested value", "group:\n  name: g\n", "config.yaml:1: group: takes no nested value", "group: VALUE"},
		{"list for a single value", "group: [a, b]\n", "config.yaml:1: group: takes one value, not 2", "specify one value"},
		{"list instead of a mapping", "- group\n", "config.yaml:1: not a mapping", "cluster-name: prod"},
		{"two documents", "group: a\n---\ngroup: b\n", "more than one YAML document", "one YAML mapping"},
		{"not YAML", "group: a\n\tb: c\n", "config.yaml:2:1: yaml: line 2", "a plain space"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := loadConfig(t, nil, nil, tt.file)
			wantError(t, err, tt.want, tt.hint)
		})
	}
	t.Run("missing file", func(t *testing.T) {
		_, err := loadConfig(t, nil, map[string]string{"ETCD_APPLIANCE_CONFIG": "/none/config.yaml"}, "")
		wantError(t, err, "open /none/config.yaml: no such file", "ETCD_APPLIANCE_CONFIG")
	})
}

func wantError(t *testing.T, err error, want, hint string) {
	t.Helper()
	if err == nil {
		t.Fatalf("no error; want %q", want)
	}
	if !strings.Contains(err.Error(), want) {
		t.Errorf("error %q\nwant  %q", err, want)
	}
	if !strings.Contains(cli.HintOf(err), hint) {
		t.Errorf("hint %q\nwant %q", cli.HintOf(err), hint)
	}
}

func TestGoldenConfigHelp(t *testing.T) {
	path := filepath.Join("testdata", "config_help.txt")
	got := "$ etcd-appliance run --help\n" + Help(false) + "\n$ etcd-appliance run --help-all\n" + Help(true)
	if *rewrite {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("the page differs from %s; if the change is intended, run the test with -rewrite\n%s", path, got)
	}
}

func TestConfigHelp_ListsAllFlagsWithDefaults(t *testing.T) {
	for _, all := range []bool{false, true} {
		lines := strings.Split(strings.TrimSuffix(Help(all), "\n"), "\n")
		if !all && len(lines) > 30 {
			t.Errorf("%d lines do not fit one screen", len(lines))
		}
		for _, line := range lines {
			if len(line) > 80 {
				t.Errorf("line is longer than 80 characters: %s", line)
			}
		}
	}
	page := strings.Join(strings.Fields(Help(true)), " ")
	Flags(&Config{}).VisitAll(func(f *pflag.Flag) {
		want := regexp.QuoteMeta(f.Usage)
		if f.DefValue != "" && f.DefValue != "false" {
			want = `[^(]*\(default: ` + regexp.QuoteMeta(f.DefValue)
		}
		if f.Usage == "" || !regexp.MustCompile("--"+f.Name+` (\S+ )?`+want).MatchString(page) {
			t.Errorf("the help lacks --%s with %s", f.Name, want)
		}
	})
}

func TestConfigHelp_ExamplesAreValid(t *testing.T) {
	dir := configtest.Servers(t, "3.6", "3.7")
	_, example, _ := strings.Cut(Help(false), "Example: etcd-appliance run ")
	c, err := loadConfig(t, append(strings.Fields(strings.ReplaceAll(example, "\\\n", "")), "--etcd-dir", dir), nil, "")
	if err != nil || c.HostedZone == "" || c.Archive == "" || c.TLS.AuthorityKey == "" {
		t.Errorf("example: %+v, %v", c, err)
	}
	_, sample, _ := strings.Cut(Help(true), "A file for --config:\n")
	sample, _, _ = strings.Cut(sample, "\n\n")
	c, err = loadConfig(t, []string{"--etcd-dir", dir}, nil, sample)
	if err != nil || c.ClusterName == "" || len(c.EtcdArgs) != 2 {
		t.Errorf("sample file: %+v, %v", c, err)
	}
}

// People write durations as for systemd, whose unit is beside the settings.
func TestParseDuration(t *testing.T) {
	for text, want := range map[string]string{
		"250ms": "250ms", "40s": "40s", "40 s": "40s", "30sec": "30s", "90 seconds": "1m30s", "5min": "5m0s", "1 minute": "1m0s", "1h 30min": "1h30m0s", "2hrs": "2h0m0s", "1.5h": "1h30m0s",
		"1d": "24h0m0s", "7 days": "168h0m0s",
		"": "0s", "40": "0s", "0s": "0s", "-1m": "0s", "5 apples": "0s", "day": "0s", "1d 2h": "26h0m0s", "99999999d": "0s", "5M": "0s",
	} {
		if got, err := ParseDuration(text); got.String() != want || (err != nil) != (want == "0s") {
			t.Errorf("%q: %s, %v; want %s", text, got, err, want)
		}
	}
}

func TestConfig_NamesStrangeCharacterInYAML(t *testing.T) {
	for text, want := range map[string]string{
		"bucket: a\n\tgroup: b\n": `2:1: | instead of '\t'`, "bucket:\u00a0a\ngroup: b\n": `1:8: | instead of '\u00a0'`, "a\nb: “c”: d\n": `2:4: | instead of '\u201c'`,
	} {
		_, err := loadConfig(t, nil, nil, text)
		where, hint, _ := strings.Cut(want, "| ")
		wantError(t, err, "config.yaml:"+strings.TrimSpace(where), hint)
	}
}
