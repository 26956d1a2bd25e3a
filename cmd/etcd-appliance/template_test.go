package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/stack"
)

func template(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	code = run(t.Context(), append([]string{"template"}, args...), &out, &errs)
	return code, out.String(), errs.String()
}

// withDefaults returns the arguments, and those of the flags and values in defaults that they lack.
func withDefaults(name string, args []string, defaults ...string) []string {
	all := append([]string{name}, args...)
	for flag := range slices.Chunk(defaults, 2) {
		if !slices.Contains(args, flag[0]) {
			all = append(all, flag...)
		}
	}
	return all
}

func cloudInitArgs(args ...string) []string {
	return withDefaults("cloud-init", args, "--cluster-name", "releaseetcd", "--hosted-zone", "elephant.example.org",
		"--source", "registry.example.org/etcd-appliance:1.0",
		"--authority-key", "alias/etcd-prod", "--archive", "s3://backups/prod", "--data-device", "/dev/sdf")
}

func policyArgs(args ...string) []string {
	return withDefaults("iam-policy", args, "--cluster-name", "releaseetcd", "--hosted-zone", "elephant.example.org",
		"--group", "my-group", "--region", "eu-central-1", "--archive", "s3://backups/prod")
}

func TestTemplate_NamesAllMissingFlags(t *testing.T) {
	for line, want := range map[string]string{
		"cloud-init": "--cluster-name, --hosted-zone, --source, --authority-key, --archive and --data-device",
		"cloud-init --cluster-name a --bucket claims --source https://example.org/x": "--sha256, --authority-key, --archive and --data-device",
		"cloud-init --hosted-zone-id Z1 --source x:1 --archive none":                 "--cluster-name, --authority-key and --data-device",
		"iam-policy": "--cluster-name, --hosted-zone, --group, --region and --archive",
		"iam-policy --cluster-name a --bucket claims --archive none --region us-east-1":  "--group",
		"iam-policy --cluster-name a --bucket claims --hosted-zone-id Z1 --archive none": "--hosted-zone, --group and --region",
		"operator-policy": "--region",
		// Empty values come from variables that a script has not set.
		"cloud-init --cluster-name= --hosted-zone= --source x:1 --authority-key= --archive= --data-device=": "--cluster-name, --hosted-zone, --authority-key, --archive and --data-device",
	} {
		t.Run(line, func(t *testing.T) {
			code, out, errs := template(t, strings.Fields(line)...)
			if code != cli.ExitUsage || out != "" || !strings.Contains(errs, " needs "+want+"\n") {
				t.Errorf("exit code %d, stdout %q, want a refusal that names %s:\n%s", code, out, want, errs)
			}
			for _, flag := range []string{"--authority-key", "--archive", "--data-device"} {
				if got, want := strings.Contains(errs, flag+" none"), strings.Contains(want, flag); got != want {
					t.Errorf("it offers %s none: %t, want %t:\n%s", flag, got, want, errs)
				}
			}
		})
	}
}

func TestTemplate_OffersNoneAfterWrongValue(t *testing.T) {
	for _, flag := range []string{"--authority-key", "--archive", "--data-device"} {
		if _, _, errs := template(t, cloudInitArgs(flag, "off")...); !strings.HasSuffix(errs, ", or none\n") {
			t.Errorf("%s off: the hint does not end with none: %s", flag, errs)
		}
	}
}

func TestTemplate_OmitsOnlyWhatIsNone(t *testing.T) {
	parts := map[string]string{
		"--authority-key": "_AUTHORITY_KEY=alias/etcd-prod\n", "--archive": "_ARCHIVE=s3://backups/prod\n", "--data-device": "\n      mount_volume\n",
	}
	for omitted := range parts {
		code, out, errs := template(t, cloudInitArgs(omitted, "none")...)
		if code != cli.ExitOK || errs != "" || strings.Contains(out, "=none") {
			t.Errorf("%s none: exit code %d, %s\n%s", omitted, code, errs, out)
		}
		for flag, text := range parts {
			if got, want := strings.Contains(out, text), flag != omitted; got != want {
				t.Errorf("%s none: it has %q: %t, want %t", omitted, text, got, want)
			}
		}
	}
	if code, out, errs := template(t, policyArgs("--archive", "none")...); code != cli.ExitOK || strings.Contains(out, "s3:") {
		t.Errorf("a policy without an archive: exit code %d, %s\n%s", code, errs, out)
	}
}

func TestTemplate_NamesAuthenticationOnlyIfOff(t *testing.T) {
	for flag, want := range map[string]string{"": "", "--authentication=on": "", "--authentication=off": "ETCD_APPLIANCE_AUTHENTICATION=false"} {
		code, data, errs := template(t, cloudInitArgs(strings.Fields(flag)...)...)
		if got := regexp.MustCompile(`\w+_AUTHENTICATION=.*`).FindString(data); code != cli.ExitOK || got != want {
			t.Errorf("%q: exit code %d, line %q, want %q\n%s", flag, code, got, want, errs)
		}
	}
}

func TestTemplate_ReplacesUnhealthyMemberUnlessOff(t *testing.T) {
	for flag, want := range map[string]string{"": "10m", "--replace-unhealthy-after=0": "off", "--replace-unhealthy-after=off": "off"} {
		_, data, _ := template(t, cloudInitArgs(strings.Fields(flag)...)...)
		if !strings.Contains(data, "_REPLACE_UNHEALTHY_AFTER="+want+"\n") {
			t.Errorf("%q: the user data lacks %s:\n%s", flag, want, data)
		}
		_, policy, _ := template(t, policyArgs(strings.Fields(flag)...)...)
		if strings.Contains(policy, "SetInstanceHealth") != (want != "off") {
			t.Errorf("%q: the policy does not match %s:\n%s", flag, want, policy)
		}
	}
}

func TestTemplate_WarnsOfOperatorPolicyThatNeedsParts(t *testing.T) {
	long := "--cluster-name " + strings.Repeat("x", 40)
	for flags, warns := range map[string]bool{"": false, long: true, long + " --part 1": false, long + " --part 2": false} {
		code, out, errs := template(t, strings.Fields("operator-policy --region eu-central-1 "+flags)...)
		if code != cli.ExitOK || !json.Valid([]byte(out)) || strings.Contains(errs, "--part 2") != warns {
			t.Errorf("%q: exit code %d, want a warning: %t\n%s", flags, code, warns, errs)
		}
	}
}

// People copy the examples.
func TestTemplate_ExamplesAreCompleteAndSafe(t *testing.T) {
	t.Chdir(t.TempDir())
	parent := newTemplateCommand()
	for _, cmd := range append(parent.Commands(), parent) {
		for line := range strings.Lines(strings.ReplaceAll(cmd.Example, "\\\n", "")) {
			code, out, errs := template(t, strings.Fields(line)[2:]...)
			if code != cli.ExitOK || strings.Contains(line, " none") {
				t.Errorf("%s: exit code %d, %s", line, code, errs)
			}
			out = regexp.MustCompile(`"NotResource": .*`).ReplaceAllString(out, "") // which allows nothing
			for _, anyGroup := range []string{"autoScalingGroupName/*", ":autoscaling:*:", ":ec2:*:"} {
				if strings.Contains(out, anyGroup) {
					t.Errorf("%s allows changes to other groups, with %s", line, anyGroup)
				}
			}
		}
	}
}

// TestTemplate_PrintsOrWritesEachTemplate does not check the whole content: the tests of the package templates do.
func TestTemplate_PrintsOrWritesEachTemplate(t *testing.T) {
	_, list, _ := template(t)
	for name, c := range map[string]struct {
		args []string
		has  string
	}{
		"cloudformation":  {nil, "AWS::EC2::LaunchTemplate"},
		"senza":           {nil, "Senza::StupsAutoConfiguration"},
		"terraform":       {nil, `resource "aws_autoscaling_group"`},
		"packer":          {nil, `source "amazon-ebs"`},
		"image-builder":   {nil, "AWS::ImageBuilder::Image"},
		"iam-policy":      {policyArgs("--hosted-zone", "Elephant.example.org.")[1:], `"releaseetcd.elephant.example.org"`},
		"operator-policy": {[]string{"--region", "eu-west-1", "--part", "1", "--permissions-boundary", "arn:aws:iam::123456789012:policy/a/b", "--alarm-topic", "arn:aws:sns:eu-west-1:123456789012:pager"}, `:pager"`},
		"key-policy":      {[]string{"--role", "arn:aws:iam::123456789012:role/etcd"}, `"arn:aws:iam::123456789012:root"`},
		"systemd":         {nil, "KillMode=process"},
		"cloud-init":      {cloudInitArgs()[1:], "  registry.example.org/etcd-appliance:1.0\n"},
	} {
		if !strings.Contains(list, name+" ") {
			t.Errorf("template does not list %s:\n%s", name, list)
		}
		code, out, errs := template(t, append([]string{name}, c.args...)...)
		if code != cli.ExitOK || errs != "" || !strings.Contains(out, c.has) {
			t.Errorf("template %s: exit code %d, %q, without %q:\n%s", name, code, errs, c.has, out)
		}
		file := filepath.Join(t.TempDir(), "file")
		code, nothing, _ := template(t, append([]string{name, "-o", file}, c.args...)...)
		if text, err := os.ReadFile(file); code != cli.ExitOK || nothing != "" || err != nil || string(text) != out {
			t.Errorf("template %s -o: exit code %d, stdout %q, file %q: %v", name, code, nothing, text, err)
		}
	}
}

// The values become lines of a file and words of a script that root runs.
func TestTemplate_RefusesTextForShell(t *testing.T) {
	for flag, value := range map[string]string{
		"cluster-name": "a", "hosted-zone": "example.org", "hosted-zone-id": "Z3M3LMPEXAMPLE", "bucket": "claims", "archive": "s3://backups/prod", "authority-key": "alias/etcd",
		"certificate-port": "2382", "etcd-version": "3.7.0-rc", "etcd-version-prev": "3.6.0-rc", "source": "https://example.org/a.tar.gz", "sha256": strings.Repeat("0", 64),
		"data-device": "/dev/disk/by-id/nvme-Amazon_EBS.1", "replace-unhealthy-after": "10m",
	} {
		if code, _, errs := template(t, cloudInitArgs("--sha256", strings.Repeat("0", 64), "--"+flag, value)...); code != cli.ExitOK {
			t.Errorf("--%s=%s: exit code %d, %s", flag, value, code, errs)
		}
		for _, more := range []string{"'", `"`, "\n", "$(id)", "`id`", "\\"} {
			if code, _, errs := template(t, cloudInitArgs("--"+flag, value+more)...); code != cli.ExitUsage || !strings.Contains(errs, "--"+flag) {
				t.Errorf("--%s=%q: exit code %d, %s", flag, value+more, code, errs)
			}
		}
	}
}

func TestTemplate_WritesModuleIntoDirectory(t *testing.T) {
	dir := t.TempDir() + "/etcd/"
	if code, out, errs := template(t, "terraform", "-o", dir); code != cli.ExitOK || out+errs != "" {
		t.Fatalf("exit code %d, %q, %q", code, out, errs)
	}
	for file, want := range map[string]string{"main.tf": "resource ", "variables.tf": "variable ", "outputs.tf": "output ", "README.md": "module "} {
		if text, err := os.ReadFile(dir + file); err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s has no %s: %v\n%s", file, want, err, text)
		}
	}
}

func TestTemplate_RejectsValuesThatDaemonRejects(t *testing.T) {
	for _, args := range [][]string{
		{"nothing"},
		cloudInitArgs("--source", ""),
		cloudInitArgs("--archive", "non"),
		cloudInitArgs("--authority-key", "off"),
		cloudInitArgs("--data-device", "root"),
		cloudInitArgs("--replace-unhealthy-after", "10"),
		cloudInitArgs("--archive", "none", "--restore-from", "s3://backups/old"),
		cloudInitArgs("--hosted-zone", "", "--archive", "none"), // no place for the claim
		cloudInitArgs("--source", "a'; rm -rf /"),
		cloudInitArgs("--source", "https://example.org/x", "--sha256", "abc"),
		cloudInitArgs("--source", "https://example.org/x"), // without a checksum
		cloudInitArgs("--source", "https://example.org/x", "--etcd-version", "new"),
		cloudInitArgs("--source", "example.org/x:1", "--data-device", "/dev/sdf'; reboot; '"),
		cloudInitArgs("--source", "example.org/x:1", "--archive", "s3://b/x\nETCD_APPLIANCE_PASS_ETCD_ENV=true"),
		cloudInitArgs("--source", "example.org/x:1", "--authority-key", "alias/x\nETCD_APPLIANCE_PASS_ETCD_ENV=true"),
		policyArgs("--cluster-name", "Release"),
		policyArgs("--hosted-zone", "Z3M3LMPEXAMPLE"),
		policyArgs("--hosted-zone-id", "elephant.example.org"),
		policyArgs("--group", "a:b"),
		policyArgs("--region", "eu-central1"),
		policyArgs("--bucket", "s3://x"),
		{"operator-policy", "--region", "eu-west-1", "--alarm-topic", "pager"},
		{"operator-policy", "--region", "eu-west-1", "--permissions-boundary", "arn:aws:iam::123456789012:role/etcd"},
		{"key-policy"}, // without a role
		{"key-policy", "--role", "etcd"},
		{"key-policy", "--role", "arn:aws:iam::123456789012:role/etcd", "--role-id", "etcd"},
		{"key-policy", "--role", "arn:aws:iam::123456789012:role/etcd", "--operator-role", "admin"},
	} {
		if code, out, errs := template(t, args...); code != cli.ExitUsage || errs == "" || strings.Contains(out, "Statement") {
			t.Errorf("template %q: exit code %d, want %d; stderr %q", args, code, cli.ExitUsage, errs)
		}
	}
}

// Auto Scaling accepts such names, and the policy must match exactly the group.
func TestTemplate_PolicyNamesAnyGroup(t *testing.T) {
	for _, tt := range []struct{ group, want string }{
		{"Etcd Prod/eu 1", "Etcd Prod/eu 1"}, {`a"b\c"`, `a"b\c"`}, {"cost-$5", "cost-${$}5"}, {"étcd & <co>", "étcd & <co>"}, {"etcd-*", "etcd-*"},
	} {
		code, out, errs := template(t, policyArgs("--group", tt.group, "--archive", "none")...)
		var policy struct {
			Statement []struct {
				Sid      string
				Resource string
			}
		}
		if err := json.Unmarshal([]byte(out), &policy); err != nil || code != cli.ExitOK {
			t.Errorf("%q: exit code %d, %s, %v", tt.group, code, errs, err)
			continue
		}
		for _, s := range policy.Statement {
			if _, name, _ := strings.Cut(s.Resource, ":autoScalingGroupName/"); s.Sid == "OwnGroup" && name != tt.want {
				t.Errorf("%q: the policy is for %q", tt.group, name)
			}
		}
	}
}

// The release script writes the stack template with this program. Here a stub writes down how the script calls it.
func TestTemplate_AcceptsArgumentsOfReleaseScript(t *testing.T) {
	script, err := os.ReadFile("../tools/release/dist.sh")
	if err != nil {
		t.Fatal(err)
	}
	_, function, _ := strings.Cut(string(script), "\nstack() {\n")
	function, _, found := strings.Cut(function, "\n}\n")
	dir := t.TempDir()
	stub := "mkdir bin && printf '#!/bin/sh\nprintf \"%%s\\n\" \"$@\" >args\n' >bin/etcd-appliance && chmod +x bin/etcd-appliance && touch x.tar.gz\n"
	bash := exec.Command("bash", "-euc", stub+function)
	bash.Args = append(bash.Args, "stack", "x.tar.gz")
	bash.Dir, bash.Env = dir, append(os.Environ(), "dist=.", "version=1.0", "RELEASES=https://example.org/v1.0/")
	if out, err := bash.CombinedOutput(); err != nil || !found {
		t.Fatalf("found %v: %v\n%s", found, err, out)
	}
	args, err := os.ReadFile(filepath.Join(dir, "args"))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	code, _, errs := template(t, strings.Split(strings.TrimSpace(string(args)), "\n")[1:]...)
	if text, _ := os.ReadFile("etcd-appliance_1.0_cloudformation.yaml"); code != cli.ExitOK || !strings.Contains(string(text), "Default: https://example.org/v1.0/x.tar.gz\n") {
		t.Errorf("exit code %d, %s", code, errs)
	}
}

// The units must not restart the daemon after the exit code of a wrong configuration, but after any other. A Go program that crashes
// exits with 2.
func TestUnits_RestartExceptAfterWrongConfiguration(t *testing.T) {
	for _, args := range [][]string{{"systemd"}, {"systemd", "--image", "registry.example.org/etcd-appliance:1.0"}} {
		_, unit, _ := template(t, args...)
		for _, line := range []string{"Restart=always", "StartLimitIntervalSec=0", "RestartPreventExitStatus=" + strconv.Itoa(cli.ExitUsage)} {
			if strings.Count(unit, "\n"+line+"\n") != 1 {
				t.Errorf("template %q has no line %s:\n%s", args, line, unit)
			}
		}
		// systemd does not restart a unit whose dependency failed.
		if strings.Contains(unit, "\nRequires") || strings.Contains(unit, "\nStateDirectory=") {
			t.Errorf("template %q has a hard dependency:\n%s", args, unit)
		}
	}
}

// A stack installs the release that its template names, and its daemons can use the archive and the key in its user data.
func TestTemplate_StackHasReleaseArchiveAndKey(t *testing.T) {
	cloud := instancetest.AtDesk(t)
	settings, err := awsclient.Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := template(t, "cloudformation", "--release", "s3://releases/x.tar.gz", "--sha256", strings.Repeat("0", 64))
	created, err := stack.Create(t.Context(), settings, "releaseetcd", text, map[string]string{
		"StackVersion": "releaseetcd", "HostedZone": "elephant.example.org",
		"VpcId": "vpc-1", "Subnets": "subnet-1", "ClientCidr": "10.0.0.0/16",
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := created.Update(t.Context(), map[string]string{"StackVersion": "other"}); err == nil || !strings.Contains(err.Error(), "StackVersionMustNotChange") {
		t.Errorf("an update with another name: %v", err)
	}
	var data string
	cloud.Do(func(c *awsfake.Cloud) { data, _ = c.IMDS(c.Instances()[0].ID).Get("user-data") })
	for _, want := range []string{"source='s3://releases/x.tar.gz'", "sha256='" + strings.Repeat("0", 64) + "'"} {
		if !strings.Contains(data, want) {
			t.Errorf("the user data lacks the release, %s", want)
		}
	}
	valueOf := func(variable string) string {
		_, value, _ := strings.Cut(data, variable+"=")
		value, _, _ = strings.Cut(value, "\n")
		return value
	}
	key, err := connect.Key(t.Context(), valueOf("ETCD_APPLIANCE_AUTHORITY_KEY"))
	if err == nil {
		_, err = key.CA(t.Context(), "test", authority.ForClients)
	}
	if err != nil {
		t.Errorf("the key of the user data: %v", err)
	}
	location := valueOf("ETCD_APPLIANCE_ARCHIVE")
	store, err := connect.Archive(t.Context(), location, "")
	if err != nil {
		t.Fatalf("%q: %v", location, err)
	}
	if err := cluster.CheckArchive(t.Context(), store); err != nil {
		t.Errorf("%s: %v", location, err)
	}
}

// Other user data replaces every instance, so the default must not even add an empty line. The
// operator's own setting comes last, because the last value of a variable counts.
func TestTemplate_StackRecoversOnlyOnRequest(t *testing.T) {
	for value, line := range map[string]string{"": "", "recover": "      ETCD_APPLIANCE_ON_QUORUM_LOSS=recover\n      ETCD_APPLIANCE_RECOVER_AFTER=15s\n"} {
		t.Run(value, func(t *testing.T) {
			cloud := instancetest.AtDesk(t)
			settings, err := awsclient.Settings(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			_, text, _ := template(t, "cloudformation", "--release", "s3://releases/x.tar.gz", "--sha256", strings.Repeat("0", 64))
			parameters := map[string]string{
				"StackVersion": "releaseetcd", "HostedZone": "elephant.example.org", "Tls": "off",
				"VpcId": "vpc-1", "Subnets": "subnet-1", "ClientCidr": "10.0.0.0/16", "Settings": "ETCD_APPLIANCE_RECOVER_AFTER=10m",
			}
			if value != "" {
				parameters["OnQuorumLoss"] = value
			}
			if _, err := stack.Create(t.Context(), settings, "releaseetcd", text, parameters); err != nil {
				t.Fatal(err)
			}
			var data string
			cloud.Do(func(c *awsfake.Cloud) { data, _ = c.IMDS(c.Instances()[0].ID).Get("user-data") })
			if want := "ETCD_APPLIANCE_STATUS_ADDRESS=0.0.0.0:2381\n" + line + "      ETCD_APPLIANCE_RECOVER_AFTER=10m\n"; !strings.Contains(data, want) {
				t.Errorf("the user data lacks %q:\n%s", want, data)
			}
		})
	}
}
