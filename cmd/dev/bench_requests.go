package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// requestShape is a load in which workers send one kind of request without a pause.
type requestShape struct {
	name             string
	workers, clients int
	valueSize        int
	watches          int // of all the application's keys, each on its own stream
	send             func(ctx context.Context, etcd *clientv3.Client, key, value string) error
}

// shapeKeys is the number of keys that the requests go round.
const shapeKeys = 2000

func sendGet(ctx context.Context, etcd *clientv3.Client, key, _ string) error {
	_, err := etcd.Get(ctx, key)
	return err
}

func sendPut(ctx context.Context, etcd *clientv3.Client, key, value string) error {
	_, err := etcd.Put(ctx, key, value)
	return err
}

// sendUpdate is how Kubernetes writes.
func sendUpdate(ctx context.Context, etcd *clientv3.Client, key, value string) error {
	_, err := etcd.Txn(ctx).If(clientv3.Compare(clientv3.Version(key), ">", -1)).Then(clientv3.OpPut(key, value)).Else(clientv3.OpGet(key)).Commit()
	return err
}

func sendList(ctx context.Context, etcd *clientv3.Client, _, _ string) error {
	_, err := etcd.Get(ctx, benchPrefix+"0", clientv3.WithPrefix(), clientv3.WithLimit(500))
	return err
}

// sendSession is the whole life of a lease with one key.
func sendSession(ctx context.Context, etcd *clientv3.Client, key, value string) error {
	lease, err := etcd.Grant(ctx, 60)
	if err != nil {
		return err
	}
	_, put := etcd.Put(ctx, benchPrefix+"sessions/"+key, value, clientv3.WithLease(lease.ID))
	_, renewed := etcd.KeepAliveOnce(ctx, lease.ID)
	_, revoked := etcd.Revoke(ctx, lease.ID)
	return errors.Join(put, renewed, revoked)
}

var (
	usualShapes = []requestShape{
		{"reads", 100, 1, 256, 0, sendGet},
		{"writes with 100 watches", 100, 1, 256, 100, sendPut},
		{"writes", 100, 1, 256, 0, sendPut},
	}
	otherShapes = []requestShape{
		{"reads over 3,000 connections", 1000, 1000, 256, 0, sendGet},
		{"lists of 500 keys", 10, 1, 256, 0, sendList},
		{"leases", 100, 1, 256, 0, sendSession},
		{"transactions of 4 KiB", 100, 1, 4 << 10, 0, sendUpdate},
		{"writes of 100 KiB", 10, 1, 100 << 10, 0, sendPut},
	}
)

// shapeResult is what a cluster has served.
type shapeResult struct {
	took      []time.Duration // each request
	processor time.Duration   // of the servers and the daemons
}

func (b *bench) measureUsualRequests(ctx context.Context) error {
	return b.compareRequests(ctx, usualShapes)
}
func (b *bench) measureOtherRequests(ctx context.Context) error {
	return b.compareRequests(ctx, otherShapes)
}

// compareRequests compares the default stack with stock servers. It counts processor time, because
// the clients share the machine, and so limit the rate.
func (b *bench) compareRequests(ctx context.Context, shapes []requestShape) error {
	return b.pair(ctx, b.rig, b.rig, true, func(ctx context.Context, measured, baseline *benchCluster) error {
		for _, shape := range shapes {
			results := map[*benchCluster]*shapeResult{measured: {}, baseline: {}}
			for _, c := range []*benchCluster{measured, baseline, baseline, measured} {
				if err := c.serve(ctx, shape, results[c]); err != nil {
					return fmt.Errorf("%s: %w", shape.name, err)
				}
			}
			for _, c := range []*benchCluster{measured, baseline} {
				r := results[c]
				slices.Sort(r.took)
				b.add(c, shape.name+" for each processor second", "requests", float64(len(r.took))/r.processor.Seconds())
				b.add(c, shape.name+": latency, median", "ms", 1000*r.took[len(r.took)/2].Seconds())
				b.add(c, shape.name+": latency, 99th percentile", "ms", 1000*r.took[len(r.took)*99/100].Seconds())
			}
		}
		return nil
	})
}

// serve adds one window of a load to a result. The processor time lasts until all watches and the
// archive have the writes.
func (c *benchCluster) serve(ctx context.Context, shape requestShape, result *shapeResult) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	all, err := c.settled(ctx)
	if err != nil {
		return err
	}
	var endpoints []string
	var pids []int
	for _, in := range all {
		endpoints, pids = append(endpoints, in.Etcd.URL), append(pids, c.EtcdPID(in.ID))
		if !c.bare {
			pids = append(pids, c.DaemonPID(in.ID))
		}
	}
	clients := make([]*clientv3.Client, shape.clients)
	for i := range clients {
		if clients[i], err = clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: c.application, Logger: zap.NewNop(), Context: ctx}); err != nil {
			return err
		}
		defer clients[i].Close()
	}
	prepare := requestShape{workers: max(shape.clients, 100), valueSize: 256, send: sendPut}
	if _, err := prepare.run(ctx, clients, func(n int64) bool { return n < shapeKeys }); err != nil {
		return err
	}
	events, view := watchAll(ctx, clients[0], shape.watches), c.Look(ctx)
	if err := c.awaitArchive(ctx, view); err != nil {
		return err
	}

	before, err := processorTime(pids)
	end := time.Now().Add(5 * time.Second)
	took, failed := shape.run(ctx, clients, func(int64) bool { return time.Now().Before(end) })
	for failed == nil && events.Load() < int64(shape.watches*len(took)) {
		failed = sleep(ctx, lookPause)
	}
	archived := c.awaitArchive(ctx, view)
	after, afterErr := processorTime(pids)
	result.took, result.processor = append(result.took, took...), result.processor+after-before
	return errors.Join(err, failed, archived, afterErr)
}

// awaitArchive looks rarely, and only at the leader's daemon, because its requests count too.
func (c *benchCluster) awaitArchive(ctx context.Context, v *clusterview.View) error {
	for written := time.Now(); !c.bare; {
		if until, err := rig.ArchivedUntil(ctx, v); err != nil || until.After(written) {
			return err
		}
		if err := sleep(ctx, 500*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// run sends requests for as long as goesOn accepts their number, and returns how long each took.
func (s *requestShape) run(ctx context.Context, clients []*clientv3.Client, goesOn func(int64) bool) ([]time.Duration, error) {
	var next atomic.Int64
	var workers sync.WaitGroup
	took, failed := make([][]time.Duration, s.workers), make([]error, s.workers)
	for w := range s.workers {
		workers.Go(func() {
			value := make([]byte, s.valueSize)
			for n := next.Add(1) - 1; goesOn(n) && failed[w] == nil; n = next.Add(1) - 1 {
				_, _ = rand.Read(value) // never fails
				begun := time.Now()
				failed[w] = s.send(ctx, clients[w%len(clients)], fmt.Sprintf("%s%06d", benchPrefix, n%shapeKeys), string(value))
				took[w] = append(took[w], time.Since(begun))
			}
		})
	}
	workers.Wait()
	return slices.Concat(took...), cmp.Or(failed...)
}

// watchAll opens watches that last as long as ctx, and counts their events.
func watchAll(ctx context.Context, etcd *clientv3.Client, watches int) *atomic.Int64 {
	var events atomic.Int64
	for range watches {
		responses := clientv3.NewWatcher(etcd).Watch(ctx, benchPrefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		<-responses
		go func() {
			for r := range responses {
				events.Add(int64(len(r.Events)))
			}
		}()
	}
	return &events
}

func processorTime(pids []int) (sum time.Duration, err error) {
	for _, pid := range pids {
		used, _, err := usage(pid)
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}
