package archive_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdutl"
)

// TestRestoresEveryRevision writes random transactions while the writer, the member and S3 are killed, and then restores revisions that it has noted.
// ARCHIVE_MINUTES makes it longer.
func TestRestoresEveryRevision(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: real servers")
	}
	length := 8 * time.Second
	if minutes, err := time.ParseDuration(os.Getenv("ARCHIVE_MINUTES") + "m"); err == nil {
		length = minutes
	}
	etcdBinary(t, "bin/etcdutl")
	s3Server, client := startS3(t)
	stop := make(chan struct{})
	go func() { // one outage for all clusters, again and again
		defer close(stop)
		for began := time.Now(); time.Since(began) < length; time.Sleep(length / 4) {
			s3Server.kill()
			time.Sleep(length / 10)
			s3Server.start()
		}
	}()
	var all sync.WaitGroup                 // and not t.Parallel, which runs as many at once as there are cores
	for _, version := range versions[3:] { // the others take seconds to serve after each kill
		all.Go(func() {
			t.Run(version, func(t *testing.T) {
				store := &archive.Bucket{S3: client, Name: "backups", Prefix: version + "/"}
				c := newCluster(t, version)
				until(t, "the archive begins", func() error {
					_, err := archive.NewPlan(t.Context(), store, archive.Target{})
					return err
				})
				c.write(length, store, stop)
				c.check(store)
			})
		})
	}
	all.Wait()
}

// cluster is one member, with a writer of its archive.
type cluster struct {
	*testing.T
	version        string
	server, writer *program
	endpoint       string
	client         *clientv3.Client
	rng            *rand.Rand
	leases         []clientv3.LeaseID
	notes          []note
	last           int64 // revision
}

// note is what the cluster had at a revision.
type note struct {
	archive.Hash
	keys   *clientv3.GetResponse
	leases map[clientv3.LeaseID]int64
}

func newCluster(t *testing.T, version string) *cluster {
	server, endpoint := startEtcd(t, version, filepath.Join(t.TempDir(), "live"))
	c := &cluster{T: t, version: version, server: server, endpoint: endpoint, rng: rand.New(rand.NewPCG(1, 2))}
	c.client = connect(t, endpoint, "")
	for range 5 {
		c.grant(600)
	}
	for range 50 {
		_ = c.step(t.Context())
	}
	c.enableAuth()
	c.writer = start(t, filepath.Join(t.TempDir(), "writer.log"), []string{"ARCHIVE_WRITER=" + endpoint, "ARCHIVE_PREFIX=" + version + "/"}, os.Args[0])
	return c
}

func (c *cluster) enableAuth() {
	ctx := c.Context()
	_, err1 := c.client.UserAdd(ctx, "root", "secret")
	_, err2 := c.client.UserGrantRole(ctx, "root", "root")
	_, err3 := c.client.AuthEnable(ctx)
	if err := errors.Join(err1, err2, err3); err != nil {
		c.Fatal(err)
	}
	c.client = connect(c.T, c.endpoint, "root:secret")
}

func (c *cluster) grant(ttl int64) {
	if l, err := c.client.Grant(c.Context(), ttl); err == nil {
		c.leases = append(c.leases, l.ID)
	}
}

func (c *cluster) key() string { return fmt.Sprintf("k%03d", c.rng.IntN(300)) }

func (c *cluster) value() string {
	if c.rng.IntN(300) == 0 {
		return strings.Repeat("large", 280_000) // 1.4 MB, below the limit of a request
	}
	return fmt.Sprintf("%x", c.rng.Int64())
}

// step makes one random change.
func (c *cluster) step(ctx context.Context) (err error) {
	switch n := c.rng.IntN(100); {
	case n < 55:
		_, err = c.client.Put(ctx, c.key(), c.value())
	case n < 67:
		_, err = c.client.Put(ctx, c.key(), c.value(), clientv3.WithLease(c.leases[c.rng.IntN(len(c.leases))]))
	case n < 74:
		_, err = c.client.Delete(ctx, c.key())
	case n < 76:
		from := c.key()
		_, err = c.client.Delete(ctx, from, clientv3.WithRange(from[:3]+"9"))
	case n < 92:
		_, err = c.client.Txn(ctx).Then(c.operations()...).Commit()
	case n < 94:
		i := c.rng.IntN(len(c.leases))
		_, err = c.client.Revoke(ctx, c.leases[i])
		c.leases = append(c.leases[:i], c.leases[i+1:]...)
		c.grant(600)
	case n < 95:
		_, err = c.client.UserAdd(ctx, fmt.Sprintf("user%d", c.rng.Int32()), "x")
	default: // a key that expires soon
		l, failed := c.client.Grant(ctx, 1)
		if err = failed; err == nil {
			_, err = c.client.Put(ctx, c.key(), "short", clientv3.WithLease(l.ID))
		}
		if errors.Is(err, rpctypes.ErrLeaseNotFound) { // on a busy machine it has expired already
			return nil
		}
	}
	return err
}

func (c *cluster) operations() (list []clientv3.Op) {
	n := 1 + c.rng.IntN(12)
	if c.rng.IntN(20) == 0 {
		n = 1500
		if c.version < "3.5" {
			n = 100 // the limit is 128
		}
	}
	for i := range n {
		if key := fmt.Sprintf("t%04d", i); c.rng.IntN(4) == 0 {
			list = append(list, clientv3.OpDelete(key))
		} else {
			list = append(list, clientv3.OpPut(key, fmt.Sprint(c.rng.Int32())))
		}
	}
	return list
}

// write changes the cluster for a while, kills the writer and the member, and notes what the cluster has.
func (c *cluster) write(length time.Duration, store archive.Store, s3 <-chan struct{}) {
	began := time.Now()
	due := func(times int) func() bool {
		next := began.Add(length / time.Duration(times+1))
		return func() bool {
			if time.Now().Before(next) {
				return false
			}
			next = next.Add(length / time.Duration(times+1))
			return true
		}
	}
	minutes := max(int(length/time.Minute), 1)
	killWriter, killMember, compact, look := due(3*minutes), due(2*minutes), due(4*minutes), due(10*minutes)
	for time.Since(began) < length {
		ctx, cancel := context.WithTimeout(c.Context(), time.Second)
		switch {
		case killWriter():
			c.writer.kill()
			c.writer.start()
		case killMember():
			c.server.kill()
			c.server.start()
		case compact():
			if h, err := archive.Histories(ctx, store); err == nil && len(h) > 0 && len(h[0].Runs) > 0 { // never beyond the archived events
				_, _ = c.client.Compact(ctx, h[0].Runs[len(h[0].Runs)-1].Last)
			}
		case look():
			c.note()
		default:
			_ = c.step(ctx) // fails while the member is down
		}
		cancel()
	}
	<-s3                                                   // it runs now
	until(c.T, "three revisions are noted", func() error { // a busy machine has had time for fewer
		err := c.step(c.Context())
		if c.note(); len(c.notes) < 3 {
			return errors.Join(fmt.Errorf("%d notes", len(c.notes)), err)
		}
		return nil
	})
}

func (c *cluster) note() {
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	n := note{leases: map[clientv3.LeaseID]int64{}}
	var err error
	if n.keys, err = c.client.Get(ctx, "\x00", clientv3.WithFromKey()); err != nil {
		return
	}
	for _, kv := range n.keys.Kvs {
		if id := clientv3.LeaseID(kv.GetLease()); id != 0 {
			if ttl, err := c.client.TimeToLive(ctx, id); err == nil && ttl.GrantedTTL > 0 {
				n.leases[id] = ttl.GrantedTTL
			}
		}
	}
	c.last = n.keys.Header.Revision
	h := &clientv3.HashKVResponse{} // servers before 3.3 have no hash of a revision, and their keys are compared
	if c.version >= "3.3" {
		if h, err = c.client.HashKV(ctx, c.endpoint, c.last); err != nil {
			return
		}
	}
	n.Hash = archive.Hash{Hash: h.Hash, Revision: c.last, Compact: h.CompactRevision}
	c.notes = append(c.notes, n)
}

// check restores every revision that was noted, and starts a server on two of them.
func (c *cluster) check(store *archive.Bucket) {
	until(c.T, "the archive is complete", func() (err error) {
		for _, n := range c.notes {
			_, missing := archive.NewPlan(c.Context(), store, archive.Target{Revision: n.Revision})
			err = errors.Join(err, missing)
		}
		return err
	})
	for i, n := range c.notes {
		plan, err := archive.NewPlan(c.Context(), store, archive.Target{Revision: n.Revision})
		if err != nil {
			c.Fatal(err)
		}
		file := filepath.Join(c.TempDir(), "snapshot.db")
		if err := plan.Build(c.Context(), file, nil); err != nil {
			c.Errorf("revision %d: %v", n.Revision, err)
			continue
		}
		if h, err := archive.HashFile(file, n.Revision, n.Compact); err != nil && !errors.Is(err, archive.ErrCompacted) || err == nil && h.Hash != n.Hash.Hash && h.Hash != 0 && c.version >= "3.3" {
			c.Errorf("revision %d, base %s: %v, hash %v instead of %v", n.Revision, plan.Base.Name, err, h, n.Hash)
		}
		if i == len(c.notes)/2 || i == len(c.notes)-1 {
			c.serve(file, n)
		}
	}
	c.Logf("restored %d revisions from %d to %d", len(c.notes), c.notes[0].Revision, c.last)
	v, err := archive.Verify(c.Context(), store, "", "", nil, nil)
	if err != nil || v.Replayed == nil {
		c.Errorf("verify: %v, %+v", err, v)
	}
}

// serve starts a server on a snapshot file, and compares all that it has.
func (c *cluster) serve(file string, n note) {
	dir := filepath.Join(c.TempDir(), "restored")
	err := etcdutl.Restore(c.Context(), etcdBinary(c.T, "bin/etcdutl"), file, dir, "--name", "m",
		"--initial-cluster", "m=http://127.0.0.1:1", "--initial-advertise-peer-urls", "http://127.0.0.1:1")
	if err != nil {
		c.Error(err)
		return
	}
	server, endpoint := startEtcd(c.T, max(c.version, "3.1"), dir) // 3.0 cannot open it
	defer server.kill()
	client := connect(c.T, endpoint, "root:secret")
	got, err := client.Get(c.Context(), "\x00", clientv3.WithFromKey(), clientv3.WithRev(n.Revision))
	if err != nil {
		c.Error(err)
		return
	}
	if len(got.Kvs) != len(n.keys.Kvs) {
		c.Errorf("revision %d has %d keys instead of %d", n.Revision, len(got.Kvs), len(n.keys.Kvs))
		return
	}
	for i, kv := range got.Kvs {
		if !proto.Equal(kv, n.keys.Kvs[i]) {
			c.Errorf("revision %d: %v instead of %v", n.Revision, kv, n.keys.Kvs[i])
		}
	}
	for id, want := range n.leases {
		if ttl, err := client.TimeToLive(c.Context(), id); err != nil || ttl.GrantedTTL != want && ttl.GrantedTTL != archive.UnknownTTL && want > 2 {
			c.Errorf("revision %d: lease %x has a TTL of %v instead of %d: %v", n.Revision, id, ttl, want, err)
		}
	}
}
