package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	bolt "go.etcd.io/bbolt"
)

// These bound a replay. Tests change them.
var (
	// batchBytes is the [weight] of a transaction, whose records are in memory until it ends.
	batchBytes = 4 << 20
	// freeGrowth is how much a small database grows between two compactions, if the disk has space.
	freeGrowth int64 = 32 << 20
)

// weight is the memory that a record takes in a transaction.
func weight(k, v []byte) int { return len(k) + len(v) + 100 }

// fillPercent is what etcd sets for keys that only grow.
const fillPercent = 0.9

// storedSize is the space that a record of some bytes takes in a new file, with bbolt's header.
func storedSize(bytes int) int64 { return int64(float64(bytes+16) / fillPercent) }

// openOptions leave the fsync to the end. They store the list of free pages, without which each
// later step, and etcd's start, would first read all pages.
var openOptions = &bolt.Options{NoSync: true, NoGrowSync: true, FreelistType: bolt.FreelistMapType}

// appender writes changes into etcd's database.
type appender struct {
	leases replayedLeases
	size   int    // the [weight] of the open transaction
	buffer []byte // holds the transaction's records, which bbolt does not copy until the commit
}

func (a *appender) append(keys *bolt.Bucket, c *change) error {
	if err := a.leases.see(c); err != nil {
		return err
	}
	if len(a.buffer)+len(c.kv) > cap(a.buffer) { // growing it would keep every earlier copy too
		a.buffer = make([]byte, 0, max(batchBytes, len(c.kv))+batchBytes/2)
	}
	start := len(a.buffer)
	a.buffer = c.appendRecord(a.buffer)
	key, record := c.key(), a.buffer[start:]
	a.size += weight(key, record)
	keys.FillPercent = fillPercent
	return keys.Put(key, record)
}

// replay appends events to a draft. Whenever the draft has grown, replay compacts the draft, as the
// cluster compacted its database.
type replay struct {
	*draft
	appender
	db        *bolt.DB
	tx        *bolt.Tx
	keys      *bolt.Bucket
	compactAt int64 // the number of bytes in use at which the next compaction is due
}

func (p *Plan) replay(ctx context.Context, d *draft) error {
	db, err := bolt.Open(d.path, 0o600, openOptions)
	if err != nil {
		return fmt.Errorf("%w: open the snapshot: %w", ErrDamaged, err)
	}
	defer db.Close()
	db.NoFreelistSync = true // until the last commit, because it can be long
	r := &replay{draft: d, db: db, appender: appender{leases: newReplayedLeases(p.Base.Revision)}}
	defer r.rollback()
	err = p.scanEvents(ctx, p.Base.Revision, func(c *change) error {
		if c.position == 0 {
			d.progress.report("apply the changes", c.revision-p.Base.Revision, p.Revision-p.Base.Revision)
		}
		return r.apply(c)
	})
	if err != nil {
		return err
	}
	if err := r.finish(); err != nil {
		return err
	}
	db.NoFreelistSync = false
	return errors.Join(forgetDowngrade(db), db.Close())
}

func (r *replay) apply(c *change) error {
	if isAtStop := len(r.stops) > 0 && r.stops[0].Revision < c.revision; r.tx == nil || isAtStop || r.size >= batchBytes {
		if err := r.begin(c.revision); err != nil {
			return err
		}
	}
	return r.append(r.keys, c)
}

// begin ends the transaction, and starts one for a revision. Parts of that may be written already.
func (r *replay) begin(revision int64) (err error) {
	if err := r.commit(); err != nil {
		return err
	}
	if err := r.db.View(func(tx *bolt.Tx) error { return r.passStops(tx, revision) }); err != nil {
		return err
	}
	if err := r.compactIfDue(revision - 1); err != nil {
		return err
	}
	if err := r.checkRoom(2 * int64(batchBytes)); err != nil { // bbolt rewrites some pages
		return err
	}
	if r.tx, err = r.db.Begin(true); err != nil {
		return err
	}
	r.keys = r.tx.Bucket(keyBucket)
	r.size, r.buffer = 0, r.buffer[:0]
	return nil
}

// compactIfDue reads all records each time, so the database must grow by a part of its size in
// between. It may triple while that leaves space for the copy of [DropHistory].
func (r *replay) compactIfDue(revision int64) error {
	used, size, err := r.usage()
	if err != nil || used < r.compactAt && !r.leases.areMany() {
		return err
	}
	if r.compactAt > 0 { // else the replay starts
		if err := r.compact(revision); err != nil {
			return err
		}
		if used, size, err = r.usage(); err != nil {
			return err
		}
	}
	affordable := (size+freeSpace(r.file, r.spare))/3 - used
	r.compactAt = used + max(used/8+int64(batchBytes), min(2*used+freeGrowth, affordable))
	return nil
}

func (r *replay) compact(revision int64) error {
	for _, s := range r.stops {
		revision = min(revision, s.Compact)
	}
	if err := compactInPlace(r.db, revision); err != nil {
		return err
	}
	return r.db.View(r.leases.forgetUnused)
}

// usage returns the bytes of the pages that are in use, and of all.
func (r *replay) usage() (used, size int64, err error) {
	err = r.db.View(func(tx *bolt.Tx) error { size = tx.Size(); return nil })
	return size - int64(r.db.Stats().FreeAlloc), size, err
}

func (r *replay) commit() error {
	if r.tx == nil {
		return nil
	}
	err := r.tx.Commit()
	r.tx = nil
	return err
}

func (r *replay) rollback() {
	if r.tx != nil {
		_ = r.tx.Rollback()
	}
}

// finish commits the last records, and writes their leases.
func (r *replay) finish() error {
	if err := r.commit(); err != nil {
		return err
	}
	var used []int64
	err := r.db.View(func(tx *bolt.Tx) error { used = r.leases.inUse(tx); return nil })
	const batch = 30_000
	for ids := range slices.Chunk(used, batch) {
		if err == nil {
			err = r.db.Update(func(tx *bolt.Tx) error { return r.leases.write(tx, ids) })
		}
	}
	return err
}
