package main

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// measureArchive compares a cluster that has an archive with one that has none, and restores the
// first one from it.
func (b *bench) measureArchive(ctx context.Context) error {
	return b.pair(ctx, b.rig, b.unarchived(), false, func(ctx context.Context, measured, baseline *benchCluster) error {
		if err := b.compareWrites(ctx, measured, baseline, ", with an archive"); err != nil {
			return err
		}
		for _, c := range []*benchCluster{measured, baseline} {
			pid, err := c.leadersDaemon(ctx)
			if err != nil {
				return err
			}
			_, memory, err := usage(pid)
			if err != nil {
				return err
			}
			b.add(c, "memory of the leader's daemon, with an archive", "MiB", memory)
		}
		return b.measureRestores(ctx, measured)
	})
}

func (b *bench) unarchived() rig.Options {
	o := b.rig
	o.Archive = false
	return o
}

func (b *bench) measureOnlyRestores(ctx context.Context) error {
	return b.cluster(ctx, &benchCluster{}, b.rig, b.measureRestores)
}

// measureRestores restores a cluster after a total loss, and then with the command.
func (b *bench) measureRestores(ctx context.Context, c *benchCluster) error {
	gib := max(b.gib, 0.5)
	if err := c.fill(ctx, gib-b.gib); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := b.measureTotalLoss(ctx, c, gib); err != nil {
		return err
	}
	return b.measureRestoreCommand(ctx, c, gib)
}

// measureRestoreCommand restores the newest data while a client writes, so the data that the
// command has staged is outdated when the members stop.
func (b *bench) measureRestoreCommand(ctx context.Context, c *benchCluster, gib float64) error {
	all, err := c.settled(ctx)
	if err != nil {
		return err
	}
	if err := c.Archived(ctx); err != nil {
		return err
	}
	for i := range all { // etcd waits for their streams when it stops
		stop, err := c.watch(ctx, all[i].Etcd.URL, "idle/")
		if err != nil {
			return err
		}
		defer stop()
	}
	w := c.WriteTo(c.finder().Eager(), "restore/")
	defer w.Stop()
	if err := awaitAcks(ctx, w); err != nil {
		return err
	}
	w.Lap()
	if out, err := c.CommandOn(ctx, &all[0], "restore", "--cluster", "--yes").CombinedOutput(); err != nil {
		return fmt.Errorf("restore --cluster: %w: %s", err, out)
	}
	if err := awaitAcks(ctx, w); err != nil {
		return err
	}
	b.add(c, fmt.Sprintf("restore --cluster with %g GiB: longest write gap", gib), "s", w.Lap().Lap.Seconds())
	w.Stop()
	return w.Verify(ctx, all[0].Address)
}

// awaitAcks returns when the cluster has acknowledged some more writes of a client.
func awaitAcks(ctx context.Context, w *rig.Writer) error {
	for enough := w.Progress().Acked + 50; w.Progress().Acked < enough; {
		if err := sleep(ctx, lookPause); err != nil {
			return err
		}
	}
	return nil
}

// measureTotalLoss terminates all instances together. The baseline restores a snapshot of the same
// data by hand.
func (b *bench) measureTotalLoss(ctx context.Context, c *benchCluster, gib float64) error {
	all, err := c.settled(ctx)
	if err != nil {
		return err
	}
	if err := c.Archived(ctx); err != nil {
		return err
	}
	byHand, err := c.restoreByHand(ctx, all[0].Etcd.URL)
	if err != nil {
		return fmt.Errorf("restore with etcdutl: %w", err)
	}
	begun := time.Now()
	if err := c.Destroy(ctx, all[0].ID, all[1].ID, all[2].ID); err != nil {
		return err
	}
	if err := c.awaitWrite(ctx, all[0].Etcd.ClusterID); err != nil {
		return err
	}
	firstWrite := fmt.Sprintf("total loss with %g GiB: until the first write", gib)
	b.add(c, firstWrite, "s", time.Since(begun).Seconds())
	b.add(&benchCluster{baseline: true}, firstWrite, "s", byHand.Seconds())
	if err := c.until(ctx, func(v *clusterview.View) error { return v.Settled(benchSize) }); err != nil {
		return err
	}
	b.add(c, fmt.Sprintf("total loss with %g GiB: until all three members are back", gib), "s", time.Since(begun).Seconds())
	return nil
}

// measureWatcher compares two clusters without an archive, of which one has a client that watches all
// keys, as an archive does.
func (b *bench) measureWatcher(ctx context.Context) error {
	return b.pair(ctx, b.unarchived(), b.unarchived(), false, func(ctx context.Context, measured, baseline *benchCluster) error {
		all, err := measured.settled(ctx)
		if err != nil {
			return err
		}
		stop, err := measured.watch(ctx, all[benchSize-1].Etcd.URL, "")
		if err != nil {
			return err
		}
		defer stop()
		return b.compareWrites(ctx, measured, baseline, ", with a watch of all keys")
	})
}

// watch has a client of one member watch a prefix.
func (c *benchCluster) watch(ctx context.Context, member, prefix string) (stop func(), err error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{member}, TLS: c.Options().TLS, Logger: zap.NewNop()})
	if err != nil {
		return nil, err
	}
	events := client.Watch(ctx, prefix, clientv3.WithPrefix())
	go func() {
		for open := true; open; {
			_, open = <-events
		}
	}()
	return func() { _ = client.Close() }, nil
}
