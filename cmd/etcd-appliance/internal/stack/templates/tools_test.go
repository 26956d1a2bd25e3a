package templates

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
)

// tool returns the path of an external program. It skips the test only if the program is not
// installed: one that does not start, such as a shim without anything behind it, fails the test.
func tool(t *testing.T, name, source string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED: external programs take seconds (-short)")
	}
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skipf("SKIPPED: no %s (%s), so this template is NOT CHECKED by an external program: %v", name, source, err)
	}
	return path
}

const (
	fromDebian = "Debian package"
	fromPyPI   = "PyPI"
)

// run runs a program and returns its exit code and its output.
func run(t *testing.T, stdin string, program string, args ...string) (code int, output string) {
	t.Helper()
	var out bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &out
	cmd.Env = append(os.Environ(), "CHECKPOINT_DISABLE=1") // or Terraform and Packer look for updates
	err := cmd.Run()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return exit.ExitCode(), out.String()
	}
	if err != nil {
		t.Fatal(err)
	}
	return 0, out.String()
}

func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestTemplatesPassCfnLint checks against AWS's own schemas of all resources, which cfn-lint holds.
func TestTemplatesPassCfnLint(t *testing.T) {
	t.Parallel()
	lint := tool(t, "cfn-lint", fromPyPI)
	// cfn-lint takes seconds to start, so it gets all files at once.
	// senza inserts its arguments, so a condition on one of them has a constant result.
	args := []string{"--format", "parseable", "--ignore-checks", "W8003", "--"}
	var unignored, planted []string
	for name, text := range map[string]string{"cloudformation.yaml": CloudFormation(), "senza.yaml": renderSenza(t, "vpc-0123456789abcdef0", "subnet-0a", "subnet-0b", "subnet-0c")} {
		const ignored = "ignore_checks: [E3016]"
		if !strings.Contains(text, ignored) {
			t.Fatalf("%s does not ignore E3016", name)
		}
		args = append(args, write(t, name, text))
		unignored = append(unignored, write(t, name, strings.ReplaceAll(text, ignored, "ignore_checks: []")))
		planted = append(planted, write(t, name, strings.Replace(text, "HeartbeatTimeout: 900", "HeartbeatTimeout: soon", 1)))
	}
	_, out := run(t, "", lint, slices.Concat(args, unignored, planted)...)
	for line := range strings.Lines(out) {
		// The template ignores one check; without that, only the known finding may appear.
		file, _, _ := strings.Cut(line, ":")
		known := slices.Contains(unignored, file) && strings.Contains(line, "'AutoScalingInstanceRefresh' was unexpected")
		if strings.TrimSpace(line) != "" && !known && !slices.Contains(planted, file) {
			t.Error(line)
		}
	}
	for _, file := range planted {
		if !strings.Contains(out, file+":") {
			t.Errorf("cfn-lint accepts a heartbeat of 'soon' in %s", filepath.Base(file))
		}
	}
}

func TestUnits_PassSystemdAnalyze(t *testing.T) {
	t.Parallel()
	analyze := tool(t, "systemd-analyze", fromDebian)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	daemon := Unit(Values{})
	container := Unit(Values{Source: "registry.example.org/etcd-appliance:1.0"})
	// The programs need not be here: any that is will do. Nor need docker's unit.
	programs := regexp.MustCompile(`/usr/bin/(etcd-appliance|docker) `)
	for name, text := range map[string]string{"etcd-appliance.service": daemon, "etcd-appliance-container.service": container} {
		text = strings.ReplaceAll(programs.ReplaceAllString(text, self+" "), "Requires=docker.service\n", "")
		if code, out := run(t, "", analyze, "verify", "--man=no", write(t, name, text)); code != 0 || out != "" {
			t.Errorf("%s: systemd-analyze verify exits with %d:\n%s", name, code, out)
		}
		if _, out := run(t, "", analyze, "verify", "--man=no", write(t, name, strings.Replace(text, "RestartSec=1", "RestartSek=1", 1))); !strings.Contains(out, "RestartSek") {
			t.Errorf("%s: systemd-analyze accepts RestartSek:\n%s", name, out)
		}
	}
	// The exposure is 15 of 100: the network of the host, and the exceptions that the unit explains.
	code, out := run(t, "", analyze, "security", "--offline=true", "--no-pager", "--threshold=15", write(t, "etcd-appliance.service", daemon))
	if code != 0 {
		t.Errorf("systemd-analyze security exits with %d:\n%s", code, out)
	}
}

func TestUserData_PassesCloudInitSchema(t *testing.T) {
	t.Parallel()
	cloudInit := tool(t, "cloud-init", fromDebian)
	image := fullValues
	image.Source, image.DataDevice = "registry.example.org/etcd-appliance:1.0", "/dev/sdf"
	for _, v := range []Values{fullValues, image} {
		text := CloudInit(v)
		if code, out := run(t, "", cloudInit, "schema", "--config-file", write(t, "user-data", text)); code != 0 {
			t.Errorf("%s: cloud-init schema ends with %d:\n%s", v.Source, code, out)
		}
		if code, _ := run(t, "", cloudInit, "schema", "--config-file", write(t, "user-data", strings.Replace(text, "write_files:", "write_files: 1 #", 1))); code == 0 {
			t.Error("cloud-init accepts write_files that are not a list")
		}
	}
}

// TestInstallScript_PassesBash only checks the syntax of the install script. Running it needs an instance.
func TestInstallScript_PassesBash(t *testing.T) {
	t.Parallel()
	onVolume := fullValues
	onVolume.DataDevice = "/dev/sdf"
	if code, out := run(t, render("install.sh", fullValues.fields())+render("install.sh", onVolume.fields()), tool(t, "bash", fromDebian), "-n"); code != 0 {
		t.Errorf("bash -n ends with %d:\n%s", code, out)
	}
}

// TestInstallScript_ReadsDeviceNameFromDisk runs the part of the script for images without the udev rule of Amazon. The NVMe disk is
// fake: one returns its name for the namespace, the other for the controller.
func TestInstallScript_ReadsDeviceNameFromDisk(t *testing.T) {
	t.Parallel()
	bash := tool(t, "bash", fromDebian)
	tool(t, "python3", fromDebian)
	v := fullValues
	v.DataDevice = "/dev/sdf"
	functions, _, found := strings.Cut(render("install.sh", v.fields()), "\n# find_volume ")
	if !found {
		t.Fatal("the script has no function find_volume")
	}
	for source, answer := range map[string]string{"the namespace": "(0, 384, b'sdf')", "the controller": "(1, 3072, b'/dev/sdf')"} {
		kernel := write(t, "sitecustomize.py", `
import ctypes, fcntl
class Command(ctypes.Structure): # struct nvme_admin_cmd of linux/nvme_ioctl.h
    _fields_ = [(n, t) for n, t in [('opcode', ctypes.c_uint8), ('flags', ctypes.c_uint8), ('rsvd1', ctypes.c_uint16), ('nsid', ctypes.c_uint32),
        ('cdw2', ctypes.c_uint32), ('cdw3', ctypes.c_uint32), ('metadata', ctypes.c_uint64), ('addr', ctypes.c_uint64),
        ('metadata_len', ctypes.c_uint32), ('data_len', ctypes.c_uint32), ('cdw10', ctypes.c_uint32), ('rest', ctypes.c_uint32 * 7)]]
def ioctl(disk, request, command):
    c = Command.from_buffer_copy(command)
    cns, at, name = `+answer+`
    assert (request, c.opcode, c.data_len, len(command)) == (0xC0484E41, 6, 4096, 72)
    answer = bytearray(4096)
    if c.cdw10 == cns:
        answer[at:at + 32] = name.ljust(32)
    ctypes.memmove(c.addr, bytes(answer), 4096)
fcntl.ioctl = ioctl
`)
		script := "export PYTHONPATH=" + filepath.Dir(kernel) + "\n" + functions + "\nebs_name /dev/null\n"
		if code, out := run(t, script, bash); code != 0 || out != "sdf\n" {
			t.Errorf("name from %s: exits with %d, %q", source, code, out)
		}
	}
}

// request is an AWS call, by default by the role of the daemon.
type request = localcloud.Request

func TestPolicy_PassesIAMSimulator(t *testing.T) {
	t.Parallel()
	checkPolicy(t, IAMPolicy(fullValues), fullValues)
	byName := fullValues
	byName.HostedZoneID, byName.PeerSecurityGroup, byName.ReplaceUnhealthyAfter, byName.ArchiveURL = "", "", "", ""
	byName.RestoreFrom = "s3://production/main"
	checkPolicy(t, IAMPolicy(byName), byName)
	byName.ReplaceUnhealthyAfter = "off"
	checkPolicy(t, IAMPolicy(byName), byName)
}

// checkPolicy checks that the policy allows the calls of the daemon, and denies similar ones.
func checkPolicy(t *testing.T, policy string, v Values) {
	t.Helper()
	const other = "arn:aws:route53:::hostedzone/ZOTHER"
	zone := "arn:aws:route53:::hostedzone/" + v.HostedZoneID
	if v.HostedZoneID == "" {
		zone = "arn:aws:route53:::hostedzone/ZANY"
	}
	name := v.ClusterName + "." + v.HostedZone
	change := func(zone, action, kind string, names ...string) request {
		return request{Action: "route53:ChangeResourceRecordSets", Resource: zone, Context: map[string]any{
			"route53:ChangeResourceRecordSetsActions": []string{action}, "route53:ChangeResourceRecordSetsRecordTypes": []string{kind},
			"route53:ChangeResourceRecordSetsNormalizedRecordNames": names,
		}}
	}
	group := func(name string) string {
		return "arn:aws:autoscaling:" + v.Region + ":" + v.Account + ":autoScalingGroup:1b2c:autoScalingGroupName/" + name
	}
	ingress := func(id string) string { return "arn:aws:ec2:" + v.Region + ":" + v.Account + ":security-group/" + id }
	allowed := []request{
		{Action: "ec2:DescribeInstances", Resource: "*"},
		{Action: "autoscaling:DescribeAutoScalingGroups", Resource: "*"},
		{Action: "autoscaling:DescribeAutoScalingInstances", Resource: "*"},
		{Action: "autoscaling:DescribeLifecycleHooks", Resource: "*"},
		{Action: "autoscaling:CompleteLifecycleAction", Resource: group(v.Group)},
		{Action: "autoscaling:RecordLifecycleActionHeartbeat", Resource: group(v.Group)},
		{Action: "route53:ListResourceRecordSets", Resource: zone},
		change(zone, "CREATE", "A", name), change(zone, "DELETE", "A", name),
		change(zone, "CREATE", "SRV", "_etcd._tcp."+name, "_etcd-client._tcp."+name, "_etcd-server._tcp."+name),
		change(zone, "CREATE", "SRV", "_etcd-client-ssl._tcp."+name, "_etcd-client-ssl-http._tcp."+name, "_etcd-server-ssl._tcp."+name), change(zone, "DELETE", "SRV", "_etcd-client._tcp."+name),
		change(zone, "CREATE", "TXT", "_etcd-bootstrap."+name),
	}
	denied := []request{
		change(zone, "UPSERT", "A", name), change(zone, "CREATE", "CNAME", name), change(zone, "CREATE", "A", "other."+v.HostedZone),
		change(zone, "CREATE", "A", name, "other."+v.HostedZone), // a batch with an own name and a foreign one
		change(zone, "DELETE", "TXT", "_etcd-bootstrap.other."+v.HostedZone),
		{Action: "route53:ChangeResourceRecordSets", Resource: zone},
		{Action: "autoscaling:CompleteLifecycleAction", Resource: group("another")},
		{Action: "autoscaling:SetInstanceHealth", Resource: group("another")},
		{Action: "autoscaling:CreateOrUpdateTags", Resource: group("another"), Context: map[string]any{"aws:TagKeys": []string{"etcd-version"}}},
		{Action: "autoscaling:CreateOrUpdateTags", Resource: group(v.Group), Context: map[string]any{"aws:TagKeys": []string{"etcd-version", "etcd-authority-key"}}},
		{Action: "autoscaling:TerminateInstanceInAutoScalingGroup", Resource: group(v.Group)},
		{Action: "autoscaling:UpdateAutoScalingGroup", Resource: group(v.Group)},
		{Action: "ec2:TerminateInstances", Resource: "arn:aws:ec2:" + v.Region + ":" + v.Account + ":instance/i-0a"},
		{Action: "route53:DeleteHostedZone", Resource: zone},
		{Action: "ec2:AuthorizeSecurityGroupIngress", Resource: ingress("sg-another")},
		{Action: "ec2:AuthorizeSecurityGroupEgress", Resource: ingress(cmp.Or(v.PeerSecurityGroup, "sg-0a"))},
		{Action: "autoscaling:SetInstanceHealth", Resource: strings.Replace(group("another"), v.Region, "eu-west-1", 1)},
	}
	if v.HostedZoneID != "" {
		allowed = append(allowed, request{Action: "route53:GetHostedZone", Resource: zone})
		denied = append(denied, change(other, "CREATE", "A", name), request{Action: "route53:ListResourceRecordSets", Resource: other})
	} else {
		allowed = append(allowed, request{Action: "route53:ListHostedZonesByName", Resource: "*"})
	}
	if bucket := "arn:aws:s3:::" + v.Bucket; v.Bucket != "" {
		claim := bucket + "/etcd-appliance/" + v.ClusterName + "/claim"
		list := func(prefix string) request {
			return request{Action: "s3:ListBucket", Resource: bucket, Context: map[string]any{"s3:prefix": prefix}}
		}
		allowed = append(allowed, request{Action: "s3:GetObject", Resource: claim}, request{Action: "s3:PutObject", Resource: claim},
			request{Action: "s3:ListBucket", Resource: bucket}, // S3 checks this to decide whether it may reveal that an object is missing
			list("etcd-appliance/"+v.ClusterName+"/claim"))
		denied = append(denied, request{Action: "s3:DeleteObject", Resource: claim}, list(""), list("etcd-appliance/other/"),
			request{Action: "s3:PutObject", Resource: bucket + "/etcd-appliance/other/claim"}, request{Action: "s3:GetObject", Resource: bucket + "/secret"})
	}
	if bucket, folder, ok := strings.Cut(strings.TrimPrefix(v.RestoreFrom, "s3://"), "/"); ok {
		bucket = "arn:aws:s3:::" + bucket
		object := bucket + "/" + folder + "/events/1"
		allowed = append(allowed, request{Action: "s3:GetObject", Resource: object},
			request{Action: "s3:ListBucket", Resource: bucket, Context: map[string]any{"s3:prefix": folder + "/events/"}})
		denied = append(denied, request{Action: "s3:PutObject", Resource: object}, request{Action: "s3:GetObject", Resource: bucket + "/other/1"})
	}
	if bucket, folder, _ := strings.Cut(strings.TrimPrefix(v.ArchiveURL, "s3://"), "/"); bucket != "" {
		bucket = "arn:aws:s3:::" + bucket
		events := bucket + "/" + folder + "/events/00000000000000c1/00000000000000000001.zst"
		list := func(prefix string) request {
			return request{Action: "s3:ListBucket", Resource: bucket, Context: map[string]any{"s3:prefix": prefix}}
		}
		// Only the parts of a large object come without a condition.
		put := func(condition map[string]any) request {
			return request{Action: "s3:PutObject", Resource: events, Context: condition}
		}
		allowed = append(allowed, put(map[string]any{"s3:ObjectCreationOperation": "true", "s3:if-none-match": "*"}),
			put(map[string]any{"s3:ObjectCreationOperation": "false"}), request{Action: "s3:GetObject", Resource: events},
			request{Action: "s3:AbortMultipartUpload", Resource: events}, list(folder+"/events/"), request{Action: "s3:ListBucket", Resource: bucket})
		denied = append(denied, put(map[string]any{"s3:ObjectCreationOperation": "true"}), request{Action: "s3:DeleteObject", Resource: events}, request{Action: "s3:DeleteObjectVersion", Resource: events},
			request{Action: "s3:PutLifecycleConfiguration", Resource: bucket}, request{Action: "s3:PutBucketPolicy", Resource: bucket},
			list("other/"), request{Action: "s3:GetObject", Resource: bucket + "/other/events/1"})
		for _, name := range []string{"access/copies/1", "trust/key/1.json"} {
			overwrite := put(map[string]any{"s3:ObjectCreationOperation": "true"})
			overwrite.Resource = bucket + "/" + folder + "/" + name
			denied = append(denied, overwrite)
		}
	}
	onlyIf := func(wanted bool, r request) {
		if wanted {
			allowed = append(allowed, r)
		} else {
			denied = append(denied, r)
		}
	}
	logGroup, stacks := "arn:aws:logs:"+v.Region+":"+v.Account+":log-group:", "arn:aws:cloudformation:"+v.Region+":"+v.Account+":stack/"
	const stream = ":log-stream:events"
	for action, part := range map[string]string{"CreateLogGroup": "", "PutRetentionPolicy": "", "CreateLogStream": stream, "PutLogEvents": stream, "GetLogEvents": stream} {
		onlyIf(v.LogGroup != "", request{Action: "logs:" + action, Resource: logGroup + "/etcd-appliance/" + v.ClusterName + part})
		onlyIf(false, request{Action: "logs:" + action, Resource: logGroup + "/etcd-appliance/" + v.ClusterName + "2" + part})
	}
	alarms := "arn:aws:cloudwatch:" + v.Region + ":" + v.Account + ":alarm:etcd-cluster-" + v.ClusterName
	onlyIf(v.LogGroup != "", request{Action: "cloudwatch:SetAlarmState", Resource: alarms + "-certificate-expires"})
	onlyIf(false, request{Action: "cloudwatch:SetAlarmState", Resource: alarms + "-no-quorum"})
	onlyIf(v.SignalStack != "", request{Action: "cloudformation:SignalResource", Resource: stacks + "etcd/1b2c"})
	onlyIf(false, request{Action: "cloudformation:SignalResource", Resource: stacks + "another/1b2c"})
	onlyIf(v.Login, request{Action: "ssmmessages:OpenDataChannel", Resource: "*"})
	peers := []request{
		{Action: "ec2:DescribeSecurityGroups", Resource: "*"},
		{Action: "ec2:AuthorizeSecurityGroupIngress", Resource: ingress(cmp.Or(v.PeerSecurityGroup, "sg-0a"))},
		{Action: "ec2:RevokeSecurityGroupIngress", Resource: ingress(cmp.Or(v.PeerSecurityGroup, "sg-0a"))},
	}
	reboot := func(tag, value string) request {
		return request{
			Action: "ec2:RebootInstances", Resource: "arn:aws:ec2:" + v.Region + ":" + v.Account + ":instance/i-0a",
			Context: map[string]any{"aws:ResourceTag/" + tag: value, "ec2:ResourceTag/" + tag: value},
		}
	}
	const groupTag = "aws:autoscaling:groupName"
	onlyIf(false, reboot(groupTag, "another"))
	onlyIf(false, reboot(groupTag, v.Group+"2"))
	onlyIf(false, reboot("Name", v.Group)) // in no group
	// In another region, a group of the same name is another cluster, unless this one spans regions.
	inOwnRegions := func(wanted bool, r request) {
		onlyIf(wanted, r)
		r.Resource = strings.Replace(r.Resource, v.Region, "eu-west-1", 1)
		onlyIf(wanted && v.PeerSecurityGroup != "", r)
	}
	inOwnRegions(true, reboot(groupTag, v.Group))
	inOwnRegions(v.ReplaceUnhealthyAfter != "off", request{Action: "autoscaling:SetInstanceHealth", Resource: group(v.Group)})
	inOwnRegions(true, request{
		Action: "autoscaling:CreateOrUpdateTags", Resource: group(v.Group),
		Context: map[string]any{"aws:TagKeys": []string{"etcd-version"}},
	})
	if v.PeerSecurityGroup != "" {
		allowed = append(allowed, peers...)
	} else {
		denied = append(denied, peers...)
	}
	for i, answer := range iamtest.Evaluate(t, policy, append(allowed, denied...)) {
		r := append(allowed, denied...)[i]
		if want := i < len(allowed); (answer == "Allowed") != want {
			t.Errorf("%s on %s %v: %s, want allowed: %t", r.Action, r.Resource, r.Context, answer, want)
		}
	}
}
