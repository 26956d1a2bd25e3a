package archive

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// edit reads or changes a snapshot file.
func edit(t *testing.T, path string, change func(tx *bolt.Tx) error) {
	t.Helper()
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.Update(change), db.Close()); err != nil {
		t.Fatal(err)
	}
}

// restored builds the newest revision.
func (b *bench) restored() (path string) {
	b.Helper()
	plan, err := NewPlan(b.Context(), b.store, Target{})
	if err != nil {
		b.Fatal(err)
	}
	built, err := plan.BuildUnnamed(b.Context(), b.TempDir(), nil)
	if err != nil {
		b.Fatal(err)
	}
	defer built.Close()
	var file bytes.Buffer
	path = filepath.Join(b.TempDir(), "restored.db")
	if err := errors.Join(built.MoveTo(&file), os.WriteFile(path, file.Bytes(), 0o600)); err != nil {
		b.Fatal(err)
	}
	return path
}

// ttls returns the TTL of each key with a lease. It is 0 if there is no such lease: the key would
// never expire.
func ttls(t *testing.T, path string) map[string]int64 {
	t.Helper()
	all := map[string]int64{}
	edit(t, path, func(tx *bolt.Tx) error {
		return tx.Bucket(keyBucket).ForEach(func(k, v []byte) error {
			kv := &mvccpb.KeyValue{}
			if err := proto.Unmarshal(v, kv); err != nil {
				return err
			}
			delete(all, string(kv.GetKey()))
			if id := kv.GetLease(); id != 0 && !isDeletion(k) {
				all[string(kv.GetKey())] = leaseTTL(tx.Bucket(leaseBucket).Get(leaseKey(id)))
			}
			return nil
		})
	})
	return all
}

// attach writes a key with a lease, which is granted if it has a TTL.
func (b *bench) attach(key string, lease, ttl int64) {
	if ttl > 0 {
		b.etcd.mu.Lock()
		b.etcd.leases[lease] = ttl
		b.etcd.mu.Unlock()
	}
	b.etcd.commit(&mvccpb.Event{Kv: &mvccpb.KeyValue{Key: []byte(key), Lease: lease}})
	time.Sleep(10 * time.Second)
}

// revoke ends a lease, which deletes its keys.
func (b *bench) revoke(lease int64, keys ...string) {
	b.etcd.mu.Lock()
	delete(b.etcd.leases, lease)
	b.etcd.mu.Unlock()
	if len(keys) == 0 {
		return // the revision remains
	}
	var list []*mvccpb.Event
	for _, key := range keys {
		list = append(list, &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte(key)}})
	}
	b.etcd.commit(list...)
	time.Sleep(10 * time.Second)
}

// A client can choose the ID of its lease, and use it again after the lease has ended.
func TestRestore_KeysExpireIfLeaseIDIsReused(t *testing.T) {
	for name, c := range map[string]struct {
		write func(b *bench)
		want  map[string]int64
	}{
		"with another TTL": {func(b *bench) {
			b.attach("a", 7, 60)
			b.revoke(7, "a")
			b.attach("a", 7, 600)
		}, map[string]int64{"a": 600}},
		"for another key": {func(b *bench) {
			b.attach("a", 7, 60)
			b.attach("b", 7, 0)
			b.revoke(7, "a", "b")
			b.attach("c", 7, 5)
		}, map[string]int64{"c": 5}},
		"after its keys had moved to another lease": {func(b *bench) {
			b.attach("a", 7, 60)
			b.attach("a", 8, 80)
			b.revoke(7)
			b.attach("b", 7, 600)
		}, map[string]int64{"a": 80, "b": 600}},
		"around a full snapshot": {func(b *bench) {
			b.attach("a", 7, 60)
			b.revoke(7, "a")
			time.Sleep(2 * time.Hour)
			b.attach("a", 7, 600)
		}, map[string]int64{"a": 600}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.etcd.leases = map[int64]int64{}
				b.write(3, 0)
				_, stop := b.run()
				time.Sleep(time.Second)
				c.write(b)
				stop()
				if got := ttls(t, b.restored()); !maps.Equal(got, c.want) {
					t.Errorf("the keys have the TTLs %v instead of %v", got, c.want)
				}
			})
		})
	}
}

// Archives of earlier writers lack leases whose ID was reused. Without them the keys would never
// expire.
func TestRestore_CreatesLeasesThatTheArchiveLacks(t *testing.T) {
	path := manyChanges(t)
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	a := &replay{draft: &draft{file: file}, db: db, appender: appender{leases: newReplayedLeases(501)}}
	for i, leases := range []map[string]int64{nil, {"8": 600}, {"8": 0}} { // the last had ended before its writer could ask
		revision := int64(502 + i)
		header := &EventsHeader{Leases: leases}
		for position, key := range []string{"a", "b"}[:min(i, 1)+1] {
			kv, err := proto.Marshal(&mvccpb.KeyValue{Key: []byte(key), ModRevision: revision, Lease: int64(7 + position)})
			if err := errors.Join(err, a.apply(&change{revision: revision, position: position, kv: kv, header: header})); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := errors.Join(a.finish(), db.Close()); err != nil {
		t.Fatal(err)
	}
	if got := ttls(t, path); got["a"] != UnknownTTL || got["b"] != 600 {
		t.Errorf("the keys have the TTLs %v", got)
	}
}

// No second member can join a restored cluster that continues a downgrade.
func TestBuild_LeavesOutDowngrade(t *testing.T) {
	for name, changes := range map[string]int{"with events": 3, "of a snapshot alone": 0} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.etcd.cluster = map[string]string{"downgrade": `{"target-version":"3.6.0","enabled":true}`, "clusterVersion": "3.7.0"}
				b.write(3, 0)
				_, stop := b.run()
				time.Sleep(time.Second)
				b.write(changes, time.Second)
				stop()
				path := b.restored()
				file, err := os.ReadFile(path)
				if err != nil {
					t.Fatal(err)
				}
				v := &verifier{sum: sha256.New()}
				if _, err := v.Write(file); errors.Join(err, v.err()) != nil {
					t.Error("etcdutl refuses the file: ", v.err())
				}
				edit(t, path, func(tx *bolt.Tx) error {
					cluster := tx.Bucket(clusterBucket)
					if text := cluster.Get([]byte("downgrade")); text != nil || string(cluster.Get([]byte("clusterVersion"))) != "3.7.0" {
						t.Errorf("the cluster continues a downgrade: %s", text)
					}
					return nil
				})
			})
		})
	}
}
