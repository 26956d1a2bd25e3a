package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// measureLosses destroys instances without a warning. An election takes one to two seconds at
// random, so the leader is lost several times in each round.
func (b *bench) measureLosses(ctx context.Context) error {
	const follower, leader = 0, benchSize - 1
	return b.pair(ctx, b.rig, b.rig, true, func(ctx context.Context, measured, baseline *benchCluster) error {
		for _, at := range []int{follower, leader, leader, leader, leader, leader} {
			name := map[int]string{follower: "replacement of a follower", leader: "replacement of the leader"}[at]
			took, gap, err := measured.interrupt(ctx, func(all []clusterview.Instance) error { return measured.Destroy(ctx, all[at].ID) }, healthy)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			b.add(measured, name, "s", took.Seconds())
			b.add(measured, name+": longest write gap", "s", gap.Seconds())
			if _, gap, err = baseline.interrupt(ctx, func(all []clusterview.Instance) error { return baseline.lose(ctx, all[at].ID) }, healthy); err != nil {
				return err
			}
			b.add(baseline, name+": longest write gap", "s", gap.Seconds())
		}
		return nil
	})
}

// lose keeps a bare server down until the others have a leader. Nothing would replace its instance.
func (c *benchCluster) lose(ctx context.Context, instance string) error {
	release, err := c.KeepDown(ctx, instance)
	defer release()
	if err != nil {
		return err
	}
	return c.until(ctx, func(v *clusterview.View) error {
		if _, elected := v.Leader(); !elected {
			return errors.New("there is no leader")
		}
		return nil
	})
}

// comparing returns for how long learners have compared their data with a voter's since a moment. It
// counts until they are voters: a promotion that is decided still waits for a comparison that runs.
func (c *benchCluster) comparing(since time.Time) (took time.Duration) {
	isComparison := func(command string) bool {
		return strings.HasPrefix(command, strings.TrimSuffix(states.CompareCopy{}.String(), "0"))
	}
	began := map[string]time.Time{}
	for _, d := range c.Decisions() {
		if d.At.Before(since) || d.Report != "" {
			continue
		}
		switch at, compares := began[d.Instance]; {
		case compares && d.To != string(states.Joining):
			took += d.At.Sub(at)
			delete(began, d.Instance)
		case !compares && slices.ContainsFunc(d.Commands, isComparison):
			began[d.Instance] = d.At
		}
	}
	return took
}
