package archive_test

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archive/etcdclient"
)

// No writer runs while clients write. The second time, an operator compacts a part of that backlog.
func TestWriter_ArchivesAllThatServerStillHas(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"3.5", "3.6", "3.7"} {
		t.Run(version, func(t *testing.T) {
			if testing.Short() && version != "3.7" {
				t.Skip("SKIPPED with -short: older servers")
			}
			t.Parallel()
			_, endpoint := startEtcd(t, version, filepath.Join(t.TempDir(), "live"))
			client, store := connect(t, endpoint, ""), archive.NewMemoryStore()
			members := etcdclient.New(etcdclient.Config{Endpoints: []string{endpoint}, Dir: t.TempDir()})
			defer members.Close()
			write := func(options ...clientv3.OpOption) (last int64) {
				for i := range 100 {
					r, err := client.Put(t.Context(), fmt.Sprint("key", i%30), fmt.Sprint(time.Now()), options...)
					check(t, err)
					last = r.Header.GetRevision()
				}
				return last
			}
			archives := func(revisions ...int64) {
				defer runBehind(t, members, store)()
				for _, revision := range revisions {
					until(t, fmt.Sprint("revision ", revision, " is archived"), func() error {
						_, err := archive.NewPlan(t.Context(), store, archive.Target{Revision: revision})
						return err
					})
				}
			}
			archives(write())
			write()
			stable, err := client.Put(t.Context(), "stable", "shows that the history is the same")
			check(t, err)
			beforeGap := stable.Header.GetRevision()
			archives(beforeGap-50, beforeGap)

			lease, err := client.Grant(t.Context(), 3600)
			check(t, err)
			compacted := write(clientv3.WithLease(lease.ID))
			_, err = client.Compact(t.Context(), compacted, clientv3.WithCompactPhysical())
			check(t, err)
			write()
			_, err = client.Revoke(t.Context(), lease.ID)
			check(t, err)
			last := write()
			archives(last, last-1, compacted, compacted+1)

			v, err := archive.Verify(t.Context(), store, "", t.TempDir(), members, nil)
			check(t, err)
			if !v.Live || v.Replayed == nil || v.Base.Revision != compacted {
				t.Errorf("the changes after the gap were not replayed and compared: %+v, from %+v", v, v.Base)
			}
			gaps, err := archive.Gaps(t.Context(), store, v.Folder)
			if err != nil || len(gaps) != 1 || gaps[0].First != beforeGap+1 || gaps[0].Last != compacted {
				t.Errorf("gaps = %v, %v, want revisions %d to %d", gaps, err, beforeGap+1, compacted)
			}
			plan, err := archive.NewPlan(t.Context(), store, archive.Target{Revision: compacted})
			check(t, err)
			check(t, plan.BuildTemp(t.Context(), t.TempDir(), nil, func(path string) error {
				return archive.ViewContents(path, func(c *archive.Contents, _ uint64, leases map[int64]int64) error {
					if c.Revision != compacted || len(c.Records) != 31 || leases[int64(lease.ID)] == 0 {
						t.Errorf("revision %d has %d keys, and the leases %v", c.Revision, len(c.Records), leases)
					}
					return nil
				})
			}))
		})
	}
}

// runBehind starts a writer that watches only a small backlog.
func runBehind(t *testing.T, etcd archive.Etcd, store archive.Store) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		archive.NewWriter(archive.Config{
			Etcd: etcd, Store: store, Log: zerolog.New(zerolog.NewTestWriter(t)), Interval: 100 * time.Millisecond, MaxBehind: 10,
			Temp: func() (archive.File, error) { return archive.TempFile("") },
		}).Run(ctx)
	})
	return func() {
		cancel()
		writer.Wait()
	}
}
