package archive_test

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archive/etcdclient"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdutl"
)

// A real server gets random writes, leases and compactions. What it had at random points is compared
// with servers that start on each kind of restore. The replay compacts after every few writes.
func TestRestore_EqualsRealServerAtRandomPoints(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: real servers")
	}
	archive.ShrinkReplay(t)
	var all sync.WaitGroup
	for seed, version := range []string{"3.5", "3.6", "3.7"} {
		all.Go(func() {
			t.Run(version, func(t *testing.T) {
				r := newRandomRun(t, version, uint64(seed))
				var points []point
				for range 6 {
					points = append(points, r.writeUntilPoint())
				}
				for i, p := range points {
					r.checkKeys(p)
					r.checkHashes(points[:i+1])
				}
				r.checkSnapshotFile(points[1+r.rng.IntN(5)])
				first := r.rng.IntN(4)
				r.checkStaged(points[first], points[first+r.rng.IntN(3)])
				if r.compacted == 0 {
					t.Error("no replay has compacted")
				}
			})
		})
	}
	all.Wait()
}

// randomRun is a server and its archive.
type randomRun struct {
	*testing.T
	version, endpoint string
	client            *clientv3.Client
	store             archive.Store
	rng               *rand.Rand
	leases            []clientv3.LeaseID
	isArchived        bool
	compacted         int // how many builds have
}

// point is what the server had at a revision.
type point struct {
	archive.Hash
	keys []*mvccpb.KeyValue
	ttls map[int64]int64
}

func newRandomRun(t *testing.T, version string, seed uint64) *randomRun {
	_, endpoint := startEtcd(t, version, filepath.Join(t.TempDir(), "live"), "--heartbeat-interval=10", "--election-timeout=100")
	r := &randomRun{
		T: t, version: version, endpoint: endpoint, client: connect(t, endpoint, ""),
		store: archive.NewMemoryStore(), rng: rand.New(rand.NewPCG(seed, 99)),
	}
	for range 100 { // the snapshot has history and leases too
		r.change()
	}
	client := etcdclient.New(etcdclient.Config{Endpoints: []string{endpoint}})
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	t.Cleanup(func() { stop(); writer.Wait(); client.Close() })
	temp := func() (archive.File, error) { return archive.TempFile("") }
	writer.Go(func() {
		archive.NewWriter(archive.Config{Etcd: client, Store: r.store, Temp: temp, Log: zerolog.Nop(), Interval: 20 * time.Millisecond}).Run(ctx)
	})
	r.plan(0)
	r.isArchived = true
	return r
}

func (r *randomRun) plan(revision int64) (p *archive.Plan) {
	until(r, "the revision is archived", func() (err error) {
		p, err = archive.NewPlan(r.Context(), r.store, archive.Target{Revision: revision})
		return err
	})
	return p
}

func (r *randomRun) key() string { return fmt.Sprintf("k%03d", r.rng.IntN(1+r.rng.IntN(200))) }

func (r *randomRun) put(key string) clientv3.Op {
	value := strings.Repeat(fmt.Sprint(r.rng.Int32()), r.rng.IntN(1+r.rng.IntN(1+r.rng.IntN(900))))
	if len(r.leases) > 0 && r.rng.IntN(3) == 0 {
		return clientv3.OpPut(key, value, clientv3.WithLease(r.leases[r.rng.IntN(len(r.leases))]))
	}
	return clientv3.OpPut(key, value)
}

func (r *randomRun) change() {
	var ops []clientv3.Op
	switch n := r.rng.IntN(100); {
	case n < 60:
		ops = append(ops, r.put(r.key()))
	case n < 72:
		ops = append(ops, clientv3.OpDelete(r.key()))
	case n < 74:
		ops = append(ops, clientv3.OpDelete(r.key()[:3], clientv3.WithPrefix()))
	case n < 88:
		for _, i := range r.rng.Perm(60)[:1+r.rng.IntN(30)] {
			key := fmt.Sprintf("t%02d", i)
			ops = append(ops, []clientv3.Op{clientv3.OpDelete(key), r.put(key), r.put(key)}[r.rng.IntN(3)])
		}
	case n < 96 || len(r.leases) == 0 || !r.isArchived:
		lease, err := r.client.Grant(r.Context(), 1000+r.rng.Int64N(1000))
		check(r, err)
		r.leases = append(r.leases, lease.ID)
	default:
		r.plan(r.revision()) // the TTL of a lease that ends before it is archived is unknown
		i := r.rng.IntN(len(r.leases))
		_, err := r.client.Revoke(r.Context(), r.leases[i])
		check(r, err)
		r.leases = slices.Delete(r.leases, i, i+1)
	}
	_, err := r.client.Txn(r.Context()).Then(ops...).Commit()
	check(r, err)
}

func (r *randomRun) revision() int64 {
	got, err := r.client.Get(r.Context(), "none")
	check(r, err)
	return got.Header.GetRevision()
}

func (r *randomRun) writeUntilPoint() point {
	before := r.revision()
	for range 50 + r.rng.IntN(200) {
		r.change()
	}
	revision := r.revision()
	r.plan(revision)
	if r.rng.IntN(3) > 0 {
		_, err := r.client.Compact(r.Context(), before+1+r.rng.Int64N(revision-before-1), clientv3.WithCompactPhysical())
		check(r, err)
	}
	p := r.read(r.client)
	h, err := r.client.HashKV(r.Context(), r.endpoint, revision)
	check(r, err)
	p.Hash = archive.Hash{Hash: h.Hash, Revision: revision, Compact: h.CompactRevision}
	return p
}

func (r *randomRun) read(client *clientv3.Client) point {
	got, err := client.Get(r.Context(), "\x00", clientv3.WithFromKey())
	check(r, err)
	p := point{Hash: archive.Hash{Revision: got.Header.GetRevision()}, keys: got.Kvs, ttls: map[int64]int64{}}
	for _, kv := range got.Kvs {
		if id := kv.GetLease(); id != 0 {
			ttl, err := client.TimeToLive(r.Context(), clientv3.LeaseID(id))
			check(r, err)
			p.ttls[id] = ttl.GrantedTTL
		}
	}
	return p
}

func (r *randomRun) expectKeys(what string, got []*mvccpb.KeyValue, want point) {
	if !slices.EqualFunc(got, want.keys, func(a, b *mvccpb.KeyValue) bool { return proto.Equal(a, b) }) {
		r.Errorf("%s of revision %d has %d keys, which differ from the server's %d", what, want.Revision, len(got), len(want.keys))
	}
}

// checkKeys reads as revert does.
func (r *randomRun) checkKeys(want point) {
	check(r, r.plan(want.Revision).BuildTemp(r.Context(), r.TempDir(), nil, func(path string) error {
		if revision, _ := archive.CompactionOf(path); revision > 0 {
			r.compacted++
		}
		got, err := archive.ReadKeys(path, "")
		r.expectKeys("the database", got, want)
		return err
	}))
}

// checkHashes verifies several hashes with one replay, which must keep the history that each covers.
func (r *randomRun) checkHashes(points []point) {
	var want []archive.Hash
	for _, p := range points {
		want = append(want, p.Hash)
	}
	same, err := archive.CompareIn(r.TempDir())(r.Context(), r.plan(want[len(want)-1].Revision), want, nil)
	if err != nil || slices.Contains(same, false) {
		r.Errorf("the hashes %v: %v, %v", want, same, err)
	}
}

func (r *randomRun) checkSnapshotFile(want point) {
	built, err := r.plan(want.Revision).BuildUnnamed(r.Context(), r.TempDir(), nil)
	check(r, err)
	defer built.Close()
	file, err := os.Create(filepath.Join(r.TempDir(), "snapshot.db"))
	check(r, err)
	defer file.Close()
	check(r, archive.CopySnapshot(file, io.NewSectionReader(built, 0, 1<<40)))
	dir := filepath.Join(r.TempDir(), "restored")
	check(r, etcdutl.Restore(r.Context(), etcdBinary(r, "bin/etcdutl"), file.Name(), dir))
	if got := r.checkServer("the snapshot file", dir, want); got != want.Revision {
		r.Errorf("the snapshot file of revision %d has %d", want.Revision, got)
	}
}

// checkStaged stages one point, and continues it up to another.
func (r *randomRun) checkStaged(first, want point) {
	const bump = 1_000_000
	d, start := instanceFor(r, r.version)
	d.Quota = 1 // so its history is dropped
	data, err := d.Staging(start.Token).Build(r.Context(), r.plan(first.Revision), nil)
	check(r, err)
	defer data.Close()
	check(r, data.Place(r.Context(), bump, start))
	dir := filepath.Join(d.Dir.StagedDir(start.Token), "etcd")
	for range 2 { // as after a crash
		check(r, r.plan(want.Revision).Continue(r.Context(), filepath.Join(dir, "member", "snap", "db"), first.Revision))
	}
	if got := r.checkServer("the staged data", dir, want); got != first.Revision+bump {
		r.Errorf("the staged data of revision %d starts at %d", first.Revision, got)
	}
}

// checkServer starts a server, and returns its revision.
func (r *randomRun) checkServer(what, dir string, want point) int64 {
	server, endpoint := startEtcd(r, r.version, dir, "--heartbeat-interval=10", "--election-timeout=100")
	defer server.kill()
	got := r.read(connect(r, endpoint, ""))
	r.expectKeys(what, got.keys, want)
	if !maps.Equal(got.ttls, want.ttls) {
		r.Errorf("%s of revision %d has the leases %v, and the server had %v", what, want.Revision, got.ttls, want.ttls)
	}
	return got.Revision
}
