package archive

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// The buckets of etcd's database (server/storage/schema/bucket.go).
var (
	keyBucket     = []byte("key")
	metaBucket    = []byte("meta")
	leaseBucket   = []byte("lease")
	authBucket    = []byte("auth")
	clusterBucket = []byte("cluster")
	membersBucket = []byte("members")
	alarmBucket   = []byte("alarm")
)

// The keys in metaBucket.
var (
	appliedKey   = []byte("consistent_index")
	finishedKey  = []byte("finishedCompactRev")
	scheduledKey = []byte("scheduledCompactRev")
)

// downgradeKey is in clusterBucket while a downgrade is enabled.
var downgradeKey = []byte("downgrade")

// recordKey is the key of a record in the bucket "key": the revision, the position within it, and a mark for a deletion (mvcc/revision.go).
func recordKey(revision, sub int64, deleted bool) []byte {
	key := make([]byte, 17, 18)
	binary.BigEndian.PutUint64(key, uint64(revision)) //nolint:gosec // not negative
	key[8] = '_'
	binary.BigEndian.PutUint64(key[9:], uint64(sub)) //nolint:gosec // not negative
	if deleted {
		key = append(key, 't')
	}
	return key
}

func revisionOf(recordKey []byte) int64 {
	if len(recordKey) < 17 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(recordKey)) //nolint:gosec // as it was written
}

func isDeletion(recordKey []byte) bool { return len(recordKey) == 18 }

// compactions returns the last compaction that is finished, and the last that was begun.
func compactions(tx *bolt.Tx) (finished, scheduled int64) {
	meta := tx.Bucket(metaBucket)
	if meta == nil {
		return 0, 0
	}
	return revisionOf(meta.Get(finishedKey)), revisionOf(meta.Get(scheduledKey))
}

// latest returns the revision of the database, as etcd finds it (mvcc/kvstore.go restore).
func latest(tx *bolt.Tx) int64 {
	finished, scheduled := compactions(tx)
	last, _ := tx.Bucket(keyBucket).Cursor().Last()
	return max(1, finished, scheduled, revisionOf(last)) // a new cluster is at revision 1 (server/storage/mvcc/kvstore.go)
}

// HashLimit bounds the memory for the hash of a snapshot.
const HashLimit = 200_000

// Inspect reads the revisions from a snapshot file. It computes the hash only if fewer keys than the limit have changed since the last compaction, since it must
// remember them; 0 is no limit.
func Inspect(path string, limit int) (Database, error) {
	var d Database
	_, err := RevisionOf(path)
	if err == nil {
		err = viewFile(path, func(tx *bolt.Tx) error { d = describe(tx, limit); return nil })
	}
	return d, err
}

// RevisionOf returns the revision of a database file, and reads nothing else.
func RevisionOf(path string) (revision int64, err error) {
	err = viewFile(path, func(tx *bolt.Tx) error {
		if tx.Bucket(keyBucket) == nil {
			return fmt.Errorf("%s is not an etcd database", path)
		}
		revision = latest(tx)
		return nil
	})
	return revision, err
}

func describe(tx *bolt.Tx, limit int) Database {
	d := Database{Revision: latest(tx)}
	d.AuthRevision, d.AuthEnabled = authOf(tx)
	d.Access = accessOf(tx)
	_, scheduled := compactions(tx)
	d.Hash, _ = hashKV(tx, d.Revision, scheduled, limit)
	d.Present, _ = hashKV(tx, d.Revision, d.Revision, limit)
	return d
}

// LastCompaction stands for that of the server.
const LastCompaction = -2 // the request HashKV returns -1 if there was none

// HashFile returns what HashKV of a server returns for a revision after it has compacted another
// one. The hash is 0 if there is no key, because then it cannot be known. The error is
// [ErrCompacted] if the file lacks records for it.
func HashFile(path string, revision, compact int64) (h Hash, err error) {
	err = viewFile(path, func(tx *bolt.Tx) error {
		h, err = hashOf(tx, revision, compact)
		return err
	})
	return h, err
}

func hashOf(tx *bolt.Tx, revision, compact int64) (Hash, error) {
	if compact == LastCompaction {
		_, compact = compactions(tx)
	}
	if last := latest(tx); last < revision {
		return Hash{}, fmt.Errorf("the database ends at revision %d, before %d", last, revision)
	}
	h, alive := hashKV(tx, revision, compact, 0)
	switch {
	case h != nil:
		return *h, nil
	case alive:
		return Hash{}, ErrCompacted
	}
	return Hash{Revision: revision, Compact: compact}, nil
}

func viewFile(path string, view func(tx *bolt.Tx) error) error {
	db, err := bolt.Open(path, 0o400, &bolt.Options{ReadOnly: true})
	if err != nil {
		return fmt.Errorf("open the snapshot: %w", err)
	}
	defer db.Close()
	return db.View(view)
}

// hashKV returns what HashKV of a server returns for the revision after it has compacted another (mvcc/hash.go, mvcc/key_index.go keep). It returns nil if the hash is
// unknown, or if more keys than the limit have changed since the last compaction. It also reports whether there may be a key: without any, the server leaves out
// nothing, whatever it still has, and the hash cannot be known after a compaction.
func hashKV(tx *bolt.Tx, revision, compact int64, limit int) (hash *Hash, alive bool) {
	finished, scheduled := compactions(tx)
	compacted := max(compact, 0)                                      // -1 if the server has never compacted
	if compacted < max(finished, scheduled) || revision < compacted { // one that was begun has deleted some records
		return nil, true
	}
	var old *oldVersions
	if compacted > 0 {
		if old = findOldVersions(tx, 0, revision, limit); old == nil {
			return nil, true
		}
		if !old.leavesKey() {
			return nil, false
		}
	}
	h := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	h.Write(keyBucket)
	eachRecord(tx, 0, revision, func(i int, k, v []byte) {
		if revisionOf(k) > compacted || !old.has(i) {
			h.Write(k)
			h.Write(v)
		}
	})
	return &Hash{Hash: h.Sum32(), Revision: revision, Compact: compact}, true
}

// eachRecord calls f for the records of some revisions, in order.
func eachRecord(tx *bolt.Tx, from, to int64, f func(i int, k, v []byte)) {
	records, i := tx.Bucket(keyBucket).Cursor(), 0
	for k, v := records.Seek(recordKey(from, 0, false)); k != nil && revisionOf(k) <= to; k, v = records.Next() {
		f(i, k, v)
		i++
	}
}

// ViewContents calls view with the contents of a database file, the raft index of the last entry
// that it has applied, and the TTLs of its leases by ID. The records are valid until view returns.
func ViewContents(path string, view func(c *Contents, applied uint64, leases map[int64]int64) error) error {
	return viewFile(path, func(tx *bolt.Tx) error {
		c, leases, applied := &Contents{Revision: 1, Records: map[string][]byte{}, Deleted: map[string]int64{}}, map[int64]int64{}, uint64(0)
		if tx.Bucket(keyBucket) == nil { // a server that has failed at its start
			return view(c, applied, leases)
		}
		c.Revision = latest(tx)
		c.AuthRevision, c.AuthEnabled = authOf(tx)
		_, c.Compacted = compactions(tx)
		c.Alarms = alarmsOf(tx)
		c.Users, c.Roles = recordsOf(tx, usersBucket), recordsOf(tx, rolesBucket)
		c.stored = func(key string, revision int64) ([]byte, bool) { return storedAt(tx, key, revision) }
		eachRecord(tx, 0, c.Revision, func(_ int, k, v []byte) {
			if key := keyOf(v); isDeletion(k) {
				delete(c.Records, string(key))
				c.Deleted[string(key)] = revisionOf(k)
			} else if len(key) > 0 { // a restore with a higher revision adds a record without a key
				c.Records[string(key)] = v
			}
		})
		if meta := tx.Bucket(metaBucket); meta != nil && len(meta.Get(appliedKey)) == 8 {
			applied = binary.BigEndian.Uint64(meta.Get(appliedKey))
		}
		if members := tx.Bucket(membersBucket); members != nil {
			c.Members = members.Stats().KeyN
		}
		if bucket := tx.Bucket(leaseBucket); bucket != nil {
			_ = bucket.ForEach(func(k, v []byte) error { // fails only if the function does
				leases[int64(binary.BigEndian.Uint64(k))] = max(leaseTTL(v), 1) //nolint:gosec // as it was written
				return nil
			})
		}
		return view(c, applied, leases)
	})
}

// alarmsOf returns the active alarms, which are the keys of their bucket (server/storage/schema/alarm.go).
func alarmsOf(tx *bolt.Tx) (list []*etcdserverpb.AlarmMember) {
	bucket := tx.Bucket(alarmBucket)
	if bucket == nil {
		return nil
	}
	keys := bucket.Cursor()
	for k, _ := keys.First(); k != nil; k, _ = keys.Next() {
		if alarm := (&etcdserverpb.AlarmMember{}); proto.Unmarshal(k, alarm) == nil {
			list = append(list, alarm)
		}
	}
	return list
}
