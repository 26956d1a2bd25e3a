package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// fromLaptop runs a command that knows only the name of the stack. The other variables are for another cluster.
func fromLaptop(ctx context.Context, t *testing.T, r *rig.Rig, args string, code int, pattern string) error {
	cmd := exec.CommandContext(ctx, rigtest.Daemon(t), strings.Fields(args)...)
	cmd.Dir = t.TempDir()
	cmd.Env = append(r.Cloud.Env("admin@ada", ""), "AWS_EC2_METADATA_DISABLED=true", "ETCD_APPLIANCE_STACK=releaseetcd",
		"ETCDCTL_ENDPOINTS=http://127.0.0.1:9", "ETCD_APPLIANCE_ARCHIVE=s3://other/cluster", "PATH="+rigtest.Etcd(t)+"/bin")
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !regexp.MustCompile(pattern).Match(out) {
		return fmt.Errorf("%s: want the exit code %d and %s: %w\n%s", args, code, pattern, err, out)
	}
	return nil
}

func TestStack_NameIsEnough(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	// etcd logs the key of each slow request.
	r, v := rigtest.Start(ctx, t, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.6", EtcdArgs: []string{"--warning-unary-request-duration=1ns"}}, 3)
	expect := func(args string, code int, pattern string) {
		t.Helper()
		if err := fromLaptop(ctx, t, r, args, code, pattern); err != nil {
			t.Error(err)
		}
	}
	first := v.InService()[0]
	eventually(ctx, t, func() error { // the daemon logs only some of many similar lines
		err := withClient(ctx, first.Etcd.URL, r.Options().TLS, func(ctx context.Context, c *clientv3.Client) error {
			_, err := c.Put(ctx, "SECRET-key", "SECRET-value")
			return err
		})
		if log, _ := os.ReadFile(r.LogFile(first.ID)); err == nil && !strings.Contains(string(log), "SECRET-key") {
			return fmt.Errorf("%s has not logged the key", first.ID)
		}
		return err
	})
	if err := r.Archived(ctx); err != nil {
		t.Fatal(err)
	}
	eventually(ctx, t, func() error {
		return fromLaptop(ctx, t, r, "status", 0, `^Healthy\. 3 of 3(?s:.*)CloudWatch, \d+s old`)
	})
	expect("history SECRET-key", 0, `s ago(?s:.*)SECRET-value`)
	expect("archive list", 0, `archived \S+ ago`)
	expect("archive verify", 0, "the running cluster has the same data")
	expect("restore --out a.db", 0, "a.db")
	expect("revert --yes --prefix SECRET-none --at 1s", 0, "nothing to revert")
	expect("cert --user app", 1, "the cluster has no application app")
	expect("admit app --prefix /app/", 0, "may read and write /app/, and no other keys")
	expect("cert --user app", 0, "https://releaseetcd.elephant.example.org:2379")
	expect("ca", 0, "BEGIN CERTIFICATE")
	expect("allow arn:aws:iam::123456789012:role/app --user app", 0, "app")
	expect("etcdctl put SECRET-other 1 --yes", 0, "^OK\n$")
	expect("etcdctl del SECRET-other", 1, "Runs +etcdctl del(?s:.*)canceled")
	expect("snapshot save a.db", 0, "^cluster [^\n]*\nwrote revision")
	expect("logs --lines 1 "+first.ID, 0, `^\d{4}-[^\n]*\ni-\w+ has more lines than the last 1: raise --lines[^\n]*\n$`)
	expect("logs --since 1h "+first.ID, 0, `^(\d{4}-[^\n]*\n){101,}$`)
	expect("history releaseetcd SECRET-key", 0, `SECRET-value`)
	expect("history releaseetcd --prefix SECRET-", 0, `SECRET-value`)
	expect("history /a /b", 78, `"/b" is one key too many`)
	expect("snapshot save releaseetcd a.db", 0, "wrote revision .* to a.db")
	dns := " --nameserver " + r.Cloud.DNS()
	prompts := map[string]string{ // the first label of each plan
		"etcdctl del SECRET-other": "Runs", "replace " + first.ID: "Terminates", "admit app --prefix /other/": "Removes",
		"roll --to 3.7" + dns: "Upgrades", "drill" + dns: "Writes",
	}
	for change := range prompts {
		expect(change, 1, `releaseetcd \(account 123456789012, eu-central-1\): [^\n]*\? \[y/N\] (?s:.*)canceled: nothing was changed`)
	}
	prompts["allow arn:aws:iam::123456789012:role/app --remove"] = "Removes"
	expect("roll --to 3.6 --cancel --json"+dns, 0, `(?s)"changes": false.*Nothing to cancel`)
	for change, label := range prompts {
		expect(change+" --json", 0, `(?s)"account": "123456789012".*"dry_run": true,\s+"changes": true.*"label": "`+label)
	}
	for _, same := range []string{"etcdctl get SECRET-other --dry-run", "allow arn:aws:iam::123456789012:role/app --user app", "roll --to 3.6" + dns, "unlock"} {
		expect(same+" --json", 0, `"changes": false`)
	}
	expect("revert --prefix SECRET-none --at 1s --json", 0, `(?s)"changes": false,.*"revision": \d+`)
	expect("etcdctl get SECRET-other", 0, "^SECRET-other\n1\n$")
	expect("etcdctl auth status", 0, "Status: true")
	expect("allow --json", 0, `"user":"app"`)
	expect("apps", 0, `(?s)\napp .*role/app.*\(total\)`)
	expect("unlock", 0, "No member holds the upgrade lock")
	for _, line := range []string{"unlock", "archive verify s3://backups/releaseetcd", "revert s3://backups/releaseetcd --prefix SECRET-none --at 1s"} {
		expect(line+" --endpoints "+first.Etcd.URL+" --cluster-name releaseetcd --authority-key alias/etcd-releaseetcd", 0, "")
	}
	expect("recover", 1, "the cluster has a leader")
	expect("rekey --new-key alias/none", 1, "alias/none is not found")
	expect("roll --to 3.6 --yes --nameserver "+r.Cloud.DNS(), 0, "Every instance of releaseetcd runs etcd 3.6")
	expect("drill --nameserver "+r.Cloud.DNS(), 1, "(?s)terminate the leader.*canceled: nothing was changed")
	expect("restore --cluster --at 5m", 1, `\n  aws ssm start-session --region eu-central-1 --target i-\w+\n  sudo etcd-appliance restore --at=5m --cluster\n`)
	expect("status --stack other", 69, `no stack, cluster or auto-scaling group is named "other" in eu-central-1`)

	r.Cloud.SetOutage("logs", localcloud.Hanging)
	replaceOther(ctx, t, r, first.ID)
	r.Cloud.SetOutage("logs", localcloud.NoOutage)
	eventually(ctx, t, func() error { return fromLaptop(ctx, t, r, "events --json", 0, `"kind":"member",.*"joined as voter`) })

	if _, err := autoscaling.NewFromConfig(r.AWS("operator")).DeleteAutoScalingGroup(ctx, &autoscaling.DeleteAutoScalingGroupInput{
		AutoScalingGroupName: aws.String("releaseetcd"), ForceDelete: aws.Bool(true),
	}); err != nil {
		t.Fatal(err)
	}
	eventually(ctx, t, func() error { return fromLaptop(ctx, t, r, "status", 1, "^No current status") })
	expect("events --since 1h", 0,
		`(?s)leads cluster.*ended: revert --yes --at 1s, by \S.*admin/ada.*failed: recover.*canceled: drill`)
	_, streams := r.Cloud.LogGroup("eu-central-1", r.LogGroup())
	if leak := regexp.MustCompile(`.{0,200}SECRET`).FindString(fmt.Sprint(streams)); leak != "" || !strings.Contains(fmt.Sprint(streams[first.ID]), "request stats") {
		t.Errorf("CloudWatch has user data (%s), or lacks the log of etcd", leak)
	}
}

// The machines run a whole drill. Here another client deletes an acknowledged key, and the drill
// must leave no user behind when it fails.
func TestDrill_NoticesLostWrite(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, v := rigtest.Start(ctx, t, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7"}, 3)
	go withClient(ctx, v.InService()[0].Etcd.URL, r.Options().TLS, func(_ context.Context, c *clientv3.Client) error {
		if written := <-c.Watch(ctx, "etcd-appliance-drill/", clientv3.WithPrefix(), clientv3.WithRev(1)); len(written.Events) > 0 {
			c.Delete(ctx, string(written.Events[0].Kv.Key))
		}
		return nil
	})
	if err := fromLaptop(ctx, t, r, "drill --yes --nameserver "+r.Cloud.DNS(), 1, `(?s) 1\n.*FAILED.*1 acknowledged writes are lost`); err != nil {
		t.Error(err)
	}
	for args, want := range map[string]string{"auth status": "Status: true", "user list": "^root\n$"} {
		if err := fromLaptop(ctx, t, r, "etcdctl "+args, 0, want); err != nil {
			t.Error(err)
		}
	}
}
