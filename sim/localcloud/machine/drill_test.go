package machine_test

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// TestDrill is a new user, who knows only the name of the stack. TestCluster waits for DNS as the default stack does.
func TestDrill(t *testing.T) {
	long(t)
	runCases(t, map[string]string{"Settings": "ETCD_APPLIANCE_DNS_PROPAGATION=0s;ETCD_APPLIANCE_DNS_TTL=2s"},
		testCase{"stack completes", completes},
		testCase{"refuses to lose keys of applications", refusesForeignKeys},
		testCase{"fails without a hook", failsWithoutHook},
		testCase{"passes, and the events explain it", passes},
		testCase{"fails without a permission", failsWithoutPermission},
		testCase{"lost quorum raises its alarm", alarmsWithoutQuorum},
	)
}

// operate runs a command outside the machines, and checks its exit code and its output.
func (c *cluster) operate(t *testing.T, args string, code int, patterns ...string) string {
	t.Helper()
	if strings.HasPrefix(args, "drill") {
		args += " --nameserver " + cloud.DNS()
	}
	cmd := exec.CommandContext(t.Context(), product, strings.Fields(args+" --stack "+c.name)...)
	cmd.Env, cmd.Stdin = append(cloud.Env("admin@ada", ""), "AWS_EC2_METADATA_DISABLED=true"), strings.NewReader("y\n")
	out, err := cmd.CombinedOutput()
	t.Logf("$ etcd-appliance %s\n%s", args, out)
	if cmd.ProcessState.ExitCode() != code {
		t.Fatalf("%v, want the exit code %d", err, code)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).Match(out) {
			t.Errorf("the output lacks %s", pattern)
		}
	}
	return string(out)
}

func (c *cluster) firing(at time.Time) []string { return cloud.Firing(region, c.group()+"-", at) }

// staysSilent checks the alarms for each minute that has started since a time.
func (c *cluster) staysSilent(t *testing.T, since time.Time) {
	t.Helper()
	for at := since.Add(time.Minute); time.Until(at) < time.Minute; at = at.Add(time.Minute) {
		if names := c.firing(at); len(names) > 0 {
			t.Errorf("%s fire after %s", names, at.Sub(since))
		}
	}
}

func (c *cluster) awaitSignal(t *testing.T) {
	t.Helper()
	c.until(t, patience, func(*clusterview.View) error {
		if signal := cloud.Signal(c.name); signal != "SUCCESS" {
			return fmt.Errorf("the signal is %q", signal)
		}
		return nil
	})
}

func completes(t *testing.T, c *cluster) {
	c.awaitSignal(t)
	c.operate(t, "archive list", 0, "full snapshot")
	if out := sh(t, c.leader(t), "etcd-appliance status --stack "+c.name+" || true"); !strings.Contains(out, "Last decisions") {
		t.Errorf("an instance does not ask its own daemon:\n%s", out)
	}
}

func refusesForeignKeys(t *testing.T, c *cluster) {
	c.operate(t, "drill --total-loss --yes", 1, "has not started.*application keys: 1")
}

func failsWithoutHook(t *testing.T, c *cluster) {
	groups, group, hook := autoscaling.NewFromConfig(cloud.AWS(region)), aws.String(c.group()), aws.String(rig.TerminatingHook)
	if _, err := groups.DeleteLifecycleHook(t.Context(), &autoscaling.DeleteLifecycleHookInput{AutoScalingGroupName: group, LifecycleHookName: hook}); err != nil {
		t.Fatal(err)
	}
	c.operate(t, "drill", 1, "lacks the lifecycle hook "+*hook)
	if _, err := groups.PutLifecycleHook(t.Context(), &autoscaling.PutLifecycleHookInput{
		AutoScalingGroupName: group, LifecycleHookName: hook, LifecycleTransition: aws.String(awsfake.Terminating),
		HeartbeatTimeout: aws.Int32(300), DefaultResult: aws.String("CONTINUE"),
	}); err != nil {
		t.Fatal(err)
	}
}

func passes(t *testing.T, c *cluster) {
	if _, err := c.client(t).Delete(t.Context(), keptKey); err != nil {
		t.Fatal(err)
	}
	c.operate(t, "drill --total-loss", 0, `(?m)^terminate all 3.* 0$`, "PASSED")
	c.operate(t, "status", 0, `^Healthy`, `Read from CloudWatch, \d+s old`)
	c.operate(t, "events", 0, `(?s)started: drill --total-loss, by [^\n]*assumed-role/admin/ada.* remove member.* joined as voter.*`+
		`TOTAL LOSS.* restore the data[^\n]*automatic.* leads cluster.* ended: drill`)
	put(t, c.client(t), keptKey, c.name)
	kB, err := strconv.Atoi(strings.TrimSpace(sh(t, c.leader(t), `awk '/VmRSS/ {print $2}' /proc/$(cat /var/lib/etcd-appliance/daemon.lock)/status`)))
	t.Logf("the daemon of the leader, which has restored the cluster, has %d MiB (%v)", kB>>10, err)

	policy, err := exec.Command(product, "template", "drill-host").Output()
	for _, action := range cloud.Actions("admin@ada") {
		permission := strings.NewReplacer("ListObjectsV2", "ListBucket", "HeadBucket", "ListBucket").Replace(action)
		if !strings.Contains(string(policy), `"`+permission+`"`) {
			t.Errorf("the role of the drill lacks %s (%v)", permission, err)
		}
	}
}

func failsWithoutPermission(t *testing.T, c *cluster) {
	defer cloud.Deny(c.group(), "CompleteLifecycleAction")()
	// The replacement must have booted and called AWS before the step ends.
	out := c.operate(t, "drill --step-timeout "+patience.String(), 1, "FAILED: terminate a follower", "CompleteLifecycleAction.*AccessDenied")
	_, report, _ := strings.Cut(out, "--- report")
	report, _, _ = strings.Cut(report, "--- end")
	if detail := regexp.MustCompile(`i-0|\d+\.\d+\.\d+\.\d+|arn:|` + c.name + "|" + region + "|" + awsfake.AccountID).FindString(report); detail != "" {
		t.Errorf("the report contains %s", detail)
	}
	if strings.Contains(out, "step 4 of") {
		t.Error("the drill has continued after a failure")
	}
}

func alarmsWithoutQuorum(t *testing.T, c *cluster) {
	stopped, begun := c.machines()[:2], time.Now()
	if names := c.firing(begun); slices.Contains(names, "no-quorum") {
		t.Fatalf("%s fire already", names)
	}
	if names := c.firing(begun.Add(5 * time.Minute)); !slices.Contains(names, "no-quorum") {
		t.Errorf("after 5 minutes of silence, only %s would fire", names)
	}
	for _, m := range stopped {
		sh(t, m, "systemctl stop etcd-appliance")
	}
	c.until(t, 5*time.Minute, func(*clusterview.View) error {
		if names := c.firing(time.Now()); !slices.Contains(names, "no-quorum") {
			return fmt.Errorf("only %s fire", names)
		}
		return nil
	})
	t.Logf("the alarm fires after %s", time.Since(begun).Round(time.Second))
	c.operate(t, "status", 1, `^Quorum lost`)
	for _, m := range stopped {
		sh(t, m, "systemctl start etcd-appliance")
	}
}
