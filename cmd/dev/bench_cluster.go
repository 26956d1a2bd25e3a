package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

const calmDown = 30 * time.Second // until a cluster in which something happened is at rest

// measureWrites compares a cluster with bare servers. The archive has separate rows.
func (b *bench) measureWrites(ctx context.Context) error {
	return b.pair(ctx, b.unarchived(), b.unarchived(), true, func(ctx context.Context, measured, baseline *benchCluster) error {
		return b.compareWrites(ctx, measured, baseline, "")
	})
}

// measureCluster measures how long a cluster takes to form, and the leader's daemon at rest.
func (b *bench) measureCluster(ctx context.Context) error {
	return b.pair(ctx, b.rig, b.rig, true, func(ctx context.Context, measured, baseline *benchCluster) error {
		b.add(measured, "a new cluster of 3", "s", measured.formed.Seconds())
		b.add(baseline, "a new cluster of 3", "s", baseline.formed.Seconds())
		return b.measureRest(ctx, measured)
	})
}

// compareWrites measures how fast the clusters accept writes. Clients write to them in turn, a
// second each, because the speed of a shared machine changes within seconds by more than the
// clusters differ.
func (b *bench) compareWrites(ctx context.Context, measured, baseline *benchCluster, suffix string) error {
	const windows = 5
	for _, clients := range []int{1, 100} {
		took := map[*benchCluster][]time.Duration{}
		for range windows {
			for _, c := range []*benchCluster{measured, baseline, baseline, measured} { // a machine that gets slower does not count
				more, err := c.write(ctx, clients, 1<<10)
				if err != nil {
					return err
				}
				took[c] = append(took[c], more...)
			}
		}
		for _, c := range []*benchCluster{measured, baseline} {
			rate := float64(len(took[c])) / (2 * windows)
			if clients > 1 {
				b.add(c, "writes of 100 clients"+suffix, "a second", rate)
				continue
			}
			slices.Sort(took[c])
			b.add(c, "latency of a write, mean"+suffix, "ms", 1000/rate)
			b.add(c, "latency of a write, 99th percentile"+suffix, "ms", 1000*took[c][len(took[c])*99/100].Seconds())
		}
	}
	return nil
}

// interrupt changes a settled cluster. It returns how long it took until the check passed, and the
// longest time between two acknowledged writes of a client meanwhile.
func (c *benchCluster) interrupt(
	ctx context.Context, change func(all []clusterview.Instance) error, check func(*clusterview.View) error,
) (took, gap time.Duration, err error) {
	all, err := c.settled(ctx)
	if err != nil {
		return 0, 0, err
	}
	w := c.WriteTo(c.finder(), fmt.Sprintf("gap/%d/", lastKey.Add(1)))
	defer w.Stop()
	if err := awaitAcks(ctx, w); err != nil {
		return 0, 0, err
	}
	w.Lap()
	begun := time.Now()
	if err := change(all); err != nil {
		return 0, 0, err
	}
	err = c.until(ctx, check)
	c.changed = time.Now()
	return time.Since(begun), w.Lap().Lap, err
}

// measureRest measures the leader's daemon, which does most of the work, while nothing happens.
func (b *bench) measureRest(ctx context.Context, c *benchCluster) error {
	if err := sleep(ctx, calmDown); err != nil {
		return err
	}
	pid, err := c.leadersDaemon(ctx)
	if err != nil {
		return err
	}
	before, _, err := usage(pid)
	if err == nil {
		err = sleep(ctx, b.rest)
	}
	if err != nil {
		return err
	}
	after, memory, err := usage(pid)
	if err != nil {
		return err
	}
	b.add(c, "memory of the leader's daemon", "MiB", memory)
	b.add(c, "processor time of the leader's daemon at rest", "% of a core", 100*(after-before).Seconds()/b.rest.Seconds())
	return nil
}

// leadersDaemon returns the process ID of the daemon beside the leader.
func (c *benchCluster) leadersDaemon(ctx context.Context) (pid int, err error) {
	all, err := c.settled(ctx)
	if err != nil {
		return 0, err
	}
	return c.DaemonPID(all[benchSize-1].ID), nil
}

// usage returns the processor time and the resident memory of a process, in MiB.
func usage(pid int) (processor time.Duration, memory float64, err error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, 0, err
	}
	// Fields 14, 15 and 24 of proc_pid_stat(5), counted after the name, which is the second and can
	// contain any character.
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	var numbers [3]int
	for n, field := range []int{14, 15, 24} {
		if numbers[n], err = strconv.Atoi(fields[field-3]); err != nil {
			return 0, 0, err
		}
	}
	const tick = 10 * time.Millisecond // USER_HZ is always 100
	return time.Duration(numbers[0]+numbers[1]) * tick, float64(numbers[2]*os.Getpagesize()) / (1 << 20), nil
}

// measureUpgrade measures an upgrade in place from the minor before.
func (b *bench) measureUpgrade(ctx context.Context) error {
	if b.before == "" {
		return fmt.Errorf("the minor before etcd %s is not installed in %s", b.rig.EtcdVersion, b.rig.EtcdDir)
	}
	o := b.rig
	o.EtcdVersion = b.before
	return b.pair(ctx, o, o, true, func(ctx context.Context, measured, baseline *benchCluster) error {
		for _, c := range []*benchCluster{measured, baseline} {
			took, gap, err := c.interrupt(ctx, func(all []clusterview.Instance) error { return b.upgrade(ctx, c, all) }, b.upgraded(benchSize))
			if err != nil {
				return err
			}
			b.add(c, "upgrade of 3 members in place", "s", took.Seconds())
			b.add(c, "upgrade of 3 members in place: longest write gap", "s", gap.Seconds())
		}
		return nil
	})
}

// upgrade configures the new minor. Without daemons it also restarts the servers one after the
// other, the leader last.
func (b *bench) upgrade(ctx context.Context, c *benchCluster, all []clusterview.Instance) error {
	for n, i := range all {
		if !c.bare {
			if err := c.WantOne(i.ID, b.rig.EtcdVersion); err != nil {
				return err
			}
			continue
		}
		if n == benchSize-1 {
			if err := c.moveLeader(ctx, i, all[0]); err != nil {
				return err
			}
		}
		if err := errors.Join(c.EditOne(i.ID, b.rig.EtcdVersion), c.StopEtcd(ctx, i.ID)); err != nil {
			return err
		}
		if err := c.until(ctx, b.upgraded(n+1)); err != nil {
			return err
		}
	}
	return nil
}

func (c *benchCluster) moveLeader(ctx context.Context, from, to clusterview.Instance) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{from.Etcd.URL}, TLS: c.Options().TLS, Logger: zap.NewNop()})
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = client.MoveLeader(ctx, to.Etcd.MemberID)
	return err
}

// upgraded checks that the cluster is healthy, and that n members run the new minor.
func (b *bench) upgraded(n int) func(*clusterview.View) error {
	return func(v *clusterview.View) error {
		old := slices.DeleteFunc(v.InService(), func(i clusterview.Instance) bool { return strings.HasPrefix(i.Etcd.Version, b.rig.EtcdVersion+".") })
		if len(old) != benchSize-n {
			return fmt.Errorf("%d members run the old etcd", len(old))
		}
		return healthy(v)
	}
}
