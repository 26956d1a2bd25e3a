package e2e

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// slowDisk makes every write to the disk of a member take longer, until the test ends. It skips the test without strace.
func slowDisk(t *testing.T, pid int, by time.Duration) {
	t.Helper()
	strace, err := exec.LookPath("strace")
	if err != nil {
		t.Skip("SKIPPED: no strace on PATH, so a slow disk is NOT TESTED (apt-get install strace)")
	}
	cmd := exec.Command(strace, "-f", "-qq", "-o", "/dev/null", "-e", "trace=fdatasync", "-e", "inject=fdatasync:delay_exit="+strconv.FormatInt(by.Microseconds(), 10), "-p", strconv.Itoa(pid))
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	select {
	case err := <-ended:
		t.Fatalf("strace has exited, for example because only root may trace: %v", err)
	case <-time.After(time.Second):
	}
}

// The leader's disk becomes slow. The cause is named, the leadership moves to a fast disk, and no write fails.
func TestSlowDisk_LeaderMovesAway(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7"}, 3)
	c := &archivedCluster{Rig: r, t: t, ctx: ctx}
	old, _ := view.Leader()
	writer := r.Write("app") // else nothing is measured
	t.Cleanup(writer.Stop)
	goesOn(ctx, t, writer)
	fast := c.median(20)
	slowDisk(t, r.EtcdPID(old.ID), 100*time.Millisecond)
	begun, slow := time.Now(), c.median(20)
	out, err := c.on(&old, "slow", "--for", "3s", "--endpoints", old.Etcd.URL).CombinedOutput()
	// The causes are sorted by their delay, and on a busy machine the processors or the round trip can really cost more.
	before, _, named := strings.Cut(string(out), ". A write to the disk of "+old.ID+" (the leader)")
	if err != nil || !named || os.Getenv("BENCH") != "" && !strings.HasSuffix(before, "\n1") {
		t.Errorf("slow does not blame the disk of the leader, error %v: %q", err, out)
	}
	if _, err := r.Wait(ctx, func(v *clusterview.View) error {
		if now, ok := v.Leader(); !ok || now.ID == old.ID {
			return errors.New("the leadership has not moved")
		}
		return v.Healthy(3)
	}); err != nil {
		t.Fatal(err)
	}
	moved, again := time.Since(begun).Round(100*time.Millisecond), c.median(20)
	t.Logf("median of a write: %s with fast disks, %s with a slow one of the leader; %s later another member leads, and it is %s", fast, slow, moved, again)
	transferred(ctx, t, r, old.ID)
	documented(t, "a write after the move, at most half as long as before", again, slow/2)
}

// median returns how long a write takes.
func (c *archivedCluster) median(of int) time.Duration {
	c.t.Helper()
	client := clientOf(c.t, c.Rig, urlsOf(c.Latest())...)
	times := make([]time.Duration, of)
	for i := range times {
		begun := time.Now()
		if _, err := client.Put(c.ctx, "speed", "x"); err != nil {
			c.t.Fatal(err)
		}
		times[i] = time.Since(begun)
	}
	slices.Sort(times)
	return times[of/2].Round(100 * time.Microsecond)
}
