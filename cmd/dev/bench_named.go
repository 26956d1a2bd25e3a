package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
)

// measureSimulator measures the simulator on one core.
func (b *bench) measureSimulator(ctx context.Context) error {
	begun, count := time.Now(), uint64(0)
	for seed := uint64(1); seed <= uint64(b.seeds) && ctx.Err() == nil; seed++ {
		result := sim.Run(world.Options{Seed: seed})
		if result.Violation != nil {
			return fmt.Errorf("seed %d broke an invariant", seed)
		}
		count += result.Events
	}
	took := time.Since(begun).Seconds()
	b.table.add(fmt.Sprintf("seeds 1 to %d", b.seeds), "s", false, took)
	b.table.add("simulated events", "a second", false, float64(count)/took)
	return nil
}

func (b *bench) measureOnlyRest(ctx context.Context) error {
	return b.cluster(ctx, &benchCluster{}, b.rig, b.measureRest)
}

// measureTLS compares how long a cluster takes to form with certificates and without.
func (b *bench) measureTLS(ctx context.Context) error {
	plain := b.rig
	plain.Authority = false
	return b.pair(ctx, b.rig, plain, false, func(_ context.Context, measured, baseline *benchCluster) error {
		for _, c := range []*benchCluster{measured, baseline} {
			b.add(c, "a new cluster of 3, with TLS", "s", c.formed.Seconds())
		}
		return nil
	})
}

// measureDaemon measures how fast the daemon of a follower responds.
func (b *bench) measureDaemon(ctx context.Context) error {
	return b.cluster(ctx, &benchCluster{}, b.rig, func(ctx context.Context, c *benchCluster) error {
		all, err := c.settled(ctx)
		if err != nil {
			return err
		}
		address := rig.StatusAddress(&all[0])
		for _, path := range []string{"/status", "/metrics", "/view"} {
			begun := time.Now()
			if err := download(ctx, "http://"+address+path); err != nil {
				return err
			}
			b.add(c, "GET "+path, "ms", 1000*time.Since(begun).Seconds())
		}
		return nil
	})
}

func download(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

// measureRefresh measures an instance refresh that launches each instance before it terminates one.
func (b *bench) measureRefresh(ctx context.Context) error {
	return b.cluster(ctx, &benchCluster{}, b.rig, func(ctx context.Context, c *benchCluster) error {
		took, gap, err := c.interrupt(ctx,
			func([]clusterview.Instance) error { return c.Refresh(ctx, 100, 134) },
			func(v *clusterview.View) error { return errors.Join(v.Settled(benchSize), c.Refreshed(ctx)) })
		if err != nil {
			return err
		}
		b.add(c, "refresh of 3 instances", "s", took.Seconds())
		b.add(c, "refresh of 3 instances: longest write gap", "s", gap.Seconds())
		return nil
	})
}
