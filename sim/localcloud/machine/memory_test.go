package machine_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// load is what a careless application does, until its context ends.
type load func(ctx context.Context, client *clientv3.Client)

// TestMemory has loads that need more than the 700 MiB of a machine, and one that fits.
func TestMemory(t *testing.T) {
	if !alone(t) {
		return
	}
	s := openRecordedShop(t, "memory")
	for _, m := range s.machines() {
		locksItsCode(t, m)
	}
	client := s.client(t)
	for i := range 600 {
		put(t, client, fmt.Sprint("/app/large/", i), largeValue())
	}
	for _, c := range []struct {
		name  string
		load  load
		lasts time.Duration
		fits  states.Fact
	}{
		{"one reader of 60 MB", readsLargeRange(1), 20 * time.Second, states.Yes},
		{"12 readers of 60 MB", readsLargeRange(12), time.Minute, states.No},
		{"3000 watchers", watchesLargeValues, time.Minute, states.Unknown},                          // the limit of the collector can suffice,
		{"large values at 4 MB a second", overwritesLargeValues, 150 * time.Second, states.Unknown}, // last, because its 600 MB of history slow every restart
	} {
		t.Run(c.name, func(t *testing.T) { s.bears(t, c.load, c.lasts, c.fits) })
	}
	s.run(t, "", 0, `etcd exited \(out of memory.*memory_exhausted`, "events", s.name)
}

// locksItsCode checks that a daemon has locked memory. On a host without CAP_SYS_RESOURCE, systemd cannot
// raise the unit's limit as it does on EC2, so the daemon gets the capability that replaces it.
func locksItsCode(t *testing.T, m *machine.Machine) {
	sh(t, m, `(ulimit -l 131072) 2>/dev/null && exit
mkdir -p /run/systemd/system/etcd-appliance.service.d && cd /run/systemd/system/etcd-appliance.service.d &&
printf '[Service]\nCapabilityBoundingSet=CAP_IPC_LOCK\nAmbientCapabilities=CAP_IPC_LOCK\n' >lock.conf &&
systemctl daemon-reload && systemctl kill --kill-whom=main --signal=KILL etcd-appliance`)
	eventually(t, patience, m, `grep -E '^VmLck:\s+[1-9]' /proc/$(`+mainPID+`)/status`)
}

func largeValue() string {
	value := make([]byte, 100_000)
	_, _ = rand.Read(value) // it never fails
	return string(value)
}

func readsLargeRange(readers int) load {
	return func(ctx context.Context, client *clientv3.Client) {
		for range readers {
			defer writelog.Repeat(ctx, 100*time.Millisecond, func(ctx context.Context) { _, _ = client.Get(ctx, "/app/large/", clientv3.WithPrefix()) })()
		}
		<-ctx.Done()
	}
}

func overwritesLargeValues(ctx context.Context, client *clientv3.Client) {
	for writer := range 10 {
		n := 0
		defer writelog.Repeat(ctx, 250*time.Millisecond, func(ctx context.Context) {
			n++
			_, _ = client.Put(ctx, fmt.Sprint("/app/hot/", writer, "/", n%5), largeValue())
		})()
	}
	<-ctx.Done()
}

// watchesLargeValues starts each watch in the past, as clients do that reconnect.
func watchesLargeValues(ctx context.Context, client *clientv3.Client) {
	first, err := client.Put(ctx, "/app/watched", largeValue())
	if err != nil {
		panic(err) // the cluster is healthy
	}
	defer writelog.Repeat(ctx, time.Second, func(ctx context.Context) { _, _ = client.Put(ctx, "/app/watched", largeValue()) })()
	var all sync.WaitGroup
	for range 3000 {
		all.Go(func() {
			watcher := clientv3.NewWatcher(client)
			defer watcher.Close()
			for range watcher.Watch(ctx, "/app/watched", clientv3.WithRev(first.Header.Revision)) { //nolint:revive // only the server's work matters
			}
		})
	}
	all.Wait()
}

func (s *shop) servers(t *testing.T) (pids []string) {
	for _, m := range s.machines() {
		pids = append(pids, m.ID+":"+eventually(t, patience, m, "pgrep -o -x etcd"))
	}
	return pids
}

// bears checks what the writer and an operator see during a load.
func (s *shop) bears(t *testing.T, run load, lasts time.Duration, fits states.Fact) {
	user{s.laptop}.awaits(t, allHealthy)
	before, client := s.servers(t), s.client(t)
	ctx, cancel := context.WithTimeout(t.Context(), lasts)
	defer cancel()
	s.log.Lap()
	var running sync.WaitGroup
	running.Go(func() { run(ctx, client) })
	named := s.followSlow(ctx)
	running.Wait()
	ended := time.Now()
	s.until(t, patience, func(v *clusterview.View) error { return v.Healthy(3) })
	t.Logf("the cluster is whole %s after the load", since(ended))
	if err := s.awaitWrite(t); err != nil {
		t.Fatal(err)
	}
	written, lost, after := s.log.Lap(), s.lost(t), s.servers(t)
	t.Logf("the longest wait was %s; the servers were %v, and are %v; slow says: %s", written.Lap, before, after, named)
	if len(lost) > 0 {
		t.Errorf("%d writes are lost, the first is %v", len(lost), lost[0])
	}
	isRestarted := !slices.Equal(before, after)
	if fits == states.Is(isRestarted) {
		t.Errorf("a server was restarted: %t, but the load fits: %v", isRestarted, fits)
	}
	if isRestarted && named == "" {
		t.Error("slow has never named memory and a client")
	}
}

// followSlow runs slow on each instance in turn, and returns the first cause that names memory and a client.
func (s *shop) followSlow(ctx context.Context) (cause string) {
	names, machines := regexp.MustCompile(`etcd on i-\w+ ran out of memory .* is its busiest client.*`), s.machines()
	for i := 0; ctx.Err() == nil; i++ {
		if cause == "" {
			out, _ := s.command(ctx, "slow", s.name, "--for", "3s", "--instance", machines[i%len(machines)].ID).Output() // it fails while no member runs
			cause = string(names.Find(out))
		}
		time.Sleep(time.Second)
	}
	return cause
}
