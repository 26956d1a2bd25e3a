package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// defaultStack returns the cluster that the templates create by default: encrypted, archived, and with the lifecycle hooks. Its instances may do what the role
// of the templates permits.
func defaultStack(t *testing.T) rig.Options {
	t.Helper()
	return rig.Options{
		EtcdDir: docsServers(t), EtcdVersion: "3.7",
		Args:  []string{"--tag-interval=1s", certificatePort},
		Cloud: awsfake.Options{Fault: templateRole(t)},
	}
}

// TestDocs_CommandsWork runs the commands of every page on an instance of a default stack, in the order of the page.
func TestDocs_CommandsWork(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 3*hang) // a dozen pages share it, and each call of aws starts Python
	defer cancel()
	o := defaultStack(t)
	o.EtcdVersion = "3.6" // until docs/upgrading.md
	r, v := rigtest.Start(ctx, t, o, 3)
	ran := map[string]bool{} // several pages begin with the same command
	for _, page := range userPages(t) {
		list := slices.DeleteFunc(commandsOf(t, page), func(c command) bool {
			again := ran[c.text]
			ran[c.text] = true
			return c.reason != "" || again
		})
		if len(list) == 0 {
			continue
		}
		t.Run(filepath.Base(page), func(t *testing.T) {
			settle := func() { // the block before may have terminated an instance
				if _, err := r.WaitDNS(ctx, 3); err != nil {
					t.Fatal(err)
				}
			}
			settle()
			m := openMachine(ctx, t, r, &v.InService()[0], o.EtcdDir)
			m.run(connectsEtcdctl(t))
			for _, c := range list {
				settle()
				begun := time.Now()
				said := m.run(c.text)
				t.Logf("%s:%d (%s)\n%s%s", page, c.line, time.Since(begun).Round(time.Millisecond), c.text, said)
			}
		})
	}
}

// connectsEtcdctl returns the command of docs/scripts.md that connects a plain etcdctl.
func connectsEtcdctl(t *testing.T) string {
	t.Helper()
	for _, c := range commandsOf(t, filepath.Join(checkout, "docs", "scripts.md")) {
		if strings.Contains(c.text, "--user root > etcd.env") {
			return c.text
		}
	}
	t.Fatal("docs/scripts.md does not connect etcdctl")
	return ""
}

var awsAction = regexp.MustCompile(`"(autoscaling|ec2|logs|route53|s3):(\w+)"`)

// templateRole refuses each call of an instance that the policy of the templates does not permit, as AWS does. It does not look at resources.
func templateRole(t *testing.T) func(awsfake.Call) awsfake.Fault {
	t.Helper()
	permitted := map[string]bool{"s3:ListObjectsV2": true, "s3:HeadObject": true, "s3:CreateMultipartUpload": true, "s3:UploadPart": true, "s3:CompleteMultipartUpload": true}
	for _, zone := range []string{"", "--hosted-zone-id=Z3M3LMPEXAMPLE"} { // the stack knows the ID of its zone
		args := []string{"template", "iam-policy", "--cluster-name=releaseetcd", "--hosted-zone=elephant.example.org", "--archive=s3://backups/releaseetcd",
			"--log-group=/etcd-appliance/releaseetcd", "--group=releaseetcd", "--region=eu-central-1"}
		policy, err := exec.CommandContext(t.Context(), rigtest.Daemon(t), append(args, strings.Fields(zone)...)...).Output()
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range awsAction.FindAllStringSubmatch(string(policy), -1) {
			permitted[m[1]+":"+m[2]] = true
		}
	}
	return func(c awsfake.Call) (f awsfake.Fault) {
		refused := !permitted[c.Service+":"+c.Action]
		if in, ok := c.Input.(*autoscaling.CreateOrUpdateTagsInput); ok {
			refused = slices.ContainsFunc(in.Tags, func(tag types.Tag) bool {
				return !slices.Contains([]string{"etcd-version", "etcd-preflight"}, *tag.Key)
			})
		}
		if c.Service != "imds" && strings.HasPrefix(c.Caller, "i-") && refused {
			f.Err = awsfake.Error("AccessDenied", c.Caller+" is not authorized to perform: "+c.Service+":"+c.Action)
		}
		return f
	}
}

// TestDocs_RestoresFile restores a snapshot on an encrypted cluster: first over the running one, then after a total loss.
func TestDocs_RestoresFile(t *testing.T) {
	t.Parallel()
	servers, steps := docsServers(t), stepsFor(t, "backups.md", 1)
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, first := rigtest.Start(ctx, t, rig.Options{
		EtcdDir: servers, EtcdVersion: "3.7", Args: []string{"--on-total-loss=halt"},
	}, 3)
	const etcdctl = `
		cd /var/lib/etcd-appliance/tls && export ETCDCTL_CACERT=$PWD/ca.pem ETCDCTL_CERT=$PWD/root.pem ETCDCTL_KEY=$PWD/instance.key ETCDCTL_ENDPOINTS=https://127.0.0.1:2379
		cd; etcdctl `
	m := openMachine(ctx, t, r, &first.InService()[0], servers)
	// The file has an upgrade lock that no daemon here can release, as one from another group's upgrade does.
	m.run(etcdctl + `put order right
		etcdctl put _etcd-appliance/upgrade held
		etcdctl snapshot save /tmp/backup.db
		etcdctl del _etcd-appliance/upgrade
		gzip --keep /tmp/backup.db
		aws s3 mb s3://my-backups
		aws s3 cp /tmp/backup.db.gz s3://my-backups/
		etcdctl put order wrong`)
	before := first.ClusterIDs()[0]
	restored := func() *clusterview.View {
		t.Log(m.run("aws s3 cp s3://my-backups/backup.db.gz /var/tmp/snapshot.db\n" + steps[0]))
		if claim := r.Look(ctx).Claim; claim.State != "formed" {
			t.Fatalf("the command has ended, but the claim is %q: after a total loss now, the daemons would not halt", claim.State)
		}
		v, err := r.WaitHealthy(ctx, 3)
		if err != nil {
			t.Fatal(err)
		}
		if id := v.ClusterIDs()[0]; id == before {
			t.Fatalf("cluster %x still runs", id)
		}
		if said := m.run(etcdctl + `get order --print-value-only`); !strings.Contains(said, "right") {
			t.Fatalf("after the restore the value of the key is %q, want right", said)
		}
		before = v.ClusterIDs()[0]
		return v
	}
	destroy(ctx, t, r, restored().InService()...)
	replaced, err := r.Wait(ctx, func(v *clusterview.View) error {
		on := launching(v)
		if len(on) < 3 {
			return fmt.Errorf("%d instances run", len(on))
		}
		_, err := os.Stat(filepath.Join(r.Dir(), on[0].ID, "data"))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	m = openMachine(ctx, t, r, &launching(replaced)[0], servers)
	restored()
}

// docsServers returns the etcd servers. It skips the test if a program that the pages use is missing.
func docsServers(t *testing.T) string {
	t.Helper()
	servers := rigtest.Etcd(t)
	for _, program := range []string{"aws", "jq", "curl", "unshare", filepath.Join(servers, "bin", "etcdutl")} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("SKIPPED: the commands of the documentation are not tested: %v", err)
		}
	}
	return servers
}

// heldDaemon returns a script that runs the daemon, but waits while its disk has the file hold.
func heldDaemon(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "daemon.sh")
	script := "#!/bin/sh\nwhile [ -e hold ]; do sleep 0.1; done\nexec " + rigtest.Daemon(t) + " \"$@\"\n"
	if err := os.WriteFile(file, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	return file
}
