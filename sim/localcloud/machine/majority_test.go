package machine_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

// The three failures of this file look the same to the third member and to AWS: two voters are
// silent and marked unhealthy, and EC2 lists them as running. Each test needs an account to itself,
// in which it records the requests.

const (
	// markDelay is the time from a failure to the group's mark. AWS takes minutes
	// (https://docs.aws.amazon.com/autoscaling/ec2/userguide/health-checks-overview.html).
	markDelay = 2 * time.Minute
	// partitionLasts is longer than every delay of the daemons, and than the launch hook's timeout.
	partitionLasts = 20 * time.Minute
	// leastBacklog is ten minutes of 100 writes a second.
	leastBacklog = 60_000
	// outageTitles are the titles of status while no client is served.
	outageTitles = "Quorum lost|Cluster unreachable"
)

func TestHungMajority_ReturnsAfterOneReboot(t *testing.T) {
	if !alone(t) {
		return
	}
	s := openRecordedShop(t, "hung")
	majority, third := s.split(t)
	s.log.Lap()
	begun := time.Now()
	breakAll(t, majority, awsfake.Hangs)
	stop := s.followStatus(t, begun)
	impair(majority)
	s.awaitReboots(t, majority, begun)
	s.until(t, 2*patience, func(v *clusterview.View) error {
		if i, _ := v.Instance(third.ID); !i.Etcd.Serves {
			return errors.New("the quorum has not returned")
		}
		return nil
	})
	s.keeps(t, s.log.Writes(), s.becomesWhole(t, majority, begun))
	screens := stop()
	mustShow(t, screens, outageTitles)
	if !slices.ContainsFunc(screens, func(one screen) bool { return one.action == "wait" }) {
		t.Error("status has never advised to wait")
	}
	if err := s.OneCluster(); err != nil {
		t.Error(err)
	}
	s.rebootedOnce(t, majority)
}

func TestCutOffMajority_KeepsItsInstancesAndWrites(t *testing.T) {
	if !alone(t) {
		return
	}
	s := openRecordedShop(t, "island")
	majority, third := s.split(t)
	members := append(idsOf(majority), third.ID)
	s.log.Lap()
	begun, before := time.Now(), s.log.Progress().Acked
	if err := machine.CutOff(majority...); err != nil {
		t.Fatal(err)
	}
	stop, calmDown := s.followStatus(t, begun), s.writeBusily(t)
	impair(majority)
	// Nobody can tell them from hung guests, so they must serve again after a reboot without AWS.
	s.awaitReboots(t, majority, begun)
	s.until(t, 2*partitionLasts, func(v *clusterview.View) error {
		mustRun(t, v, members)
		if s.log.Progress().Acked-before < leastBacklog {
			return errors.New("the backlog is too small to test the archive")
		}
		calmDown()
		if time.Since(begun) < partitionLasts {
			return errors.New("the partition continues")
		}
		return nil
	})
	s.declinesToAbandon(t, majority)
	if err := s.awaitWrite(t); err != nil {
		t.Errorf("the majority does not serve behind the partition: %v", err)
	}
	mustRun(t, s.Latest(), members)
	for _, one := range stop() {
		if clause := one.callsNewest(idsOf(majority)); clause != "" {
			t.Errorf("status says %q, although %s lacks every write since the partition", clause, third.ID)
			break
		}
	}
	backlog := s.log.Progress().Acked - before
	t.Logf("the partition ends after %s, with %d writes behind it", since(begun), backlog)
	if err := all(majority, (*machine.Machine).Heal); err != nil {
		t.Fatal(err)
	}
	s.followStatus(t, begun)
	if lost := s.becomesWhole(t, majority, begun); len(lost) > 0 {
		t.Errorf("writes are lost, the first is %v", lost[0])
	}
	if err := s.OneCluster(); err != nil {
		t.Error(err)
	}
	s.rebootedOnce(t, majority)
	t.Run("every revision can be restored", func(t *testing.T) { s.restoresEveryRevision(t, before+backlog/2) })
}

// restoresEveryRevision checks that the archive is unbroken and has every acknowledged write, and
// restores the revision of one of them.
func (s *shop) restoresEveryRevision(t *testing.T, sample int) {
	writes := s.archivedWrites(t)
	read := func(args ...string) *json.Decoder {
		out, err := s.command(t.Context(), args...).Output()
		if err != nil {
			t.Fatalf("etcd-appliance %s: %v", strings.Join(args, " "), err)
		}
		return json.NewDecoder(bytes.NewReader(out))
	}
	var backups []struct {
		Ranges []struct{ FirstRevision, LastRevision int64 }
	}
	if err := read("archive", "list", s.name, "--json").Decode(&backups); err != nil || len(backups) != 1 || len(backups[0].Ranges) != 1 {
		t.Fatalf("archive list shows %+v, want one range of one cluster: %v", backups, err)
	}
	whole := backups[0].Ranges[0]
	archived := map[int64]string{}
	for changes := read("history", s.name, "--prefix", "/app/", "--json"); changes.More(); {
		var change struct {
			Revision int64
			Key      []byte
		}
		if err := changes.Decode(&change); err != nil {
			t.Fatal(err)
		}
		archived[change.Revision] = string(change.Key)
	}
	for _, w := range writes {
		if w.Revision > whole.LastRevision || (w.Revision > whole.FirstRevision && archived[w.Revision] != w.Key) {
			t.Fatalf("the archive has the revisions %+v, and lacks %v", whole, w)
		}
	}
	revision := strconv.FormatInt(writes[sample].Revision, 10)
	s.run(t, "", 0, "wrote revision "+revision+" ", "snapshot", "save", s.name, filepath.Join(t.TempDir(), "partition.db"), "--revision", revision)
	s.run(t, "", 0, "the running cluster has the same data", "archive", "verify", s.name)
}

// declinesToAbandon checks that the plan warns an operator who takes the majority for dead.
func (s *shop) declinesToAbandon(t *testing.T, majority []*machine.Machine) {
	t.Helper()
	command := s.awaitAbandon(t, func() {})
	warns(t, s.run(t, "n\n", 1, "", command...), majority)
}

func TestDeadMajority_IsAbandonedWithOneCommand(t *testing.T) {
	if !alone(t) {
		return
	}
	s := openRecordedShop(t, "dead")
	majority, _ := s.split(t)
	safe := s.archivedWrites(t)
	begun := time.Now()
	breakAll(t, majority, awsfake.Dead)
	s.followStatus(t, begun)
	impair(majority)
	s.awaitReboots(t, majority, begun)
	terminatesNothing := func() {
		v := s.Latest()
		for _, i := range v.Instances {
			if isEnding(i) {
				t.Fatalf("after %s and without a command, %s is %s and %q", since(begun), i.ID, i.State, i.Lifecycle)
			}
		}
	}
	s.until(t, 2*patience, func(*clusterview.View) error {
		terminatesNothing()
		if names := s.firing(time.Now()); !slices.Contains(names, "no-quorum") {
			return fmt.Errorf("the alarms %v fire, want no-quorum", names)
		}
		return nil
	})
	t.Logf("the alarm no-quorum fires after %s", since(begun))
	command := s.awaitAbandon(t, terminatesNothing)
	t.Logf("status names the command after %s", since(begun))
	time.Sleep(time.Minute) // the daemons must not take their own advice
	terminatesNothing()
	if err := s.OneCluster(); err != nil {
		t.Error(err)
	}

	plan := s.run(t, "y\n", 0, `Keeps +all writes up to revision \d+.*is serving`, command...)
	t.Logf("the command ends after %s", since(begun))
	warns(t, plan, majority)
	lost := s.awaitReplacements(t, majority, begun)
	s.keeps(t, safe, lost)
	promised, _ := strconv.ParseInt(regexp.MustCompile(`up to revision (\d+)`).FindStringSubmatch(plan)[1], 10, 64) // run has matched it
	if len(lost) > 0 && lost[0].Revision <= promised {
		t.Errorf("%v is lost, although the plan keeps all writes up to revision %d", lost[0], promised)
	}
	// Only the volumes of the dead hosts can show whether writes are missing.
	awaitBin(t, majority...)
	s.writesBack(t)
	if lost := s.lost(t); len(lost) > 0 {
		t.Errorf("%d acknowledged writes are still lost, the first is %v", len(lost), lost[0])
	}
	user{s.laptop}.awaits(t, allHealthy)
	s.rebootedOnce(t, majority)
	iamtest.Allows(t, "the operator", operatorPolicy(t, s.name), cloud.TakeRequests(s.caller), "ssm:SendCommand")
}

// warns checks that a plan names the instances that it gives up, and what that can cost.
func warns(t *testing.T, output string, majority []*machine.Machine) {
	t.Helper()
	plan, _, hasPrompted := strings.Cut(output, "[y/N]")
	if !hasPrompted {
		t.Error("the command has not prompted")
	}
	for _, m := range majority {
		mustMatch(t, "the plan", plan, `\nGives up .*`+m.ID+`.*\nCan lose +all their writes`)
	}
}

func openRecordedShop(t *testing.T, name string) *shop {
	cloud.Record()
	s := openShop(t, name)
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := s.command(context.Background(), "events", name).CombinedOutput() // it has the error
			t.Logf("$ etcd-appliance events %s\n%s", name, out)
		}
		s.explain(t)
	})
	if err := s.awaitWrite(t); err != nil {
		t.Fatal(err)
	}
	return s
}

// split puts the leader into the majority, so that the third member can lack the last writes.
func (s *shop) split(t *testing.T) (majority []*machine.Machine, third *machine.Machine) {
	t.Helper()
	v := s.settles(t, patience)
	follower, _ := v.Follower() // a settled cluster has two
	for _, i := range v.InService() {
		if i.ID != follower.ID {
			majority = append(majority, cloud.Machine(i.ID))
		}
	}
	return majority, cloud.Machine(follower.ID)
}

func idsOf(machines []*machine.Machine) (ids []string) {
	for _, m := range machines {
		ids = append(ids, m.ID)
	}
	return ids
}

func since(begun time.Time) time.Duration { return time.Since(begun).Round(time.Second) }

func breakAll(t *testing.T, machines []*machine.Machine, how awsfake.Guest) {
	t.Helper()
	if err := all(machines, func(m *machine.Machine) error { return cloud.Break(m, how) }); err != nil {
		t.Fatal(err)
	}
}

// impair waits until the group would notice that machines have failed, and then has it mark them.
func impair(machines []*machine.Machine) {
	time.Sleep(markDelay)
	for _, m := range machines {
		cloud.Impair(m)
	}
}

// isEnding also reports an instance that only its termination hook still holds.
func isEnding(i clusterview.Instance) bool {
	return i.State == awsfake.ShuttingDown || i.State == awsfake.Terminated || strings.HasPrefix(i.Lifecycle, "Terminat")
}

func mustRun(t *testing.T, v *clusterview.View, ids []string) {
	t.Helper()
	for _, id := range ids {
		if i, _ := v.Instance(id); isEnding(i) {
			t.Fatalf("the member %s is %s and %q", id, i.State, i.Lifecycle)
		}
	}
}

func (s *shop) awaitReboots(t *testing.T, majority []*machine.Machine, begun time.Time) {
	t.Helper()
	s.until(t, 2*patience, func(*clusterview.View) error {
		for _, m := range majority {
			if cloud.Reboots(m.ID) == 0 {
				return fmt.Errorf("no daemon has rebooted %s", m.ID)
			}
		}
		return nil
	})
	t.Logf("the reboots are requested after %s", since(begun))
}

// rebootedOnce also checks that no other instance was rebooted, and that the instance role allows
// every request of the daemons.
func (s *shop) rebootedOnce(t *testing.T, majority []*machine.Machine) {
	t.Helper()
	var instances []awsfake.Instance
	cloud.Do(func(c *awsfake.Cloud) { instances = c.Instances() })
	for _, i := range instances {
		want := 0
		if slices.Contains(idsOf(majority), i.ID) {
			want = 1
		}
		if got := cloud.Reboots(i.ID); got != want {
			t.Errorf("%s was rebooted %d times, want %d", i.ID, got, want)
		}
	}
	iamtest.Allows(t, "the instances", cloud.Stacks().PolicyOf(s.name), cloud.TakeRequests(s.group()), "ec2:RebootInstances")
}

// awaitWrite waits until the cluster acknowledges another write.
func (s *shop) awaitWrite(t *testing.T) error {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	acked := s.log.Progress().Acked
	_, err := s.Wait(ctx, func(*clusterview.View) error {
		if now := s.log.Progress(); now.Acked == acked {
			return fmt.Errorf("the client does not write: %w", now.Err)
		}
		return nil
	})
	return err
}

// archivedWrites returns the writes that are acknowledged so far, once the archive has them.
func (s *shop) archivedWrites(t *testing.T) []writelog.Write {
	t.Helper()
	writes := s.log.Writes()
	s.awaitArchive(t)
	s.log.Lap()
	return writes
}

// awaitArchive uses snapshot save, which waits until the archive has the cluster's revision.
func (l *laptop) awaitArchive(t *testing.T) {
	t.Helper()
	l.run(t, "", 0, "wrote revision", "snapshot", "save", l.name, filepath.Join(t.TempDir(), "current.db"))
}

func (s *shop) keeps(t *testing.T, safe, lost []writelog.Write) {
	t.Helper()
	if len(lost) > 0 && slices.Contains(safe, lost[0]) {
		t.Errorf("writes that had to survive are lost, the first is %v", lost[0])
	}
}

// becomesWhole is [shop.awaitReplacements] for a cluster that needs no further command to be healthy.
func (s *shop) becomesWhole(t *testing.T, replaced []*machine.Machine, begun time.Time) []writelog.Write {
	t.Helper()
	lost := s.awaitReplacements(t, replaced, begun)
	user{s.laptop}.awaits(t, allHealthy)
	return lost
}

// awaitReplacements waits until the group has replaced machines and the client writes, and returns the
// lost writes. The group replaces an instance that it has marked, even if it is healthy again.
func (s *shop) awaitReplacements(t *testing.T, replaced []*machine.Machine, begun time.Time) []writelog.Write {
	t.Helper()
	s.until(t, 4*patience, func(v *clusterview.View) error {
		for _, m := range replaced {
			if i, _ := v.Instance(m.ID); i.Lifecycle == "InService" {
				return fmt.Errorf("%s is still in service", m.ID)
			}
		}
		return v.Settled(3)
	})
	t.Logf("three healthy voters are in service after %s", since(begun))
	// The termination hook holds a dead host until its timeout, and then EC2 waits for a shutdown.
	s.until(t, 3*patience, func(v *clusterview.View) error {
		for _, m := range replaced {
			if i, _ := v.Instance(m.ID); i.Lifecycle != "" {
				return fmt.Errorf("%s is %s", m.ID, i.Lifecycle)
			}
		}
		return v.Settled(3)
	})
	t.Logf("the old instances have left the group after %s", since(begun))
	if err := s.awaitWrite(t); err != nil {
		t.Fatal(err)
	}
	written, lost := s.log.Lap(), s.lost(t)
	t.Logf("%d of %d writes are lost; the longest wait was %s", len(lost), written.Acked, written.Lap)
	s.intact(t)
	s.run(t, "", 0, "", "events", s.name)
	return lost
}

// screen is what status shows on the laptop.
type screen struct {
	text    string
	title   string
	verdict string // without its numbers, which change every time
	action  string // of the remedy
}

func (l *laptop) readStatus(ctx context.Context) screen {
	var status struct {
		Verdict struct {
			Title, Cause string
			Remedy       struct{ Action string }
		}
	}
	// The exit code is the health, and a failure shows in the text.
	out, _ := l.command(ctx, "status", l.name, "--json").Output()
	_ = json.Unmarshal(out, &status)
	text, _ := l.command(ctx, "status", l.name).CombinedOutput()
	v := status.Verdict
	verdict := regexp.MustCompile(`\d[\dms]*`).ReplaceAllString(v.Title+v.Cause+v.Remedy.Action, "")
	return screen{text: string(text), title: v.Title, verdict: verdict, action: v.Remedy.Action}
}

// followStatus logs status whenever its verdict changes, until the test ends or stop is called.
func (l *laptop) followStatus(t *testing.T, begun time.Time) (stop func() []screen) {
	var screens []screen
	end := writelog.Repeat(t.Context(), 10*time.Second, func(ctx context.Context) {
		one := l.readStatus(ctx)
		if ctx.Err() != nil {
			return
		}
		if len(screens) == 0 || one.verdict != screens[len(screens)-1].verdict {
			t.Logf("after %s, with the remedy %q:\n$ etcd-appliance status %s\n%s", since(begun), one.action, l.name, one.text)
		}
		screens = append(screens, one)
	})
	t.Cleanup(end)
	return func() []screen {
		end()
		return screens
	}
}

func mustShow(t *testing.T, screens []screen, pattern string) {
	t.Helper()
	title := regexp.MustCompile(pattern)
	if !slices.ContainsFunc(screens, func(one screen) bool { return title.MatchString(one.title) }) {
		t.Errorf("status has never had the title %s", pattern)
	}
}

// callsNewest returns a clause that finds the newest data anywhere but on some instances.
func (one screen) callsNewest(except []string) string {
	text := strings.Join(strings.Fields(one.text), " ")
	for _, clause := range regexp.MustCompile(`[^.;:]*newest[^.;:]*`).FindAllString(text, -1) {
		isExcepted := slices.ContainsFunc(except, func(id string) bool { return strings.Contains(clause, id) })
		if !isExcepted && !strings.Contains(clause, "newest first") {
			return clause
		}
	}
	return ""
}

// printedAbandon matches a command up to the punctuation that ends it.
var printedAbandon = regexp.MustCompile(`etcd-appliance ((?:[\w=-]+ )*--abandon-unreachable(?: --[\w=-]+(?: [\w-]+)?)*)`)

// awaitAbandon returns the arguments of the command that status prints for a majority that has not
// returned. It calls check while it waits.
func (l *laptop) awaitAbandon(t *testing.T, check func()) []string {
	t.Helper()
	for deadline := time.Now().Add(3 * patience); ; time.Sleep(5 * time.Second) {
		check()
		one := l.readStatus(t.Context())
		if one.action == "abandon" || one.action == "abandon_all" {
			t.Logf("$ etcd-appliance status %s\n%s", l.name, one.text)
			mustShow(t, []screen{one}, outageTitles+"|Restoring|Approval pending")
			return printedCommand(t, one.text)
		}
		if time.Now().After(deadline) {
			t.Fatalf("the remedy is %q, want abandon:\n%s", one.action, one.text)
		}
	}
}

// printedCommand checks that an operator has no choice to make between two commands.
func printedCommand(t *testing.T, text string) []string {
	t.Helper()
	found := printedAbandon.FindAllStringSubmatch(text, -1)
	if len(found) == 0 {
		t.Fatal("status prints no command with --abandon-unreachable on one line")
	}
	for _, other := range found[1:] {
		if other[0] != found[0][0] {
			t.Errorf("status prints both %q and %q", found[0][0], other[0])
		}
	}
	return strings.Fields(found[0][1])
}
