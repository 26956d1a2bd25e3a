package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
)

// step is a part of the cluster's life.
type step struct {
	name  string
	needs string // the earlier step without which it cannot run
	run   func(*walk, context.Context) error
	// isRead says that it ends with a healthy cluster, and a reading of the application.
	isRead bool
	// destroys says that it can lose writes at first. The cluster is healthy once those are back.
	destroys bool
}

var allSteps = []step{
	{name: "failed-create", run: (*walk).failCreate},
	{name: "create", run: (*walk).create},
	{name: "application", needs: "create", run: (*walk).startApplication, isRead: true},
	{name: "update", needs: "application", run: (*walk).update, isRead: true},
	{name: "rollback", needs: "application", run: (*walk).rollBack, isRead: true},
	{name: "cancel", needs: "application", run: (*walk).cancel, isRead: true},
	{name: "replace", needs: "application", run: (*walk).replace, isRead: true},
	{name: "reboot", needs: "application", run: (*walk).rebootMajority, isRead: true},
	{name: "lost-majority", needs: "application", run: (*walk).loseMajority, isRead: true, destroys: true},
	{name: "total-loss", needs: "application", run: (*walk).loseAll, isRead: true, destroys: true},
	{name: "delete", needs: "application", run: (*walk).delete},
	{name: "create-again", needs: "delete", run: (*walk).createAgain, isRead: true},
	{name: "purge", needs: "create", run: (*walk).purge},
}

// stepTimeout only detects a hang. CloudFormation waits 30 minutes for a cluster that does not form.
const stepTimeout = 75 * time.Minute

// selectSteps returns the named steps with those that they need, in their order; all without a name.
func selectSteps(names string) ([]step, error) {
	wanted := map[string]bool{}
	for next := range strings.SplitSeq(names, ",") {
		for next != "" {
			i := slices.IndexFunc(allSteps, func(s step) bool { return s.name == next })
			if i < 0 {
				return nil, fmt.Errorf("there is no step %q: docs/dev/aws-test.md lists them", next)
			}
			wanted[next], next = true, allSteps[i].needs
		}
	}
	return slices.DeleteFunc(slices.Clone(allSteps), func(s step) bool { return len(wanted) > 0 && !wanted[s.name] }), nil
}

// result is what a step has measured.
type result struct {
	step    string
	took    time.Duration
	reading *writelog.Reading // nil if the application was not read
	passed  bool
}

// perform stops at the first failure.
func (w *walk) perform(ctx context.Context, steps []step) error {
	for n, s := range steps {
		if w.pauses {
			w.ask(ctx, "Press Enter for the step "+s.name)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		w.say("\n== step %d of %d: %s", n+1, len(steps), s.name)
		w.observer.begin(s.name)
		begun := time.Now()
		reading, err := w.performOne(ctx, &s)
		w.results = append(w.results, result{s.name, time.Since(begun), reading, err == nil})
		if err != nil {
			// Ctrl-C also reaches the program, whose exit can come first.
			return fmt.Errorf("step %s: %w", s.name, cmp.Or(sleep(ctx, time.Second), err))
		}
		w.say("== %s has passed after %s", s.name, time.Since(begun).Round(time.Second))
	}
	return nil
}

// broken is a guarantee that does not hold. It has no text from the account, so the report shows it.
type broken string

func (b broken) Error() string { return string(b) }

func (w *walk) performOne(ctx context.Context, s *step) (*writelog.Reading, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	w.application.safe = allWrites
	if err := s.run(w, ctx); err != nil || !s.isRead {
		return nil, err
	}
	if !s.destroys {
		if _, err := w.awaitHealthy(ctx); err != nil {
			return nil, err
		}
	}
	r, err := w.read(ctx, s.name)
	if err != nil {
		return nil, err
	}
	if err := judge(r, w.application.safe); err != nil || !s.destroys {
		return r, err
	}
	return r, w.bringBack(ctx, s.name)
}

// judge checks that the first safe writes are not lost. The report shows the waits without judging
// them, because they also measure the host.
func judge(r *writelog.Reading, safe int) error {
	if r.Lost > 0 && r.FirstLost < safe {
		return broken("the cluster has lost acknowledged writes that had to survive")
	}
	return nil
}

// creation returns the arguments of a create. The volumes of all replaced instances would cost more
// in seven days than the whole walk.
func (w *walk) creation(flags ...string) []string {
	args := append([]string{"create", name, "--tag", ownTag + "=true", "--set", "KeepVolumesDays=1"}, flags...)
	if w.subnets != "" {
		args = append(args, "--subnets", w.subnets)
	}
	if w.instanceType != "" {
		args = append(args, "--instance-type", w.instanceType)
	}
	return args
}

func (w *walk) releaseFlags() []string {
	if w.release == "" {
		return nil
	}
	return []string{"--release", w.release}
}

// failCreate names a release that does not exist, which only the instance can find out.
func (w *walk) failCreate(ctx context.Context) error {
	missing := fmt.Sprintf("https://s3.%s.amazonaws.com/%s/%s/missing.tar.gz", w.aws.Region, w.releases(), name)
	return w.expectCreation(ctx, 1, `cause: i-\w+: the installation failed[^\n]*curl`,
		"--instances", "1", "--set", "Source="+missing, "--set", "SourceSha256="+strings.Repeat("0", 64))
}

func (w *walk) create(ctx context.Context) error {
	return w.expectCreation(ctx, 0, "USD.*"+name+" is ready.*https://"+name, append(w.releaseFlags(), "--instances", "3")...)
}

// expectCreation keeps the first output, which shows the account as it was before the walk.
func (w *walk) expectCreation(ctx context.Context, code int, pattern string, flags ...string) error {
	out, err := w.types(ctx, "y", code, pattern, w.creation(flags...)...)
	w.observer.note(func(s *seen) { s.created = cmp.Or(s.created, out) })
	return err
}

func (w *walk) update(ctx context.Context) error {
	before, err := w.awaitHealthy(ctx)
	if err != nil {
		return err
	}
	if err := w.previewClients(ctx); err != nil {
		return err
	}
	if err := w.expect(ctx, "y", 0, "are all replaced.*is updated and healthy", "update", name, "--etcd-arg=--election-timeout=1500"); err != nil {
		return err
	}
	_, err = w.awaitHealthy(ctx, before...)
	return err
}

// rollBack has a value that only etcd can refuse.
func (w *walk) rollBack(ctx context.Context) error {
	const cause = `is rolled back and healthy.*ended in UPDATE_ROLLBACK_COMPLETE\n[^\n]*cause: [^\n]*election-timeout`
	if err := w.expect(ctx, "y", 1, cause, "update", name, "--etcd-arg=--election-timeout=10"); err != nil {
		return err
	}
	return w.expect(ctx, "", 0, "are all replaced", "update", name, "--etcd-arg=--election-timeout=2000", "--dry-run")
}

// cancel has a new member that votes, but that no client and no daemon reaches. No command follows
// its update, as after aws cloudformation deploy. It is canceled before a daemon gives the voter up.
func (w *walk) cancel(ctx context.Context) error {
	set, err := w.createChangeSet(ctx, "Settings", func(old string) string { return strings.TrimPrefix(old+";ETCD_APPLIANCE_CLIENT_PORT=2479", ";") })
	if err == nil {
		err = w.executeChangeSet(ctx, set)
	}
	if err != nil {
		return err
	}
	voting, stop := context.WithTimeout(ctx, 20*time.Minute)
	defer stop()
	if _, err := w.awaitStatus(voting, func(s *status) error {
		if len(s.Members) < 4 || slices.ContainsFunc(s.Members, func(m member) bool { return m.Role == "learner" }) {
			return errors.New("the new member does not vote")
		}
		return nil
	}); err != nil {
		return err
	}
	if err := w.expect(ctx, "", 1, "in progress.*update "+name+" --cancel", "update", name, "--instances", "5", "--dry-run"); err != nil {
		return err
	}
	return w.expect(ctx, "y", 0, "is rolled back and healthy", "update", name, "--cancel")
}

func (w *walk) replace(ctx context.Context) error {
	members, err := w.awaitHealthy(ctx)
	if err != nil {
		return err
	}
	if err := w.expect(ctx, "y", 0, "is replaced", "replace", name, members[0]); err != nil {
		return err
	}
	_, err = w.awaitHealthy(ctx, members[0])
	return err
}

// loseMajority takes the leader too, so that the survivor can lack the last writes.
func (w *walk) loseMajority(ctx context.Context) error {
	members, err := w.awaitHealthy(ctx)
	if err != nil {
		return err
	}
	if err := w.destroy(ctx, members[:2]); err != nil {
		return err
	}
	return w.expect(ctx, "", 0, "automatic: the quorum was permanently lost", "events", name)
}

func (w *walk) loseAll(ctx context.Context) error {
	members, err := w.awaitHealthy(ctx)
	if err != nil {
		return err
	}
	if err := w.destroy(ctx, members); err != nil {
		return err
	}
	return w.expect(ctx, "", 0, "TOTAL LOSS.* restore the data", "events", name)
}

// destroy terminates instances, and waits for a cluster without them. EC2 shuts an instance down
// in order, and its daemon would leave the cluster and archive its last writes. So it is killed first.
func (w *walk) destroy(ctx context.Context, instances []string) error {
	const (
		dropIn  = "/run/systemd/system/etcd-appliance.service.d"
		prepare = "mkdir -p " + dropIn + ` && printf '[Service]\nRestart=no\n' >` + dropIn + "/walk.conf && systemctl daemon-reload"
		kill    = "systemctl kill --signal=KILL etcd-appliance || ! systemctl is-active etcd-appliance"
	)
	onAll := func(script string) error {
		var all sync.WaitGroup
		errs := make([]error, len(instances))
		for n, id := range instances {
			all.Go(func() { _, errs[n] = w.runScript(ctx, id, script) })
		}
		all.Wait()
		return errors.Join(errs...)
	}
	if err := onAll(prepare); err != nil {
		return err
	}
	if err := w.markSafe(ctx); err != nil {
		return err
	}
	w.say("Killing the daemons and etcd on %s, and terminating these instances.", strings.Join(instances, ", "))
	if err := onAll(kill); err != nil {
		return err
	}
	if _, err := ec2.NewFromConfig(w.aws).TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: instances}); err != nil {
		return err
	}
	w.destroyed = instances
	_, err := w.awaitMembers(ctx, (*status).isServing, instances)
	return err
}

// delete has the application write until the last member has stopped.
func (w *walk) delete(ctx context.Context) error {
	for _, c := range []struct {
		input   string
		code    int
		pattern string
		args    []string
	}{
		{"y", 1, "canceled: nothing was changed", []string{"delete", name}},
		{name, 0, "Keeps +the archive.*The archive ends at.*" + name + " is deleted", []string{"delete", name}},
		{"", 0, name + " +Deleted", []string{"list"}},
		{"", 1, "^Deleted. To bring it back", []string{"status", name}},
		{"", 0, "any revision", []string{"archive", "list", name}},
	} {
		if err := w.expect(ctx, c.input, c.code, c.pattern, c.args...); err != nil {
			return err
		}
	}
	return w.saveSnapshot(ctx)
}

// saveSnapshot also waits until the archive has the revision of a running cluster.
func (w *walk) saveSnapshot(ctx context.Context) error {
	dir, err := os.MkdirTemp("", name)
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	return w.expect(ctx, "", 0, "wrote revision", "snapshot", "save", "--stack", name, filepath.Join(dir, "last.db"))
}

// createAgain names no setting, because the cluster must come back with those that it had.
func (w *walk) createAgain(ctx context.Context) error {
	return w.expect(ctx, "y", 0, "on 3 .*restored from s3://.*"+name+" is ready", append([]string{"create", name}, w.releaseFlags()...)...)
}

// purge deletes the host first, because a release that a stack names would stay.
func (w *walk) purge(ctx context.Context) error {
	if err := w.deleteHost(ctx); err != nil {
		return err
	}
	const deleted = "Deleted the hosted zone.*Deleted the bucket " + name + "-bucket.*in 30 days.*Deleted the log group.*is deleted and purged"
	if err := w.expect(ctx, name, 0, deleted, "delete", name, "--purge"); err != nil {
		return err
	}
	left, err := w.leftovers(ctx)
	if err == nil && left.needsCleanup() {
		w.say("%s", left)
		return broken("delete --purge has left resources")
	}
	return err
}

func isUpdating(s types.StackStatus) bool {
	return strings.HasPrefix(string(s), "UPDATE_") && !strings.HasSuffix(string(s), "_COMPLETE")
}
