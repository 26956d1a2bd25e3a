package machine_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/stack"
)

const (
	walkName   = "appliance-walk"
	walkCaller = "admin@noor" // nobody else, so that its requests can be told apart
)

// walker is a run of the program of make aws-test, on a laptop.
type walker struct {
	*laptop // for the rig's own commands
	cmd     *exec.Cmd
	in      io.Writer
	lines   chan string
	report  string // the file

	printed string    // during the last step
	ready   time.Time // when create has returned
}

var walkProgram, _ = filepath.Abs("../../../bin/walk") // the working directory exists

// startWalk differs from make aws-test in the endpoint and the credentials. With INSTALLED, it uses
// that program, which builds its own release.
func startWalk(t *testing.T, flags ...string) *walker {
	t.Helper()
	l := laptopOf(t, &cluster{name: walkName, parameters: map[string]string{"HostedZone": "etcd-" + walkName + ".internal"}, stopWatching: func() {}})
	w := &walker{laptop: l, lines: make(chan string, 100_000), report: filepath.Join(l.dir, "report.txt")}
	operator, program := *l, len(l.program)-1
	operator.caller, operator.program = walkCaller, append(slices.Clone(l.program[:program]), walkProgram)
	flags = append(flags, "--account", awsfake.AccountID, "--endpoint", cloud.URL(), "--program", l.program[program], "--report", w.report)
	if os.Getenv("INSTALLED") == "" {
		flags = append(flags, "--release", release)
	}
	w.cmd = operator.command(t.Context(), flags...)
	w.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C reaches a whole group
	in, inErr := w.cmd.StdinPipe()
	out, outErr := w.cmd.StdoutPipe()
	w.in, w.cmd.Stderr = in, w.cmd.Stdout
	if err := errors.Join(inErr, outErr, w.cmd.Start()); err != nil {
		t.Fatalf("%v: run make machine-test", err)
	}
	go func() {
		defer close(w.lines)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			fmt.Println(time.Now().Format(time.TimeOnly), "|", lines.Text())
			w.lines <- lines.Text()
		}
	}()
	return w
}

// readUntil returns what the walk prints up to a line that matches, and whether there is one.
func (w *walker) readUntil(t *testing.T, pattern string) (text string, isFound bool) {
	t.Helper()
	for timeout := time.After(3 * patience); ; {
		select {
		case line, isOpen := <-w.lines:
			text += line + "\n"
			if !isOpen || regexp.MustCompile(pattern).MatchString(line) {
				return text, isOpen
			}
		case <-timeout:
			t.Fatalf("the walk has not printed %s in time", pattern)
		}
	}
}

// answer waits for a line, and types one.
func (w *walker) answer(t *testing.T, pattern, input string) string {
	t.Helper()
	text, isFound := w.readUntil(t, pattern)
	if !isFound {
		t.Fatalf("the walk has ended without %s", pattern)
	}
	fmt.Fprintln(w.in, input)
	return text
}

// end checks the exit code of the walk, and the rest of its output.
func (w *walker) end(t *testing.T, code int, pattern string) {
	t.Helper()
	text, _ := w.readUntil(t, "$^.")
	if err := w.cmd.Wait(); w.cmd.ProcessState.ExitCode() != code {
		t.Errorf("%v, want the exit code %d", err, code)
	}
	mustMatch(t, "the end of the output", text, pattern)
}

func mustMatch(t *testing.T, what, text, pattern string) {
	t.Helper()
	if !regexp.MustCompile("(?s)" + pattern).MatchString(text) {
		t.Errorf("%s lacks %s", what, pattern)
	}
}

// TestWalk runs the walk of make aws-test. It pauses between the steps, where the rig adds what
// only it can cause or see. STEPS selects steps.
func TestWalk(t *testing.T) {
	if !alone(t) {
		return
	}
	cloud.Record()
	before := cloud.Inventory()
	w := startWalk(t, "--pause", "--steps", os.Getenv("STEPS"))
	mustMatch(t, "the notice", w.answer(t, `^Start\?`, "y"), "Duration.*hours.*Cost.*USD")
	for {
		text, _ := w.readUntil(t, "^Press Enter for the step|^== Cleaning up|^--- report")
		_, name, isStep := strings.Cut(text, "Press Enter for the step ")
		if !isStep {
			break
		}
		name, w.printed = strings.TrimSpace(name), ""
		t.Run(name, w.beside(name))
		if w.printed == "" {
			t.Fatalf("the step %s has not run", name)
		}
	}
	w.stopWatching()
	w.end(t, 0, "PASSED.*This remains:\n  KMS key[^\n]*pending[^\n]*\n+$")
	leftNothing(t, before)
	report := w.anonymousReport(t)
	var expected []string
	if os.Getenv("STEPS") == "" {
		expected = []string{"cloudformation:CreateStack", "cloudformation:ExecuteChangeSet", "kms:PutKeyPolicy", "s3:DeleteObjectVersion", "ssm:SendCommand"}
		mustMatch(t, "the report", report, `\ntotal-loss +passed +\S+ +\d+ +[\d.]+ s\n.*in cancel, the update's new instance went first.*PASSED: 13 of 13`)
	}
	keptToPolicies(t, expected...)
}

// beside returns a step with the rig's part in it.
func (w *walker) beside(name string) func(*testing.T) {
	for _, s := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"failed-create", w.failsToCreate},
		{"create", w.creates},
		{"update", w.updates},
		{"rollback", w.stepsWhole},
		{"cancel", w.cancels},
		{"lost-majority", func(t *testing.T) { w.wasQuiet(t); w.step(t) }},
		{"delete", w.withRole("autoscaling:CompleteLifecycleAction", "kms:Sign", "route53:ChangeResourceRecordSets", "s3:PutObject")},
		{"purge", w.withRole("cloudformation:SignalResource", "s3:GetObject")},
	} {
		if s.name == name {
			return s.run
		}
	}
	return w.step
}

// step lets the walk continue for one step.
func (w *walker) step(t *testing.T) {
	t.Helper()
	fmt.Fprintln(w.in)
	w.printed, _ = w.readUntil(t, `^== \S+ has passed after|^step \S+: `)
	if !strings.Contains(w.printed, " has passed after") {
		t.Fail()
		if w.Watcher != nil {
			w.explain(t)
		}
		t.FailNow()
	}
}

// withRole returns a step after which the requests of the instances are evaluated with the policy
// of their stack.
func (w *walker) withRole(expected ...string) func(*testing.T) {
	return func(t *testing.T) {
		w.step(t)
		iamtest.Allows(t, "the instances", cloud.Stacks().PolicyOf(w.name), cloud.TakeRequests(w.group()), expected...)
	}
}

// failsToCreate ends the 30 minutes for which the stack waits, once the instance has given up.
func (w *walker) failsToCreate(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			if _, streams := cloud.LogGroup(region, "/etcd-appliance/"+w.name); strings.Contains(fmt.Sprint(streams["events"]), "installation failed") {
				cloud.Stacks().ShortenTimeout(time.Second)
			}
		}
		cloud.Stacks().ShortenTimeout(0)
	}()
	defer func() { cancel(); <-done }()
	w.withRole("logs:PutLogEvents")(t)
	mustMatch(t, "the output", w.printed, `ended in ROLLBACK_COMPLETE\n[^\n]*cause: i-\w+: the installation failed`)
}

// creates also starts the rig's watch.
func (w *walker) creates(t *testing.T) {
	failed := ""
	if cloud.Stacks().ID(w.name) != "" {
		failed = "the failed stack.*"
	}
	w.step(t)
	w.ready = time.Now()
	mustMatch(t, "the output", w.printed, `operator role: arn:aws:iam::\d+:role/people/admin.*`+failed+`USD.*is ready`)
	signer := cloud.AWS(region)
	signer.Credentials = credentials.NewStaticCredentialsProvider("admin@rig", awsfake.SecretKey, "")
	var err error
	if w.tls, err = rig.ClientTLS(t.Context(), signer, "alias/etcd-"+w.name, w.name, "root"); err != nil {
		t.Fatal(err)
	}
	w.watch(map[string]string{region: w.group()})
}

func (w *walker) stepsWhole(t *testing.T) { w.staysWhole(t, func() { w.step(t) }) }

func (w *walker) updates(t *testing.T) {
	stop := w.followStatus(t, time.Now())
	w.stepsWhole(t)
	mustShow(t, stop(), "Updating")
}

func (w *walker) cancels(t *testing.T) {
	w.stepsWhole(t)
	mustMatch(t, "the output", w.printed, `Terminating i-\w+ first.*is rolled back and healthy`)
}

// wasQuiet checks the alarms for the first ten minutes, from the moment at which the stack had its signal.
func (w *walker) wasQuiet(t *testing.T) {
	const beforeReady = 4 * time.Second // create polls every 3 s
	for after := -beforeReady; after < min(10*time.Minute, time.Since(w.ready)); after += time.Second {
		if names := w.firing(w.ready.Add(after)); len(names) > 0 {
			t.Errorf("%s fire %s after create", names, after)
			return
		}
	}
}

// anonymousReport returns the report, and checks that it has nothing of the account.
func (w *walker) anonymousReport(t *testing.T) string {
	t.Helper()
	report, err := os.ReadFile(w.report)
	if err != nil {
		t.Fatal(err)
	}
	details := `\bi-0|\d+\.\d+\.\d+\.\d+|arn:|sg-|vpc-|subnet-|s3://|[0-9a-f]{8}-[0-9a-f]{4}-|noor|` + region + "|" + awsfake.AccountID
	if detail := regexp.MustCompile(details).Find(report); detail != nil {
		t.Errorf("the report contains %s", detail)
	}
	return string(report)
}

// leftNothing compares the whole account with its inventory before the walk. KMS deletes no key
// immediately, and an instance needs a moment to shut down.
func leftNothing(t *testing.T, before []string) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Second) {
		after := slices.DeleteFunc(cloud.Inventory(), expires)
		if slices.Equal(after, slices.DeleteFunc(slices.Clone(before), expires)) {
			return
		}
		if time.Now().After(deadline) {
			t.Errorf("the account had\n%s\nand now has\n%s", strings.Join(before, "\n"), strings.Join(after, "\n"))
			return
		}
	}
}

// expires reports whether AWS deletes a resource of the inventory by itself, and not sooner.
func expires(line string) bool {
	return strings.HasPrefix(line, "key pending deletion") || strings.HasPrefix(line, "volume in the Recycle Bin")
}

// keptToPolicies evaluates the program's requests with the operator's policy alone, and the walk's
// own with the policy that it prints too.
func keptToPolicies(t *testing.T, expected ...string) {
	t.Helper()
	policy := operatorPolicy(t, walkName)
	iamtest.Allows(t, "the operator", policy, cloud.TakeRequests(walkCaller), expected...)
	more, err := exec.CommandContext(t.Context(), walkProgram, "--account", awsfake.AccountID, "--policy").Output()
	if err != nil {
		t.Fatal(err)
	}
	iamtest.Allows(t, "the walk", joinPolicies(t, policy, string(more)), cloud.TakeRequests(walkCaller+localcloud.WalkSuffix), "cloudformation:ListStacks")
}

// TestInterruptedWalk stops the walk in four ways, at four steps, in an account with another
// cluster's resources.
func TestInterruptedWalk(t *testing.T) {
	long(t)
	for _, c := range []struct {
		name, steps, at string
		stop            func(*testing.T, *walker)
	}{
		{"a step fails", "create", `\(Group\): create in progress`, func(t *testing.T, w *walker) {
			cloud.Stacks().ShortenTimeout(time.Second)
			w.end(t, 1, "Cleaning up.*create +FAILED.*FAILED: etcd-appliance create has exited with 1.*This remains:\n  KMS key[^\n]*pending[^\n]*\nwalk: ")
			w.anonymousReport(t)
		}},
		{"Ctrl-C while the first cluster forms", "failed-create", `\(Group\): create in progress`, func(t *testing.T, w *walker) {
			w.signal(t, syscall.SIGINT)
			w.end(t, 1, "Cleaning up.*failed-create +FAILED.*FAILED: interrupted.*This remains:\n  KMS key[^\n]*pending[^\n]*\nwalk: step failed-create: interrupted")
			w.anonymousReport(t)
		}},
		{"Ctrl-C twice while the host boots", "application", `^\$ etcd-appliance admit`, func(t *testing.T, w *walker) {
			w.signal(t, syscall.SIGINT)
			w.readUntil(t, "^Deleting the stack etcd-drill")
			w.signal(t, syscall.SIGINT)
			w.end(t, 1, "THE CLEANUP IS INCOMPLETE.*This remains:.*stack in the state CREATE_COMPLETE: "+walkName+".*run the command again")
			w.anonymousReport(t)
			finishWalk(t)
		}},
		{"killed during an update", "update", `\(Group\): update in progress|\(LaunchTemplate\): update complete`, func(t *testing.T, w *walker) {
			w.signal(t, syscall.SIGKILL)
			w.end(t, -1, "")
			finishWalk(t)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if !alone(t) {
				return
			}
			cloud.Record()
			addNeighbour(t)
			before := cloud.Inventory()
			w := startWalk(t, "--steps", c.steps)
			w.answer(t, `^Start\?`, "y")
			w.answer(t, c.at, "")
			c.stop(t, w)
			leftNothing(t, before)
			keptToPolicies(t, "kms:ScheduleKeyDeletion")
		})
	}
}

func (w *walker) signal(t *testing.T, s syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(-w.cmd.Process.Pid, s); err != nil {
		t.Fatal(err)
	}
}

func finishWalk(t *testing.T) {
	t.Helper()
	w := startWalk(t)
	mustMatch(t, "the list", w.answer(t, `^Delete it\?`, "y"), "stack in the state [A-Z_]+: "+walkName+"\n")
	w.end(t, 0, "The cleanup is complete.*This remains:\n  KMS key[^\n]*pending[^\n]*\n+$")
}

// addNeighbour creates what a cluster with a similar name has, without its machines. The bucket of
// the releases is its own.
func addNeighbour(t *testing.T) {
	t.Helper()
	c := newCluster(nil)
	c.name, c.parameters["StackVersion"] = walkName+"-2", walkName+"-2"
	cloud.FailFirstLaunch(c.group())
	if _, err := stack.Create(t.Context(), cloud.AWS(region), c.name, template(t), c.parameters); err != nil {
		t.Fatal(err)
	}
	_, groupErr := autoscaling.NewFromConfig(cloud.AWS(region)).UpdateAutoScalingGroup(t.Context(), &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String(c.group()), MinSize: aws.Int32(0), DesiredCapacity: aws.Int32(0),
	})
	client, bucket := s3Client(), "etcd-appliance-"+awsfake.AccountID+"-"+region
	_, bucketErr := client.CreateBucket(t.Context(), &s3.CreateBucketInput{
		Bucket: &bucket, CreateBucketConfiguration: &s3types.CreateBucketConfiguration{LocationConstraint: region},
	})
	_, err := client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: aws.String(c.name + "/" + checksum + ".tar.gz"), Body: strings.NewReader("release")})
	if err := errors.Join(groupErr, bucketErr, err); err != nil {
		t.Fatal(err)
	}
}
