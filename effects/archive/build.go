package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"strconv"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// Progress is called while a file is built.
type Progress func(step string, done, total int64)

// Build writes the snapshot file of the plan's revision, for `etcdutl snapshot restore`. It verifies all that it reads: checksums, and that no revision is missing.
// A killed process leaves a database with an earlier revision at the path, so a file for people
// needs [Plan.BuildUnnamed].
func (p *Plan) Build(ctx context.Context, path string, progress Progress) error {
	return p.buildFile(ctx, path, 0, progress)
}

// BuildBesideEtcd is [Plan.Build] on a disk that a running etcd needs too.
func (p *Plan) BuildBesideEtcd(ctx context.Context, path string, progress Progress) error {
	return p.explainSpace(ctx, filepath.Dir(path), p.buildFile(ctx, path, etcdShare, progress))
}

func (p *Plan) buildFile(ctx context.Context, path string, spare float64, progress Progress) error {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	if progress == nil {
		progress = func(string, int64, int64) {}
	}
	changed, err := p.build(ctx, file, path, spare, progress)
	if err == nil && changed {
		err = seal(file, progress)
	}
	if err == nil {
		err = file.Sync()
	}
	if err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// BuildUnnamed is [Plan.Build] for a file in a directory that has no name, so that it disappears
// with the process at the latest. The caller closes it.
func (p *Plan) BuildUnnamed(ctx context.Context, dir string, progress Progress) (*Spool, error) {
	file, err := TempFile(dir)
	if err != nil {
		return nil, err
	}
	changed, err := p.build(ctx, file.file, file.Path(), 0, progress)
	if err == nil && changed {
		err = seal(file.file, progress)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// Seal appends the checksum of a snapshot to a copy of a member's database.
func Seal(path string) error {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(seal(file, func(string, int64, int64) {}), file.Close())
}

// BuildTemp builds the snapshot file in a directory, and calls use with a path to it. The file has no name, so it disappears with the process at the latest. It is not
// synced: a sync of gigabytes would delay etcd's syncs on the same disk. It leaves space for etcd.
func (p *Plan) BuildTemp(ctx context.Context, dir string, progress Progress, use func(path string) error) error {
	file, err := TempFile(dir)
	if err != nil {
		return err
	}
	defer file.Close()
	if progress == nil {
		progress = func(string, int64, int64) {}
	}
	path := file.Path()
	if _, err := p.build(ctx, file.file, path, etcdShare, progress); err != nil {
		return err
	}
	return use(path)
}

// build writes the database, and leaves a part of the disk free. It reports whether the file
// differs from that of etcd: then the SHA-256 at its end is missing.
func (p *Plan) build(ctx context.Context, file *os.File, path string, spare float64, progress Progress) (changed bool, err error) {
	room := func(more int64) error {
		info, err := file.Stat()
		if err != nil {
			return err
		}
		return checkSpace(file, info.Size(), more, spare)
	}
	size, err := p.fetch(ctx, file, room, progress)
	if err != nil {
		return false, fmt.Errorf("fetch %s: %w", p.Base.Name, err)
	}
	err = viewFile(path, func(tx *bolt.Tx) error {
		cluster := tx.Bucket(clusterBucket)
		changed = len(p.Events) > 0 || cluster != nil && cluster.Get(downgradeKey) != nil
		return nil
	})
	if err != nil || !changed {
		return false, err
	}
	if err := file.Truncate(size - sha256.Size); err != nil {
		return false, err
	}
	return true, p.apply(ctx, path, room, progress)
}

// ForgetDowngrade deletes a downgrade that was enabled when the data was written
// (storage/schema/membership.go). A restored cluster would continue it, and then no second member
// can join.
func ForgetDowngrade(path string) error {
	db, err := bolt.Open(path, 0o600, openOptions)
	if err != nil {
		return fmt.Errorf("open the database: %w", err)
	}
	return errors.Join(forgetDowngrade(db), db.Sync(), db.Close())
}

func forgetDowngrade(db *bolt.DB) error {
	return db.Update(func(tx *bolt.Tx) error {
		if cluster := tx.Bucket(clusterBucket); cluster != nil {
			return cluster.Delete(downgradeKey)
		}
		return nil
	})
}

// Fetch writes the snapshot that the plan begins with, without the events after it.
func (p *Plan) Fetch(ctx context.Context, to io.Writer) error {
	_, err := p.fetch(ctx, to, func(int64) error { return nil }, func(string, int64, int64) {})
	return err
}

// fetch downloads the snapshot, and compares the SHA-256 that etcd has added at its end.
func (p *Plan) fetch(ctx context.Context, to io.Writer, room func(int64) error, progress Progress) (size int64, err error) {
	var h SnapshotHeader
	in, _, err := open(ctx, p.Store, p.Base.Name, &h, &h.Body)
	if err != nil {
		return 0, err
	}
	defer in.Close()
	if err := room(h.Size); err != nil {
		return 0, err
	}
	v := &verifier{sum: sha256.New()}
	size, err = io.Copy(io.MultiWriter(to, v, steps(func(n int) {
		size += int64(n)
		progress("fetch the snapshot", size, h.Size)
	})), in)
	if err != nil {
		return size, err
	}
	return size, v.err()
}

// steps counts what is written.
type steps func(n int)

func (s steps) Write(p []byte) (int, error) {
	s(len(p))
	return len(p), nil
}

// verifier compares the last 32 bytes of a snapshot with the SHA-256 of all before them.
type verifier struct {
	sum  hash.Hash
	tail []byte
}

func (v *verifier) Write(p []byte) (int, error) {
	v.tail = append(v.tail, p...)
	if n := len(v.tail) - sha256.Size; n > 0 {
		v.sum.Write(v.tail[:n])
		v.tail = append(v.tail[:0], v.tail[n:]...)
	}
	return len(p), nil
}

func (v *verifier) err() error {
	if !bytes.Equal(v.sum.Sum(nil), v.tail) {
		return fmt.Errorf("%w: the snapshot does not match its SHA-256 checksum", ErrDamaged)
	}
	return nil
}

// The size of a transaction, whose records are in memory until it ends.
const (
	batch      = 50_000  // events
	batchBytes = 4 << 20 // of their records
)

// fillPercent is what etcd sets for keys that only grow.
const fillPercent = 0.9

// openOptions are those of etcd (storage/backend/backend.go), and without fsync until the end.
var openOptions = &bolt.Options{NoSync: true, NoGrowSync: true, NoFreelistSync: true, FreelistType: bolt.FreelistMapType}

func (p *Plan) apply(ctx context.Context, path string, room func(int64) error, progress Progress) error {
	db, err := bolt.Open(path, 0o600, openOptions)
	if err != nil {
		return fmt.Errorf("%w: open the snapshot: %w", ErrDamaged, err)
	}
	defer db.Close()
	a := &applier{db: db, room: room, added: map[int64]bool{}}
	defer a.rollback()
	if err := db.View(func(tx *bolt.Tx) error {
		if last := latest(tx); last != p.Base.Revision {
			return fmt.Errorf("%w: %s has revision %d", ErrDamaged, p.Base.Name, last)
		}
		return nil
	}); err != nil {
		return err
	}
	if err := forgetDowngrade(db); err != nil {
		return err
	}
	err = readEvents(ctx, p.Store, p.Events, p.Base.Revision, p.Revision, true, func(r Revision) error {
		progress("apply the changes", r.Revision-p.Base.Revision, p.Revision-p.Base.Revision)
		return a.apply(r)
	})
	if err != nil {
		return err
	}
	if err := a.commit(); err != nil {
		return err
	}
	return errors.Join(db.Update(func(tx *bolt.Tx) error { return dropUnusedLeases(tx, a.added) }), db.Close())
}

// applier writes events into etcd's database, as etcd itself has stored them (mvcc/kvstore_txn.go put, delete).
type applier struct {
	db     *bolt.DB
	room   func(size int64) error // checks the disk
	tx     *bolt.Tx
	keys   *bolt.Bucket
	leases *bolt.Bucket
	count  int            // events in the transaction
	size   int            // of their records
	header *EventsHeader  // whose leases are written
	added  map[int64]bool // the leases that the snapshot lacks
}

func (a *applier) apply(r Revision) error {
	if a.tx == nil {
		if err := a.begin(); err != nil {
			return err
		}
	}
	if r.Header != a.header {
		a.header = r.Header
		if err := a.addLeases(); err != nil {
			return err
		}
	}
	for i, e := range r.Events {
		kv, deleted := e.GetKv(), e.GetType() == mvccpb.Event_DELETE
		if deleted {
			kv = &mvccpb.KeyValue{Key: kv.GetKey()}
		}
		record, err := proto.Marshal(kv)
		if err != nil {
			return err
		}
		if err := a.keys.Put(recordKey(r.Revision, int64(r.offset+i), deleted), record); err != nil {
			return err
		}
		a.size += len(record)
		if id := kv.GetLease(); id != 0 && a.leases.Get(leaseKey(id)) == nil { // earlier writers did not see that an ID was used again
			if err := a.addLease(id, UnknownTTL); err != nil {
				return err
			}
		}
	}
	if a.count += len(r.Events); a.count >= batch || a.size >= batchBytes {
		return a.commit()
	}
	return nil
}

func (a *applier) begin() (err error) {
	a.count, a.size = 0, 0
	if err := a.room(2 * batchBytes); err != nil { // bbolt rewrites some pages
		return err
	}
	if a.tx, err = a.db.Begin(true); err != nil {
		return err
	}
	if a.keys = a.tx.Bucket(keyBucket); a.keys == nil {
		return errors.New("it is not an etcd database")
	}
	a.keys.FillPercent = fillPercent
	a.leases, err = a.tx.CreateBucketIfNotExists(leaseBucket)
	return err
}

func (a *applier) commit() error {
	if a.tx == nil {
		return nil
	}
	err := a.tx.Commit()
	a.tx = nil
	return err
}

func (a *applier) rollback() {
	if a.tx != nil {
		_ = a.tx.Rollback()
	}
}

// UnknownTTL is the TTL, in seconds, of a restored lease that had ended before a writer could look it up. That happens only to leases that end while no writer runs.
const UnknownTTL = 60

// addLeases writes the leases that the header names. A key whose lease is unknown would never
// expire (lease/lessor.go Attach).
func (a *applier) addLeases() error {
	for text, ttl := range a.header.Leases { // in any order: each has a key of its own
		id, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return fmt.Errorf("lease %q: %w", text, err)
		}
		if ttl == 0 {
			if a.leases.Get(leaseKey(id)) != nil {
				continue
			}
			ttl = UnknownTTL
		}
		if err := a.addLease(id, ttl); err != nil {
			return err
		}
	}
	return nil
}

func (a *applier) addLease(id, ttl int64) error {
	lease, err := encodeLease(id, ttl)
	if err != nil {
		return err
	}
	if a.leases.Get(leaseKey(id)) == nil {
		a.added[id] = true
	}
	return a.leases.Put(leaseKey(id), lease)
}

// leaseKey is the key of a lease in etcd's database.
func leaseKey(id int64) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(id)) //nolint:gosec // as etcd does
}

// encodeLease returns a leasepb.Lease, whose package would bring etcd's server along. A checkpoint has the same fields.
func encodeLease(id, ttl int64) ([]byte, error) {
	return proto.Marshal(&etcdserverpb.LeaseCheckpoint{ID: id, Remaining_TTL: ttl})
}

// leaseTTL returns the granted TTL of a leasepb.Lease; 0 if there is none.
func leaseTTL(lease []byte) int64 {
	var c etcdserverpb.LeaseCheckpoint
	if err := proto.Unmarshal(lease, &c); err != nil {
		return 0
	}
	return c.GetRemaining_TTL()
}

// seal adds the SHA-256 of the file at its end, as etcd does, for etcdutl to check.
func seal(file *os.File, progress Progress) error {
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	progress("write the checksum", 0, size)
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		return err
	}
	_, err = file.Write(sum.Sum(nil))
	return err
}
