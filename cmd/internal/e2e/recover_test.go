package e2e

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
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Before 3.3 etcd returns no hash of its data, and before 3.4 a server that was restarted without a quorum does not report its revision.
func TestRecover_FromEtcd32(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{EtcdDir: oldServers(t, "3.2"), EtcdVersion: "3.2"}, 5)
	c := &archivedCluster{Rig: r, t: t, ctx: ctx}
	c.put(0, 100)
	c.replicated()
	left := view.InService()[:2]
	destroy(ctx, t, c.Rig, view.InService()[2:]...)
	plans := func(in *clusterview.Instance, want string) {
		eventually(ctx, t, func() error {
			out, _ := c.on(in, "recover").CombinedOutput()
			if !strings.Contains(string(out), want) {
				return fmt.Errorf("want %q:\n%s", want, out)
			}
			return nil
		})
	}
	plans(&left[0], "this version of etcd returns no hash of its data")
	for i := range left {
		if _, err := c.KillEtcd(ctx, left[i].ID); err != nil {
			t.Fatal(err)
		}
	}
	plans(&left[1], "has data of an unknown revision")
	cmd := c.on(&left[1], "recover")
	cmd.Stdin = strings.NewReader("y\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	healthy, err := c.WaitHealthy(ctx, 5)
	if err != nil {
		t.Fatal(err)
	}
	if got := c.keys(&healthy.InService()[0]); len(got) != 100 {
		t.Fatalf("%d keys, want 100", len(got))
	}
}

// Somebody puts the claim of a replaced cluster back, and then the present one loses its quorum. It has
// no leader to correct the claim.
func TestRecover_WithAnOldClaim(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7"}, 3)
	c := &archivedCluster{Rig: r, t: t, ctx: ctx}
	left, change := view.InService()[0], func(types.ChangeAction) {}
	for _, answer := range []string{"", "y\n"} { // the second time, it asks
		c.put(0, 100)
		c.replicated()
		healthy, err := c.WaitDNS(ctx, 3)
		if err != nil {
			t.Fatal(err)
		}
		old := c.exportClaim()
		destroy(ctx, t, r, othersThan(healthy, left.ID)...)
		eventually(ctx, t, func() error { // until then, a leader would correct the claim
			s, err := statusOf(ctx, &left)
			if err == nil && s.State != states.Running {
				return fmt.Errorf("the daemon is in the state %s", s.State)
			}
			return err
		})
		out := c.recovers(func() *exec.Cmd {
			change(types.ChangeActionUpsert)
			cmd := c.on(&left, "recover", fmt.Sprintf("--yes=%t", answer == ""))
			cmd.Stdin = strings.NewReader(answer)
			return cmd
		})
		warns := strings.Contains(out, "the old claim was restored")
		if warns != (answer != "") || warns != strings.Contains(out, "WARNING") {
			t.Error("it must warn of an old claim, if there is one, and of nothing else")
		}
		c.another(healthy)
		c.expect(0, 100)
		change = old
	}
	if _, err := c.WaitDNS(ctx, 3); err != nil {
		t.Fatal(err)
	}
}

// exportClaim reads the claim. The function that it returns puts it back, or deletes it.
func (c *archivedCluster) exportClaim() (change func(types.ChangeAction)) {
	c.t.Helper()
	client := route53.NewFromConfig(c.AWS("operator"))
	zones, err := client.ListHostedZones(c.ctx, &route53.ListHostedZonesInput{})
	if err != nil {
		c.t.Fatal(err)
	}
	zone := zones.HostedZones[0].Id
	all, err := client.ListResourceRecordSets(c.ctx, &route53.ListResourceRecordSetsInput{HostedZoneId: zone})
	if err != nil {
		c.t.Fatal(err)
	}
	claim := all.ResourceRecordSets[slices.IndexFunc(all.ResourceRecordSets, func(s types.ResourceRecordSet) bool { return s.Type == types.RRTypeTxt })]
	return func(action types.ChangeAction) {
		if _, err := client.ChangeResourceRecordSets(c.ctx, &route53.ChangeResourceRecordSetsInput{HostedZoneId: zone, ChangeBatch: &types.ChangeBatch{
			Changes: []types.Change{{Action: action, ResourceRecordSet: &claim}},
		}}); err != nil {
			c.t.Fatal(err)
		}
	}
}

// An hour after its end, EC2 no longer lists an instance. The settings of the daemon name no regions.
func TestRecover_CountsInstancesAsLostThatAreNoLongerListed(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7"}, 3)
	c := &archivedCluster{Rig: r, t: t, ctx: ctx}
	c.put(0, 100)
	c.replicated()
	left := view.InService()[0]
	destroy(ctx, t, r, view.InService()[1:]...)
	for _, in := range view.InService()[1:] {
		// After an hour its terminating hook has timed out, so the group does not list it either.
		c.Cloud.Do(func(c *awsfake.Cloud) { c.Disguise(in.ID, awsfake.Unlisted|awsfake.Ungrouped, time.Hour) })
	}
	c.recovers(func() *exec.Cmd { return c.on(&left, "recover", "--yes") })
	c.expect(0, 100)
}

// atDesk prepares the program as an operator runs it on his own machine.
func (c *archivedCluster) atDesk(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.ctx, rigtest.Daemon(c.t), append(args, "--group", c.Options().Group, "--hosted-zone", c.Options().Zone)...)
	cmd.Env = operatorEnv(c.Rig)
	if c.Options().Archive {
		cmd.Env = append(cmd.Env, "ETCD_APPLIANCE_ARCHIVE="+archiveURL)
	}
	return cmd
}

// notLostYet matches the refusals of recover in the moments after instances were terminated.
var notLostYet = regexp.MustCompile(`there is nothing to recover`)

// recovers runs the command recover, and returns its output. It runs it again only while the command
// does not see the loss yet, so that no second attempt hides a recovery that has failed.
func (c *archivedCluster) recovers(command func() *exec.Cmd) (output string) {
	c.t.Helper()
	eventually(c.ctx, c.t, func() error {
		out, err := command().CombinedOutput()
		output = string(out)
		c.t.Log(output)
		if err != nil && !notLostYet.MatchString(output) {
			c.t.Fatal(err)
		}
		return err
	})
	return output
}

// write writes keys one at a time, until stop is called. It never tries a key again: a write that
// has timed out can still be committed, and the key would then be older than its acknowledgement.
func (c *archivedCluster) write(writer int, acked *writelog.Log) (stop func()) {
	finder, n := c.Finder(), 0
	end := writelog.Repeat(c.ctx, 10*time.Millisecond, func(ctx context.Context) {
		if client, err := finder.Client(ctx); err == nil && client != nil {
			n++
			acked.Put(ctx, client, 500*time.Millisecond, fmt.Sprintf("key/%d/%06d", writer, n), "value")
		}
	})
	return sync.OnceFunc(func() { end(); finder.Close() })
}

// upTo matches the revisions in the plan of the command.
var upTo = regexp.MustCompile(`up to revision (\d+)`)

// announced returns the last revision that the new cluster would have, according to the plan that
// the command prints.
func (c *archivedCluster) announced(command func() *exec.Cmd) (last int64) {
	c.t.Helper()
	eventually(c.ctx, c.t, func() error {
		out, err := command().CombinedOutput() // no answer is no
		if err == nil || !strings.Contains(string(out), "canceled: nothing was changed") {
			return fmt.Errorf("%w\n%s", err, out)
		}
		c.t.Logf("%s", out)
		for _, found := range upTo.FindAllStringSubmatch(string(out), -1) {
			revision, _ := strconv.ParseInt(found[1], 10, 64)
			last = max(last, revision)
		}
		if c.Options().Archive && !strings.Contains(string(out), "the archive, which has later changes") {
			c.t.Error("the archive has no later changes than the member that was behind")
		}
		return nil
	})
	return last
}

// Clients write while a majority is terminated at once. The cluster recovers by itself, and has lost exactly what the plan has announced.
func TestRecover_WithoutOperator(t *testing.T) {
	t.Parallel()
	for what, o := range map[string]struct {
		size    int
		archive bool
	}{"3 members": {3, false}, "3 members and an archive": {3, true}, "5 members": {5, false}} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), hang)
			defer cancel()
			var without rig.Without
			if !o.archive {
				without.Archive = "the remaining member alone decides what is lost"
			}
			r, view := rigtest.Start(ctx, t, rig.Options{
				EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7", Without: without,
				Args: []string{"--on-quorum-loss=recover", "--recover-after=15s", "--archive-interval=1s"},
			}, o.size)
			c := &archivedCluster{Rig: r, t: t, ctx: ctx}
			acked := &writelog.Log{}
			var stops []func()
			for n := range 8 {
				stops = append(stops, c.write(n, acked))
				defer stops[n]()
			}
			eventually(ctx, t, func() error { // on a busy machine, the clients take seconds to connect
				if n := acked.Progress().Acked; n < 50 {
					return fmt.Errorf("the clients have written %d keys", n)
				}
				return nil
			})
			begin := c.loseMajority(view, o.archive)
			last := c.announced(func() *exec.Cmd {
				if o.archive { // its etcd was restarted without a quorum, and only members may use the peer port
					left, _ := view.Follower()
					return c.on(&left, "recover")
				}
				return c.atDesk("recover")
			})
			if _, err := c.Wait(ctx, func(v *clusterview.View) error {
				if slices.Contains(v.ClusterIDs(), view.ClusterIDs()[0]) {
					return fmt.Errorf("cluster %x still runs", view.ClusterIDs()[0])
				}
				return v.Healthy(o.size)
			}); err != nil {
				t.Fatal(err)
			}
			t.Logf("healthy %s after the loss", time.Since(begin).Round(100*time.Millisecond))
			for _, stop := range stops {
				stop()
			}
			c.expectLoss(acked, last)
		})
	}
}

// loseMajority terminates the leader and half of the followers. With reboot, the etcd of another follower hangs before that, and is killed after it with its
// daemon: so that one has less than the others had, and both start again without a quorum.
func (c *archivedCluster) loseMajority(view *clusterview.View, reboot bool) (begin time.Time) {
	c.t.Helper()
	leader, _ := view.Leader()
	followers := othersThan(view, leader.ID)
	behind := c.EtcdPID(followers[0].ID)
	time.Sleep(2 * time.Second)
	if reboot {
		if err := syscall.Kill(behind, syscall.SIGSTOP); err != nil {
			c.t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if err := c.Archived(c.ctx); err != nil { // the writer may have to turn from this member to another
			c.t.Fatal(err)
		}
	}
	begin = time.Now()
	lost := append(followers[len(followers)-len(followers)/2:], leader)
	destroy(c.ctx, c.t, c.Rig, lost...)
	for _, in := range lost {
		eventually(c.ctx, c.t, func() error {
			if pid := c.EtcdPID(in.ID); pid != 0 {
				return fmt.Errorf("etcd of %s still runs: %d", in.ID, pid)
			}
			return nil
		})
	}
	if reboot {
		_, err := c.KillDaemon(c.ctx, followers[0].ID)
		if err := errors.Join(err, syscall.Kill(behind, syscall.SIGKILL)); err != nil {
			c.t.Fatal(err)
		}
	}
	return begin
}

// expectLoss fails the test unless the cluster has exactly the acknowledged writes up to a revision, and those after the recovery.
// Without an archive the plan comes from another host, which cannot read the survivor's log, so more may be left.
func (c *archivedCluster) expectLoss(acked *writelog.Log, last int64) {
	c.t.Helper()
	view, err := c.WaitHealthy(c.ctx, len(c.Latest().InService()))
	if err != nil {
		c.t.Fatal(err)
	}
	has := map[string]bool{}
	for _, key := range c.keys(&view.InService()[0]) {
		has[key] = true
	}
	kept, lost, later := 0, 0, 0
	for _, w := range acked.Writes() {
		key, revision := w.Key, w.Revision
		switch recovered := revision > 1_000_000_000; {
		case recovered:
			later++
		case revision > last:
			lost++
		default:
			kept++
		}
		if want := revision <= last || revision > 1_000_000_000; has[key] != want && (want || c.Options().Archive) {
			c.t.Errorf("%s, acknowledged at revision %d: exists %v, although the plan has announced the data up to %d", key, revision, has[key], last)
		}
	}
	c.t.Logf("acknowledged writes: %d remain, %d are lost after revision %d, %d were made later", kept, lost, last, later)
	if kept == 0 || later == 0 {
		c.t.Error("the clients have written too little")
	}
}

// A majority is down, an operator gives it up, and then it comes back with its disks.
func TestRecover_LostMajorityJoinsTheNewCluster(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7", Daemon: heldDaemon(t)}, 3)
	c := &archivedCluster{Rig: r, t: t, ctx: ctx}
	c.put(0, 100)
	c.replicated()
	for _, in := range view.InService()[1:] {
		if err := os.WriteFile(filepath.Join(c.Dir(), in.ID, "hold"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := c.KillDaemon(ctx, in.ID); err != nil {
			t.Fatal(err)
		}
		if _, err := c.KillEtcd(ctx, in.ID); err != nil {
			t.Fatal(err)
		}
	}
	eventually(ctx, t, func() error {
		out, err := c.atDesk("recover", "--yes").CombinedOutput()
		if err == nil || !strings.Contains(string(out), "run the command without --yes") {
			return fmt.Errorf("does not ask, although the others can come back: %w\n%s", err, out)
		}
		return nil
	})
	late := c.asked("recover")
	c.recovers(func() *exec.Cmd {
		cmd := c.atDesk("recover")
		cmd.Stdin = strings.NewReader("y\n")
		return cmd
	})
	if out, err := late("y"); err == nil || !strings.Contains(out, "nothing was done") {
		t.Errorf("carries out a plan that is out of date: %v\n%s", err, out)
	}
	for _, in := range view.InService()[1:] {
		if err := os.Remove(filepath.Join(c.Dir(), in.ID, "hold")); err != nil {
			t.Fatal(err)
		}
	}
	old := view.ClusterIDs()[0]
	if _, err := c.Wait(ctx, func(v *clusterview.View) error {
		if slices.Contains(v.ClusterIDs(), old) {
			t.Fatalf("the lost majority has formed cluster %x again", old)
		}
		return v.Healthy(3)
	}); err != nil {
		t.Fatal(err)
	}
	c.expect(0, 100)
}

// asked starts a command at a desk, and returns when it has printed its question. The answer ends the command.
func (c *archivedCluster) asked(args ...string) (answer func(string) (output string, err error)) {
	c.t.Helper()
	cmd := c.atDesk(args...)
	in, err := cmd.StdinPipe()
	if err != nil {
		c.t.Fatal(err)
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		c.t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	said := &transcript{t: c.t, from: bufio.NewReader(output)}
	said.until("[y/N] ")
	return func(text string) (string, error) {
		fmt.Fprintln(in, text)
		rest, _ := io.ReadAll(said.from) // Wait returns the error
		return string(rest), cmd.Wait()
	}
}
