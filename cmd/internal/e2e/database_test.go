package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// TestDatabase_RecoversWhenFull fills the database with old revisions of a few keys, much faster than they are compacted, and does not stop when etcd
// refuses writes.
func TestDatabase_RecoversWhenFull(t *testing.T) {
	t.Parallel()
	for _, minor := range []string{"3.0", "3.3", "3.5", "3.7"} {
		t.Run(minor, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), hang)
			defer cancel()
			r, view := rigtest.Start(ctx, t, rig.Options{
				EtcdDir: oldServers(t, minor), EtcdVersion: minor, Without: partsFor(minor),
				EtcdArgs: []string{"--quota-backend-bytes=33554432"},
			}, 3)
			application := r.Write("application/")
			f := fill(ctx, r)
			for range 2 {
				select {
				case took := <-f.recovered:
					t.Logf("the database was full, and etcd accepted writes again after %s", took)
				case <-ctx.Done():
					t.Fatal("the database was not full twice, or etcd did not accept writes again")
				}
			}
			// One full member raises the alarm, and it can end before the leader has defragmented a
			// database that still has room. So the writes continue until each has been full.
			var addresses []string
			for _, i := range view.InService() {
				addresses = append(addresses, i.Address)
				eventually(ctx, t, func() error {
					now, err := statusOf(ctx, &i)
					if d := now.Database; err != nil || d == nil || d.Compacted == nil && minor >= "3.5" || d.Defragmented == nil {
						return fmt.Errorf("%s does not show when its database was compacted and defragmented: %+v, %w", i.ID, d, err)
					}
					return nil
				})
			}
			f.stop()
			goesOn(ctx, t, application)
			application.Stop()
			if _, err := r.WaitHealthy(ctx, 3); err != nil {
				t.Fatal(err)
			}
			if err := application.Verify(ctx, addresses...); err != nil {
				t.Error(err)
			}
			p := application.Progress()
			t.Logf("none of %d acknowledged writes is lost; the longest time without one was %s", p.Acked, p.Longest)
		})
	}
}

// A member that is frozen applies no writes, so it raises no alarm. One whose daemon is frozen does.
func TestDatabase_RecoversWhenFullBesideFailure(t *testing.T) {
	t.Parallel()
	for _, frozen := range []string{"instance", "daemon"} {
		t.Run(frozen, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), hang)
			defer cancel()
			r, view := rigtest.Start(ctx, t, rig.Options{
				EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7", EtcdArgs: []string{"--quota-backend-bytes=33554432"},
			}, 3)
			leader, _ := view.Leader()
			all := view.InService()
			follower := all[slices.IndexFunc(all, func(i clusterview.Instance) bool { return i.ID != leader.ID })]
			pids := []int{r.DaemonPID(follower.ID)}
			if frozen == "instance" {
				pids = append(pids, r.EtcdPID(follower.ID))
			}
			signal := func(s syscall.Signal) {
				for _, pid := range pids {
					if pid <= 0 || syscall.Kill(pid, s) != nil {
						t.Fatalf("cannot signal process %d of %s", pid, follower.ID)
					}
				}
			}
			signal(syscall.SIGSTOP)
			f := fill(ctx, r)
			for range 2 {
				select {
				case took := <-f.recovered:
					t.Logf("the database was full, and etcd accepted writes again after %s", took)
				case <-ctx.Done():
					t.Error("the database was not full twice, or etcd did not accept writes again")
				}
			}
			f.stop()
			signal(syscall.SIGCONT)
			if _, err := r.WaitHealthy(ctx, 3); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// filler overwrites a few keys with large values.
type filler struct {
	recovered chan time.Duration // how long writes were refused for lack of space, each time that one is acknowledged again
	stop      func()
}

func fill(ctx context.Context, r *rig.Rig) *filler {
	ctx, cancel := context.WithCancel(ctx)
	f, done := &filler{recovered: make(chan time.Duration, 100)}, make(chan struct{})
	f.stop = func() { cancel(); <-done }
	go func() {
		defer close(done)
		finder := r.Finder()
		defer finder.Close()
		var refused time.Time
		for n := 0; ctx.Err() == nil; n++ {
			client, err := finder.Client(ctx)
			if err != nil || client == nil {
				continue
			}
			attempt, end := context.WithTimeout(ctx, time.Second)
			_, err = client.Put(attempt, fmt.Sprintf("filler/%d", n%4), strings.Repeat("x", 100<<10))
			end()
			switch {
			case errors.Is(err, rpctypes.ErrNoSpace):
				if refused.IsZero() {
					refused = time.Now()
				}
				time.Sleep(10 * time.Millisecond)
			case err == nil && !refused.IsZero():
				f.recovered <- time.Since(refused)
				refused = time.Time{}
			}
		}
	}()
	return f
}

// No client writes afterwards, and without a write etcd does not count the space that it has freed.
func TestDatabase_CompactsHistoryWithoutAdviceToDelete(t *testing.T) {
	t.Parallel()
	const quota = 40 << 20
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7", EtcdArgs: []string{fmt.Sprint("--quota-backend-bytes=", quota)}}, 3)
	client := clientOf(t, r, urlsOf(view)...)
	put := func(count int) {
		for range count {
			eventually(ctx, t, func() error {
				_, err := client.Put(ctx, "key", strings.Repeat("x", quota/100))
				return err
			})
		}
	}
	put(50) // pages that wait to be freed count as used, and a compaction now would begin a pause
	(&archivedCluster{Rig: r, t: t, ctx: ctx}).archived()
	put(24)
	eventually(ctx, t, func() (err error) {
		for _, in := range view.InService() {
			now, failed := statusOf(ctx, &in)
			switch {
			case failed != nil:
				return failed
			case strings.Contains(fmt.Sprint(now.Reports), "delete keys"):
				t.Fatalf("%s reports %v", in.ID, now.Reports)
			case now.Database == nil || now.Database.InUse > quota/2:
				err = fmt.Errorf("the database of %s is %v", in.ID, now.Database)
			}
		}
		return err
	})
}

// The delete is the last revision, because etcd refuses every write after it.
func TestDatabase_IsWritableAfterOneDelete(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7", EtcdArgs: []string{"--quota-backend-bytes=33554432"}}, 3)
	client := clientOf(t, r, urlsOf(view)...)
	n := 0
	eventually(ctx, t, func() error {
		// The quota also counts free pages, so an alarm can come early, and the daemons then end it
		// without a delete. The writes continue until the data itself fills the database.
		for err := error(nil); !errors.Is(err, rpctypes.ErrNoSpace); n++ {
			if _, err = client.Put(ctx, fmt.Sprint("filler/", n), strings.Repeat("x", 100<<10)); ctx.Err() != nil {
				t.Fatal(err)
			}
		}
		leader, found := r.Latest().Leader() // only the leader reports it, and the load can cause an election
		if !found {
			return errors.New("no leader")
		}
		_, v, err := survey(ctx, t, &leader)
		if err == nil && !strings.Contains(fmt.Sprint(v.Here.Reports), "of the quota: delete keys") {
			err = fmt.Errorf("no advice to delete keys: %v", v.Here.Reports)
		}
		return err
	})
	if _, err := client.Delete(ctx, "filler/", clientv3.WithPrefix()); err != nil {
		t.Fatal(err)
	}
	begun := time.Now()
	eventually(ctx, t, func() error {
		_, err := client.Put(ctx, "key", "value")
		return err
	})
	documented(t, "writable after the delete", time.Since(begun), 25*time.Second)
	(&archivedCluster{Rig: r, t: t, ctx: ctx}).archived()
}
