package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// Only the leader cannot reach AWS, as behind the failed NAT gateway of one availability zone. A
// follower takes the leadership, and archives what the old leader could not.
func TestLeadership_MovesFromLeaderThatCannotArchive(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7"}, 3)
	leader, ok := view.Leader()
	if !ok {
		t.Fatal("no leader")
	}
	eventually(ctx, t, func() error { return r.Archived(ctx) })
	w := r.Write("application/")
	cut := time.Now()
	r.Cloud.Do(func(c *awsfake.Cloud) { c.Refuse(awsfake.Silence, awsfake.Who{Caller: leader.ID}, time.Hour) })
	if _, err := r.Wait(ctx, func(v *clusterview.View) error {
		if now, ok := v.Leader(); !ok || now.ID == leader.ID {
			return fmt.Errorf("%s is still the leader", leader.ID)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	w.Stop()
	eventually(ctx, t, func() error { return r.Archived(ctx) })
	p := w.Progress()
	t.Logf("%d writes were archived %s after the cut; the longest time without a write was %s", p.Acked, time.Since(cut), p.Longest)
	if p.Acked == 0 {
		t.Error("no write was acknowledged")
	}
}
