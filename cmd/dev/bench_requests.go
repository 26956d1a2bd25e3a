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
	name      string
	workers   int
	valueSize int
	watches   int // the number of watches of all the application's keys, each on its own stream
	connect   connector
}

// sender sends one request over its own connections.
type sender func(ctx context.Context, key, value string) error

// connector opens the connections of a load, which last as long as ctx.
type connector func(ctx context.Context, l *shapeLoad) ([]sender, error)

// direct connects clients of the application to etcd.
func direct(clients int, send func(ctx context.Context, etcd *clientv3.Client, key, value string) error) connector {
	return func(ctx context.Context, l *shapeLoad) (senders []sender, err error) {
		for range clients {
			etcd, err := l.dial(ctx)
			if err != nil {
				return nil, err
			}
			senders = append(senders, func(ctx context.Context, key, value string) error { return send(ctx, etcd, benchPrefix+key, value) })
		}
		return senders, nil
	}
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
	// filling writes every key once, so that reads find a value.
	filling = requestShape{"filling", 100, 256, 0, direct(1, sendPut)}

	usualShapes = []requestShape{
		{"reads", 100, 256, 0, direct(1, sendGet)},
		{"writes with 100 watches", 100, 256, 100, direct(1, sendPut)},
		{"writes", 100, 256, 0, direct(1, sendPut)},
	}
	otherShapes = []requestShape{
		{"reads over 3,000 connections", 1000, 256, 0, direct(1000, sendGet)},
		{"10 writers with 100 watches", 10, 256, 100, direct(1, sendPut)},
		{"lists of 500 keys", 10, 256, 0, direct(1, sendList)},
		{"leases", 100, 256, 0, direct(1, sendSession)},
		{"updates through kube-apiserver", 50, 1 << 10, 0, throughKubernetes},
		// Large values come last, because the snapshots of their data would count for the next load.
		{"transactions of 4 KiB", 100, 4 << 10, 0, direct(1, sendUpdate)},
		{"writes of 100 KiB", 10, 100 << 10, 0, direct(1, sendPut)},
	}
)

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
			if err := b.compareShape(ctx, &shapeLoad{benchCluster: measured, shape: shape}, &shapeLoad{benchCluster: baseline, shape: shape}); err != nil {
				return fmt.Errorf("%s: %w", shape.name, err)
			}
		}
		return nil
	})
}

// compareShape loads the clusters in turn, because the speed of a shared machine changes within
// seconds. Both clusters' processor time is counted over the same period, which ends when the archive
// has the writes. So both pay for the same idle time.
func (b *bench) compareShape(ctx context.Context, measured, baseline *shapeLoad) error {
	const turns, window = 4, 2 * time.Second
	defer measured.cleanup.Wait()
	defer baseline.cleanup.Wait()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := errors.Join(measured.open(ctx), baseline.open(ctx)); err != nil {
		return err
	}
	view := measured.Look(ctx)
	if err := errors.Join(awaitArchive(ctx, view), measured.lap(), baseline.lap()); err != nil {
		return err
	}
	for _, l := range slices.Repeat([]*shapeLoad{measured, baseline, baseline, measured}, turns) {
		if err := l.serve(ctx, window); err != nil {
			return err
		}
	}
	if err := errors.Join(awaitArchive(ctx, view), measured.lap(), baseline.lap()); err != nil {
		return err
	}
	for _, l := range []*shapeLoad{measured, baseline} {
		slices.Sort(l.took)
		b.add(l.benchCluster, l.shape.name+" for each processor second", "requests", float64(len(l.took))/l.lastLap.Seconds())
		b.add(l.benchCluster, l.shape.name+": latency, median", "ms", 1000*l.took[len(l.took)/2].Seconds())
		b.add(l.benchCluster, l.shape.name+": latency, 99th percentile", "ms", 1000*l.took[len(l.took)*99/100].Seconds())
	}
	return nil
}

// shapeLoad is a load at one cluster, and what the cluster has served.
type shapeLoad struct {
	*benchCluster
	shape     requestShape
	endpoints []string
	pids      []int // the process IDs of the servers and the daemons
	senders   []sender
	events    *atomic.Int64   // the number of events that the watches have received
	took      []time.Duration // the duration of each request
	cleanup   sync.WaitGroup  // the goroutines that end connections and programs when the context ends

	processor, lastLap time.Duration
}

// open writes the keys, and connects the clients and the watches.
func (l *shapeLoad) open(ctx context.Context) error {
	all, err := l.settled(ctx)
	if err != nil {
		return err
	}
	for _, in := range all {
		l.endpoints, l.pids = append(l.endpoints, in.Etcd.URL), append(l.pids, l.EtcdPID(in.ID))
		if !l.bare {
			l.pids = append(l.pids, l.DaemonPID(in.ID))
		}
	}
	for _, shape := range []requestShape{filling, l.shape} { // the load's first requests also complete the handshakes
		if l.senders, err = shape.connect(ctx, l); err != nil {
			return err
		}
		if _, err := shape.run(ctx, l.senders, func(n int64) bool { return n < shapeKeys }); err != nil {
			return err
		}
	}
	etcd, err := l.dial(ctx)
	if err == nil {
		l.events = watchAll(ctx, etcd, l.shape.watches)
	}
	return err
}

// dial returns a client of the application, which lasts as long as ctx.
func (l *shapeLoad) dial(ctx context.Context) (*clientv3.Client, error) {
	etcd, err := clientv3.New(clientv3.Config{Endpoints: l.endpoints, TLS: l.application, Logger: zap.NewNop(), Context: ctx})
	if err == nil {
		l.cleanup.Go(func() { <-ctx.Done(); _ = etcd.Close() })
	}
	return etcd, err
}

// serve sends requests for a time, and waits until all watches have the writes.
func (l *shapeLoad) serve(ctx context.Context, window time.Duration) error {
	end := time.Now().Add(window)
	took, err := l.shape.run(ctx, l.senders, func(int64) bool { return time.Now().Before(end) })
	l.took = append(l.took, took...)
	for err == nil && l.events.Load() < int64(l.shape.watches*len(l.took)) {
		err = sleep(ctx, lookPause)
	}
	return err
}

// lap sets lastLap to the cluster's processor time since the previous call.
func (l *shapeLoad) lap() error {
	var sum time.Duration
	for _, pid := range l.pids {
		used, _, err := usage(pid)
		if err != nil {
			return err
		}
		sum += used
	}
	l.processor, l.lastLap = sum, sum-l.processor
	return nil
}

// awaitArchive looks rarely, and only at the leader's daemon, because its requests count too.
func awaitArchive(ctx context.Context, v *clusterview.View) error {
	for written := time.Now(); ; {
		if until, err := rig.ArchivedUntil(ctx, v); err != nil || until.After(written) {
			return err
		}
		if err := sleep(ctx, 500*time.Millisecond); err != nil {
			return err
		}
	}
}

// run sends requests for as long as goesOn accepts their number, and returns how long each took.
func (s *requestShape) run(ctx context.Context, senders []sender, goesOn func(int64) bool) ([]time.Duration, error) {
	var next atomic.Int64
	var workers sync.WaitGroup
	took, failed := make([][]time.Duration, s.workers), make([]error, s.workers)
	for w := range s.workers {
		workers.Go(func() {
			value := make([]byte, s.valueSize)
			for n := next.Add(1) - 1; goesOn(n) && failed[w] == nil; n = next.Add(1) - 1 {
				_, _ = rand.Read(value) // never fails
				begun := time.Now()
				failed[w] = senders[w%len(senders)](ctx, fmt.Sprintf("%06d", n%shapeKeys), string(value))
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
