package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// TestGuarantees_HoldUnderSilentFaults has faults that etcd's own health check does not show. A client
// writes throughout, and nothing is compacted, so etcd does not compare its members either.
func TestGuarantees_HoldUnderSilentFaults(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*hang)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7"}, 3)
	if _, err := clientOf(t, r, urlsOf(view)...).Put(ctx, "balance", "100"); err != nil {
		t.Fatal(err)
	}
	(&archivedCluster{Rig: r, t: t, ctx: ctx}).put(0, 100) // from then on a new member gets a snapshot
	application := r.Write("application/")
	for _, step := range []struct {
		name string
		do   func(*archivedCluster, *clusterview.View)
	}{
		{"damaged leader", leadWithDamage},
		{"damaged survivor", replaceBesideDamage},
		{"frozen daemon", freezeLeadersDaemon},
	} {
		passed := t.Run(step.name, func(t *testing.T) {
			c := &archivedCluster{Rig: r, t: t, ctx: ctx}
			c.must(r.Archived(ctx))
			step.do(c, c.whole())
			for _, in := range c.whole().InService() {
				expectValue(ctx, t, r, in.Etcd.URL, "balance", "100")
			}
		})
		if !passed {
			return
		}
	}
	application.Stop()
	c := &archivedCluster{Rig: r, t: t, ctx: ctx}
	for _, in := range c.whole().InService() {
		c.must(application.Verify(ctx, in.Address))
	}
	c.archived()
	if c.decided("accepts no new client connection") == nil {
		t.Error("a member was reported to refuse clients")
	}
}

func (c *archivedCluster) whole() *clusterview.View {
	c.t.Helper()
	view, err := c.WaitHealthy(c.ctx, 3)
	c.must(err)
	return view
}

// rejoined waits until an instance is another member than before.
func (c *archivedCluster) rejoined(before *clusterview.Instance) {
	c.t.Helper()
	_, err := c.Wait(c.ctx, func(v *clusterview.View) error {
		if now, _ := v.Instance(before.ID); now.Etcd.MemberID == before.Etcd.MemberID {
			return errors.New("the damaged member was not replaced")
		}
		return v.Healthy(3)
	})
	c.must(err)
}

// decided returns an error unless a daemon has logged a reason or a report with this text.
func (c *archivedCluster) decided(text string) error {
	if !slices.ContainsFunc(c.Decisions(), func(d rig.Decision) bool { return strings.Contains(d.Why+d.Message, text) }) {
		return fmt.Errorf("no daemon has logged %q", text)
	}
	return nil
}

// The new leader's archive writer finds the difference, and must not blame the archive.
func leadWithDamage(c *archivedCluster, view *clusterview.View) {
	damaged, _ := view.Follower()
	changeData(c.ctx, c.t, c.Rig, damaged.ID, "balance", "900")
	lead(c.ctx, c.t, c.Rig, damaged.ID)
	c.rejoined(&damaged)
	log, err := os.ReadFile(c.LogFile(damaged.ID))
	if c.must(err); strings.Contains(string(log), "starting a separate backup") {
		c.t.Error("the archive has continued with the damaged data")
	}
}

// Two voters are left, and disagree. The new member finds that, and only the archive can decide.
func replaceBesideDamage(c *archivedCluster, view *clusterview.View) {
	leader, _ := view.Leader()
	followers := othersThan(view, leader.ID)
	changeData(c.ctx, c.t, c.Rig, followers[0].ID, "balance", "900")
	c.whole()
	c.must(c.Destroy(c.ctx, followers[1].ID))
	c.rejoined(&followers[0])
	c.must(c.decided("comparing the members with the archive"))
}

// Another member takes over the archive, and status names the silent daemon.
func freezeLeadersDaemon(c *archivedCluster, view *clusterview.View) {
	frozen, _ := view.Leader()
	daemon := c.DaemonPID(frozen.ID)
	c.must(syscall.Kill(daemon, syscall.SIGSTOP))
	defer func() { _ = syscall.Kill(daemon, syscall.SIGCONT) }()
	view, err := c.Wait(c.ctx, func(v *clusterview.View) error {
		if leader, exists := v.Leader(); !exists || leader.ID == frozen.ID {
			return errors.New("the member without a daemon still leads")
		}
		return nil
	})
	c.must(err)
	leader, _ := view.Leader()
	for _, in := range othersThan(view, frozen.ID) {
		eventually(c.ctx, c.t, func() error {
			return surveySays(c.ctx, c.t, &in, leader.ID+" reports: daemon_silent: the daemon of "+frozen.ID)
		})
	}
	c.must(c.Archived(c.ctx))
}
