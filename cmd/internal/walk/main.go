// Walk takes a new cluster through its life, with only the program etcd-appliance and the public
// API of AWS. make aws-test runs it on an account, and make machine-test on booted machines:
// docs/dev/aws-test.md.
package main

import (
	"bufio"
	"context"
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// The names are fixed, so that a policy can name them in advance, and the next run finds what this
// one has left. Only stacks with the tag count as the walk's.
const (
	name      = "appliance-walk"
	groupName = "etcd-cluster-" + name
	hostName  = "etcd-drill-" + name // the stack, its role and its instance
	ownTag    = "etcd-appliance:walk"
)

// poll keeps the walk far below the request limits of AWS, which the daemons share.
const poll = 2 * time.Second

//go:embed policy.json
var policy string

type options struct {
	account, endpoint     string
	program, release      string
	subnets, instanceType string
	report, steps         string
	pauses, printsPolicy  bool
}

// walk is one run.
type walk struct {
	options
	aws       aws.Config
	partition string
	env       []string // of the program
	out       io.Writer
	answers   <-chan string

	application application
	observer    *observer
	results     []result
	// hadReleases says that the bucket of the releases existed before this run.
	hadReleases bool
	destroyed   []string // the instances of the last fault
}

func main() {
	var o options
	flag.StringVar(&o.account, "account", "", "the ID of the AWS account, which the credentials must belong to (required)")
	flag.StringVar(&o.endpoint, "endpoint", "", "the URL of a local cloud to use instead of AWS")
	flag.StringVar(&o.program, "program", "bin/etcd-appliance", "the program to test")
	flag.StringVar(&o.release, "release", "", "the release archive; without it, the program builds its own")
	flag.StringVar(&o.subnets, "subnets", "", "the subnets, as for create; without them, it uses the default VPC")
	flag.StringVar(&o.instanceType, "instance-type", "", "the instance type of the members, as for create")
	flag.StringVar(&o.report, "report", "aws-test.txt", "the file for the report")
	flag.StringVar(&o.steps, "steps", "", "run only these steps and those that they need, separated by commas")
	flag.BoolVar(&o.pauses, "pause", false, "wait for Enter before each step")
	flag.BoolVar(&o.printsPolicy, "policy", false, "only print what the walk needs in addition to the operator's policy")
	flag.Parse()
	w := &walk{options: o, out: os.Stdout, answers: linesOf(os.Stdin)}
	if err := w.run(interrupts()); err != nil {
		fmt.Fprintln(os.Stderr, "walk:", err)
		os.Exit(1)
	}
}

var errInterrupted = errors.New("interrupted")

// interrupts returns a context that the first signal ends, and one that the second ends.
func interrupts() (walking, cleaning context.Context) {
	signal.Ignore(syscall.SIGPIPE) // Ctrl-C also ends a program that reads the output, such as tee
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	cleaning, stopCleaning := context.WithCancelCause(context.Background())
	walking, stopWalking := context.WithCancelCause(cleaning)
	go func() {
		<-signals
		stopWalking(errInterrupted)
		<-signals
		stopCleaning(errInterrupted)
	}()
	return walking, cleaning
}

func linesOf(in io.Reader) <-chan string {
	lines := make(chan string)
	go func() {
		defer close(lines)
		for s := bufio.NewScanner(in); s.Scan(); {
			lines <- strings.TrimSpace(s.Text())
		}
	}()
	return lines
}

const notice = `This creates the cluster %[1]s in the account %[2]s, in %[3]s, breaks it in several ways, and
deletes it. It mostly runs four or five instances of 2 vCPUs, and touches nothing but the stacks %[1]s and
%[4]s, and what they create.

  Duration  about 2.5 hours for all steps, which is an estimate
  Cost      under 4 USD at list prices: about 0.45 USD an hour, and a day of the volumes in the Recycle Bin

After a failure or Ctrl-C it cleans up. If that is interrupted too, run it again.`

func (w *walk) run(walking, cleaning context.Context) error {
	steps, err := selectSteps(w.steps)
	if err = errors.Join(err, checkArguments(w.account, flag.Args())); err != nil {
		return err
	}
	if w.printsPolicy {
		_, err := io.WriteString(w.out, strings.ReplaceAll(policy, "ACCOUNT", w.account))
		return err
	}
	if err := w.signIn(walking); err != nil {
		return err
	}
	version, err := w.output(walking, "version")
	if err != nil {
		return err
	}
	left, err := w.leftovers(walking)
	if err != nil {
		return err
	}
	if w.hadReleases, err = w.hasBucket(walking, w.releases()); err != nil {
		return err
	}
	if left.needsCleanup() {
		return w.finishEarlierRun(walking, left)
	}
	w.say(notice, name, w.account, w.aws.Region, hostName)
	if !w.confirm(walking, "Start?") {
		return errCanceled
	}
	if err := os.WriteFile(w.report, nil, 0o600); err != nil { // a wrong path must not cost the result
		return err
	}
	w.observer = observe(walking, w.aws)
	failure := w.perform(walking, steps)
	seen := w.observer.stop()
	if failure != nil {
		w.say("\n%v", failure)
	}
	left, cleanupErr := w.cleanUp(cleaning)
	text := w.reportOf(string(version), seen, failure, left, cleanupErr)
	w.say("\n--- report, without details of your account, also in %s ---\n%s--- end of the report ---", w.report, text)
	w.list(left, cleanupErr)
	return errors.Join(failure, cleanupErr, os.WriteFile(w.report, []byte(text), 0o600))
}

var errCanceled = errors.New("canceled: nothing was changed")

func (w *walk) finishEarlierRun(ctx context.Context, left leftovers) error {
	w.say("Another run in the account %s is still in progress, or has left this:\n%s", w.account, left)
	if !w.confirm(ctx, "Delete it?") {
		return errCanceled
	}
	left, err := w.cleanUp(ctx)
	if err == nil {
		w.say("\nThe cleanup is complete. To start a new walk, run the command again.")
	}
	w.list(left, err)
	return err
}

func (w *walk) say(format string, args ...any) { fmt.Fprintf(w.out, format+"\n", args...) }

func (w *walk) confirm(ctx context.Context, question string) bool {
	answer := w.ask(ctx, question+" [y/N]")
	return answer == "y" || answer == "yes"
}

func (w *walk) ask(ctx context.Context, prompt string) string {
	w.say("\n%s", prompt)
	select {
	case answer := <-w.answers:
		return answer
	case <-ctx.Done():
		return ""
	}
}

// await repeats a check until it passes. At the end of ctx, it also returns what is missing.
func await(ctx context.Context, missing func() error) error {
	for {
		err := missing()
		if err == nil {
			return nil
		}
		if ended := sleep(ctx, poll); ended != nil {
			return errors.Join(ended, err)
		}
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
