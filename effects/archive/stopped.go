package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// Stopped reads the data directory of a stopped server. Stopped implements [Etcd], so that
// [Writer.Finish] can archive the server's last writes.
type Stopped struct {
	db      *bolt.DB
	cluster uint64
	temp    func() (File, error)
}

// OpenStopped opens the data directory (--data-dir) of a member of a cluster. It fails while a server runs on it.
func OpenStopped(dir string, cluster uint64, temp func() (File, error)) (*Stopped, error) {
	path := filepath.Join(dir, "member", "snap", "db")
	db, err := bolt.Open(path, 0o400, &bolt.Options{ReadOnly: true, Timeout: time.Second}) // a running server locks it
	if err != nil {
		return nil, fmt.Errorf("open the database of the stopped etcd: %w", err)
	}
	err = db.View(func(tx *bolt.Tx) error {
		if tx.Bucket(keyBucket) == nil {
			return fmt.Errorf("%s is not an etcd database", path)
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &Stopped{db, cluster, temp}, nil
}

// Close closes the file.
func (s *Stopped) Close() error { return s.db.Close() }

// State implements [Etcd].
func (s *Stopped) State(context.Context) (State, error) {
	state := State{Cluster: s.cluster, Final: true}
	err := s.db.View(func(tx *bolt.Tx) error {
		state.Revision = latest(tx)
		state.AuthRevision, state.AuthEnabled = authOf(tx)
		return nil
	})
	return state, err
}

// LeaseTTLs implements [Etcd].
func (s *Stopped) LeaseTTLs(_ context.Context, ids []int64) (map[int64]int64, error) {
	ttls := map[int64]int64{}
	err := s.db.View(func(tx *bolt.Tx) error {
		if leases := tx.Bucket(leaseBucket); leases != nil {
			for _, id := range ids {
				ttls[id] = leaseTTL(leases.Get(leaseKey(id)))
			}
		}
		return nil
	})
	return ttls, err
}

// Snapshot implements [Etcd].
func (s *Stopped) Snapshot(context.Context) (d Database, err error) {
	file, err := s.temp()
	if err != nil {
		return d, err
	}
	err = s.db.View(func(tx *bolt.Tx) error {
		d = describe(tx, HashLimit)
		if cluster := tx.Bucket(clusterBucket); cluster != nil {
			d.Etcd = string(cluster.Get([]byte("clusterVersion"))) // that of the server is not in the file
		}
		sum := sha256.New()
		size, err := tx.WriteTo(io.MultiWriter(file, sum))
		if err == nil {
			_, err = file.Write(sum.Sum(nil)) // as etcd does
		}
		d.File, d.Size = file, size+sha256.Size
		return err
	})
	if err != nil {
		file.Close()
	}
	return d, err
}

// SnapshotAt implements [Etcd].
func (s *Stopped) SnapshotAt(ctx context.Context, revision int64) (Database, error) {
	d, err := s.Snapshot(ctx)
	if err != nil {
		return d, err
	}
	return Rewind(d, revision)
}

// HashKV implements [Etcd].
func (s *Stopped) HashKV(_ context.Context, revision, compact int64) (h Hash, err error) {
	err = s.db.View(func(tx *bolt.Tx) error {
		h, err = hashOf(tx, revision, compact)
		return err
	})
	return h, err
}

// KeyAt implements [Etcd]. The file has no index of keys, so it searches backwards from the revision.
func (s *Stopped) KeyAt(_ context.Context, key string, revision int64) (kv *mvccpb.KeyValue, err error) {
	err = s.db.View(func(tx *bolt.Tx) error {
		if finished, scheduled := compactions(tx); revision < max(finished, scheduled) {
			return ErrCompacted
		}
		records := tx.Bucket(keyBucket).Cursor()
		records.Seek(recordKey(revision+1, 0, false))
		k, v := records.Prev()
		for k != nil && string(keyOf(v)) != key {
			k, v = records.Prev()
		}
		if k == nil || isDeletion(k) {
			return nil
		}
		kv = &mvccpb.KeyValue{}
		return proto.Unmarshal(v, kv)
	})
	return kv, err
}

// Agree implements [Etcd]. The data of one member has no other to differ from.
func (*Stopped) Agree(context.Context, int64) error { return nil }

// Newest implements [Etcd].
func (s *Stopped) Newest(_ context.Context, keys []string) (list []*mvccpb.KeyValue, err error) {
	newest := map[string][]byte{}
	for _, key := range keys {
		newest[key] = nil
	}
	err = s.db.View(func(tx *bolt.Tx) error {
		eachRecord(tx, 0, math.MaxInt64, func(_ int, k, v []byte) {
			key := string(keyOf(v))
			if _, wanted := newest[key]; !wanted {
				return
			}
			if isDeletion(k) {
				v = nil
			}
			newest[key] = v
		})
		for _, key := range keys {
			if record := newest[key]; record != nil {
				kv := &mvccpb.KeyValue{}
				if err := proto.Unmarshal(record, kv); err != nil {
					return err
				}
				list = append(list, kv)
			}
		}
		return nil
	})
	return list, err
}

// Watch implements [Etcd]. After the last event it returns [io.EOF].
func (s *Stopped) Watch(_ context.Context, revision int64) (Watch, error) {
	return &records{db: s.db, next: recordKey(revision, 0, false)}, nil
}

// WatchCopy implements [Etcd]. The database does not change, so no copy is needed.
func (s *Stopped) WatchCopy(ctx context.Context, revision int64) (Watch, error) {
	return s.Watch(ctx, revision)
}

// WatchFile is [Stopped.Watch] for the file of a snapshot. Closing the watch deletes the file.
func WatchFile(file *Spool, revision int64) (Watch, error) {
	if _, err := RevisionOf(file.Path()); err != nil {
		return nil, err
	}
	db, err := bolt.Open(file.Path(), 0o400, &bolt.Options{ReadOnly: true})
	if err != nil {
		return nil, fmt.Errorf("open the snapshot: %w", err)
	}
	return &fileRecords{records: records{db: db, next: recordKey(revision, 0, false)}, file: file}, nil
}

// fileRecords is like [records], but owns the database: Close closes the database and deletes the
// file.
type fileRecords struct {
	records
	file *Spool
}

// Close implements [Watch].
func (r *fileRecords) Close() {
	r.db.Close()
	r.file.Close()
}

// records implements [Watch] by reading the events from a database.
type records struct {
	db   *bolt.DB
	next []byte // the database key at which the next read starts
	last Part   // the part that Next returned last
}

// Continues implements [Watch].
func (r *records) Continues() bool { return r.last.Continues }

// Close implements [Watch].
func (*records) Close() {}

// Next implements [Watch].
func (r *records) Next(context.Context, time.Duration) ([]*mvccpb.Event, error) {
	part := r.last.Following()
	var end []byte
	err := r.db.View(func(tx *bolt.Tx) error {
		if finished, scheduled := compactions(tx); revisionOf(r.next) < max(finished, scheduled) {
			return CompactedError{Revision: max(finished, scheduled)}
		}
		c := tx.Bucket(keyBucket).Cursor()
		for k, v := c.Seek(r.next); k != nil; k, v = c.Next() {
			e, err := eventOf(k, v)
			if err != nil {
				return err
			}
			if !part.Add(e) {
				break
			}
			end = k
		}
		if end == nil {
			return io.EOF
		}
		r.next = append(bytes.Clone(end), 0)
		return nil
	})
	if err != nil {
		return nil, err
	}
	r.last = part
	return part.Events, nil
}

// eventOf returns the event that a watch delivers for a record (mvcc/watchable_store.go kvsToEvents).
func eventOf(key, record []byte) (*mvccpb.Event, error) {
	e := &mvccpb.Event{Kv: &mvccpb.KeyValue{}}
	if err := proto.Unmarshal(record, e.GetKv()); err != nil {
		return nil, err
	}
	if isDeletion(key) {
		e.Type, e.Kv.ModRevision = mvccpb.Event_DELETE, revisionOf(key)
	}
	return e, nil
}
