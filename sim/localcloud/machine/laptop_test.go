package machine_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

// laptop runs commands in an empty directory, without a route to the machines.
type laptop struct {
	*cluster
	program []string
	release []string // the flag that names one
	dir     string
	caller  string
	ready   time.Time // when create has returned
}

var laptopNetwork = sync.OnceValues(machine.Laptop)

func laptopOf(t *testing.T, c *cluster) *laptop {
	t.Helper()
	enter, err := laptopNetwork()
	if err != nil {
		t.Fatal(err)
	}
	return &laptop{cluster: c, program: append(slices.Clone(enter), cmp.Or(os.Getenv("INSTALLED"), product)), dir: t.TempDir(), caller: "admin@lena"}
}

// TestLaptop runs the whole life of a cluster with the commands of the README. With INSTALLED, it
// uses that program, which builds its own release.
func TestLaptop(t *testing.T) {
	long(t)
	l := laptopOf(t, &cluster{name: "prod", parameters: map[string]string{"HostedZone": "etcd-prod.internal"}, stopWatching: func() {}})
	l.caller = "admin@noor" // nobody else, so that its requests can be told apart
	cloud.Record()
	if os.Getenv("INSTALLED") == "" {
		l.release = []string{"--release", release}
	}
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"failed create names its cause", l.fails}, {"create", l.creates}, {"admit", l.admits}, {"update", l.updates}, {"revert", l.reverts},
		{"no alarm", l.isQuiet}, {"recover after a dropped connection", l.recovers}, {"delete and create again", l.returns}, {"purge", l.purges},
	} {
		if !t.Run(step.name, step.run) {
			if l.Watcher != nil {
				l.explain(t)
			}
			l.delete(t)
			return
		}
	}
	policy, err := exec.CommandContext(t.Context(), product, "template", "operator-policy", "--region", region, "--account", awsfake.AccountID).Output()
	if err != nil {
		t.Fatal(err)
	}
	iamtest.Allows(t, "the operator", string(policy), cloud.TakeRequests(l.caller),
		"cloudformation:CreateStack", "cloudformation:ExecuteChangeSet", "kms:PutKeyPolicy", "s3:DeleteObjectVersion", "ssm:SendCommand")
}

// checkRole evaluates what the instances have requested since the last call with the policy of their stack.
func (l *laptop) checkRole(t *testing.T, expected ...string) {
	t.Helper()
	iamtest.Allows(t, "the instances", cloud.Stacks().PolicyOf(l.name), cloud.TakeRequests(l.group()), expected...)
}

func (l *laptop) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, l.program[0], slices.Concat(l.program[1:], args)...)
	cmd.Dir, cmd.Env = l.dir, append(cloud.Env(l.caller, ""), "AWS_EC2_METADATA_DISABLED=true", "PATH="+os.Getenv("PATH"))
	for _, variable := range os.Environ() { // for the Go toolchain
		if strings.HasPrefix(variable, "GO") || strings.HasPrefix(variable, "GIT_") || strings.HasPrefix(variable, "HOME=") {
			cmd.Env = append(cmd.Env, variable)
		}
	}
	return cmd
}

// run checks the exit code and the output of a command.
func (l *laptop) run(t *testing.T, input string, code int, pattern string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	cmd := l.command(ctx, args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	t.Logf("$ etcd-appliance %s\n%s", strings.Join(args, " "), out)
	if cmd.ProcessState.ExitCode() != code || !regexp.MustCompile("(?s)"+pattern).Match(out) {
		t.Fatalf("%v, want the exit code %d and %s", err, code, pattern)
	}
	return string(out)
}

// signalAt signals a command once it has printed a text, and waits for its end.
func (l *laptop) signalAt(t *testing.T, text string, signal os.Signal, args ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	cmd := l.command(ctx, args...)
	_, inErr := cmd.StdinPipe() // it stays open, as a terminal does
	out, outErr := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	var before, after strings.Builder
	for !strings.HasSuffix(before.String(), text) {
		if _, err := io.CopyN(&before, out, 1); err != nil {
			t.Fatalf("%v without %q:\n%s", cmd.Wait(), text, &before)
		}
	}
	signalErr := cmd.Process.Signal(signal)
	_, readErr := io.Copy(&after, out)
	t.Logf("$ etcd-appliance %s\n%s[%s]%s\n%v", strings.Join(args, " "), &before, signal, &after, cmd.Wait())
	if err := errors.Join(signalErr, readErr, ctx.Err()); err != nil {
		t.Fatal(err)
	}
}

func (l *laptop) fails(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { // the stack would wait for 30 minutes
		defer close(done)
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			if _, streams := cloud.LogGroup(region, "/etcd-appliance/prod"); strings.Contains(fmt.Sprint(streams["events"]), "installation failed") {
				cloud.Stacks().ShortenTimeout(time.Second)
			}
		}
		cloud.Stacks().ShortenTimeout(0)
	}()
	defer func() { cancel(); <-done }()
	l.run(t, "y\n", 1, `ended in ROLLBACK_COMPLETE\n[^\n]*cause: i-\w+: the installation failed[^\n]*does not match the configured SHA-256`,
		"create", "prod", "--instances", "1", "--set", "Source="+machine.ArchiveURL, "--set", "SourceSha256="+strings.Repeat("0", 64))
	l.checkRole(t, "logs:PutLogEvents")
}

func (l *laptop) creates(t *testing.T) {
	cloud.FailFirstLaunch(l.group())
	l.run(t, "y\n", 0, `operator: arn:aws:iam::\d+:role/people/admin.*the failed stack.*USD.*Authentication Failure.*prod is ready.*https://prod.etcd-prod.internal:2379`, append([]string{
		"create", "prod", "--email", "you@example.org", "--instances", "1",
	}, l.release...)...)
	l.ready = time.Now()
}

// isQuiet checks the alarms for the first ten minutes, from the moment at which the stack had its signal.
func (l *laptop) isQuiet(t *testing.T) {
	const beforeReady = 4 * time.Second // create polls every 3 s
	time.Sleep(time.Until(l.ready.Add(10 * time.Minute)))
	for after := -beforeReady; after < 10*time.Minute; after += time.Second {
		if names := l.firing(l.ready.Add(after)); len(names) > 0 {
			t.Fatalf("%s fire %s after create", names, after)
		}
	}
}

func (l *laptop) purges(t *testing.T) {
	l.stopWatching()
	l.run(t, "prod\n", 0, "Deleted the hosted zone.*Deleted the bucket prod-bucket.*in 30 days.*Deleted the log group.*prod is deleted and purged", "delete", "--stack", "prod", "--purge")
	l.checkRole(t, "cloudformation:SignalResource", "s3:GetObject")
}

func (l *laptop) admits(t *testing.T) {
	l.run(t, "", 0, `through Systems Manager.*The user app may read and write.*export ETCDCTL_CACERT=`, "admit", "app", "--prefix", "/app/", "--stack", "prod")
	l.tls = l.identity(t)
	l.watch(map[string]string{region: l.group()})
	l.forms(t)
}

func (l *laptop) identity(t *testing.T) *tls.Config {
	identity, err := tlsfiles.Open(tlsfiles.Files{CA: filepath.Join(l.dir, "ca.pem"), Cert: filepath.Join(l.dir, "app.pem"), Key: filepath.Join(l.dir, "app.key")})
	if err != nil {
		t.Fatal(err)
	}
	return identity.Client("")
}

func (l *laptop) updates(t *testing.T) {
	first := l.leader(t).ID
	cloud.Stacks().PublishImage("ami-02")
	l.run(t, "", 0, "Nothing to change", "update", "--stack", "prod")
	l.run(t, "y\n", 0, `InstanceCount from 1 to 3.*are not replaced.*updated and healthy`, "update", "--stack", "prod", "--instances", "3")
	if _, stays := l.settles(t, patience).Instance(first); !stays || len(l.machines()) != 3 {
		t.Errorf("want 3 instances, including %s", first)
	}
}

func (l *laptop) reverts(t *testing.T) {
	const key = "/app/$(reboot) {{ssm:a}} 'b' \"c\"\n"
	client := l.client(t)
	put(t, client, key, "old")
	put(t, client, "/other/key", "old")
	time.Sleep(2 * time.Second) // the archive has whole seconds
	at := time.Now().UTC().Format(time.RFC3339)
	time.Sleep(2 * time.Second)
	put(t, client, key, "new")
	put(t, client, "/other/key", "new")
	l.run(t, "", 0, "reverted 2 keys", "revert", "--stack", "prod", "--prefix", key, "--prefix", "/other/", "--at", at, "--apply")
	if got, err := client.Get(t.Context(), key); err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "old" {
		t.Errorf("%v, %v", got, err)
	}
	l.run(t, "", 78, "no keys selected", "revert", "--stack", "prod", "--at", at)
	l.run(t, "", 0, `ended: revert[^\n]*admin/noor, through Systems Manager`, "events", "--stack", "prod")
}

func (l *laptop) recovers(t *testing.T) {
	machines := l.machines()
	machines[0].PowerCut() // or they would leave the cluster
	machines[1].PowerCut()
	if _, err := ec2.NewFromConfig(cloud.AWS(region)).TerminateInstances(t.Context(), &ec2.TerminateInstancesInput{InstanceIds: []string{machines[0].ID, machines[1].ID}}); err != nil {
		t.Fatal(err)
	}
	eventually(t, patience, machines[2], "curl -s http://127.0.0.1:2381/status | grep -q 'for good'")
	l.signalAt(t, "?", os.Kill, "recover", "--stack", "prod")
	l.run(t, "y\n", 0, "resuming the same command, which was started on "+machines[2].ID+".*Keeps +all writes.*The new cluster is serving", "recover", "--stack", "prod")
	l.until(t, patience, func(v *clusterview.View) error { return v.Settled(3) })
	l.intact(t)
}

// returns has a client write until the last member has stopped.
func (l *laptop) returns(t *testing.T) {
	var log writelog.Log
	client, n := l.client(t), 0
	stop := writelog.Repeat(t.Context(), 50*time.Millisecond, func(ctx context.Context) {
		n++
		log.Put(ctx, client, time.Second, fmt.Sprint("/app/last/", n), "")
	})
	defer stop()
	l.run(t, "y\n", 1, "canceled: nothing was changed", "delete", "--stack", "prod")
	l.run(t, "prod\n", 0, "Keeps +the archive.*The archive ends at.*prod is deleted", "delete", "--stack", "prod")
	stop()
	l.checkRole(t, "autoscaling:CompleteLifecycleAction", "kms:Sign", "route53:ChangeResourceRecordSets", "s3:PutObject")
	l.run(t, "y\n", 0, "on 3 m6i.large.*restored from s3://.*prod is ready", append([]string{"create", "prod"}, l.release...)...)
	l.settles(t, patience)
	l.intact(t)
	acked := log.Progress().Acked
	t.Logf("%d writes were acknowledged during the deletion", acked)
	if lost, err := log.Lost(t.Context(), l.client(t), "/app/last/"); err != nil || acked == 0 || len(lost) > 0 {
		t.Errorf("of %d acknowledged writes, these are lost: %v, %v", acked, lost, err)
	}
}
