package archive

import (
	"bytes"
	"errors"
	"iter"
	"os"

	bolt "go.etcd.io/bbolt"
)

// compaction reproduces etcd's compaction of a revision (mvcc/kvstore_compaction.go).
type compaction struct {
	revision int64
	old      *oldVersions
}

func planCompaction(tx *bolt.Tx, revision int64) compaction {
	return compaction{revision, findOldVersions(tx, 0, revision, 0)}
}

// drops reports whether a record is deleted. The deletions of the revision itself stay, because a
// watch can start there, and etcdutl takes the revision of a file from its last record.
func (c compaction) drops(i int, k []byte) bool {
	return c.old.has(i) && (!isDeletion(k) || revisionOf(k) < c.revision)
}

// mark makes etcd refuse reads of earlier revisions.
func (c compaction) mark(tx *bolt.Tx) error {
	_, scheduled := compactions(tx)
	meta, err := tx.CreateBucketIfNotExists(metaBucket)
	if err != nil {
		return err
	}
	return errors.Join(
		meta.Put(finishedKey, recordKey(c.revision, 0, false)),
		meta.Put(scheduledKey, recordKey(max(scheduled, c.revision), 0, false)))
}

// compactInPlace frees the pages of old versions for later records. The file keeps its size.
func compactInPlace(db *bolt.DB, revision int64) error {
	var c compaction
	err := db.View(func(tx *bolt.Tx) error {
		if finished, _ := compactions(tx); finished < revision {
			c = planCompaction(tx, revision)
		}
		return nil
	})
	if err != nil || c.old == nil {
		return err
	}
	for i, next := 0, recordKey(0, 0, false); err == nil && i < c.old.records; {
		err = db.Update(func(tx *bolt.Tx) (err error) {
			keys := tx.Bucket(keyBucket)
			keys.FillPercent = fillPercent
			var dropped [][]byte // a cursor skips records after a deletion
			size := 0            // also of the records between them, whose pages are written again
			for k, v := range recordsFrom(keys, next) {
				if i == c.old.records || size >= batchBytes {
					next = bytes.Clone(k)
					break
				}
				if c.drops(i, k) {
					dropped = append(dropped, k)
				}
				if i++; len(dropped) > 0 {
					size += weight(k, v)
				}
			}
			for _, k := range dropped {
				err = errors.Join(err, keys.Delete(k))
			}
			return err
		})
	}
	if err != nil {
		return err
	}
	return db.Update(c.mark)
}

// compactInto copies a database without the history of its keys. It returns false, and writes
// nothing, if that would save little and the file is within a quota, or if the disk has no space.
func compactInto(to, from string, quota int64) (isCopied bool, err error) {
	err = viewFile(from, func(tx *bolt.Tx) error {
		c := planCompaction(tx, latest(tx))
		records := func(yield func(k, v []byte) bool) {
			more := true
			eachRecord(tx, 0, c.revision, func(i int, k, v []byte) { more = more && (c.drops(i, k) || yield(k, v)) })
		}
		size := int64(0)
		for k, v := range records {
			size += storedSize(len(k) + len(v))
		}
		if isNeedless := tx.Size() < min(quota, size+size/2+8<<20); isNeedless || CheckSpace(from, size+size/8) != nil {
			return nil //nolint:nilerr // the database works as it is
		}
		isCopied = true
		return writeDatabase(to, tx, records, c.mark)
	})
	return isCopied, err
}

// DropHistory compacts a database for [ChangeInPlace], if [compactInto] does. etcd would delete the
// history too, but the file would keep its size, which counts against the quota.
func DropHistory(path string, quota int64) error {
	small := path + ".small"
	defer os.Remove(small)
	if isCopied, err := compactInto(small, path, quota); !isCopied || err != nil {
		return err
	}
	return os.Rename(small, path)
}

// DropKeys deletes all records of the keys with a prefix, in a database that etcdutl has marked as compacted.
func DropKeys(path, prefix string) error {
	db, err := bolt.Open(path, 0o600, openOptions)
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bolt.Tx) (err error) {
		var found [][]byte // a cursor skips records after a deletion
		eachRecord(tx, 0, latest(tx), func(_ int, k, v []byte) {
			if bytes.HasPrefix(keyOf(v), []byte(prefix)) {
				found = append(found, bytes.Clone(k))
			}
		})
		for _, k := range found {
			err = errors.Join(err, tx.Bucket(keyBucket).Delete(k))
		}
		return err
	})
	return errors.Join(err, db.Sync(), db.Close())
}

// writeBucket writes sorted records in transactions of a limited size.
func writeBucket(db *bolt.DB, name []byte, records iter.Seq2[[]byte, []byte]) (err error) {
	next, stop := iter.Pull2(records)
	defer stop()
	k, v, more := next()
	for first := true; err == nil && (first || more); first = false {
		err = db.Update(func(tx *bolt.Tx) error {
			b, err := tx.CreateBucketIfNotExists(name)
			for size := 0; err == nil && more && size < batchBytes; k, v, more = next() {
				b.FillPercent = fillPercent
				size, err = size+weight(k, v), b.Put(k, v)
			}
			return err
		})
	}
	return err
}

// FileSize returns the size of a database that etcd compares with its quota.
func FileSize(path string) (size int64, err error) {
	err = viewFile(path, func(tx *bolt.Tx) error { size = tx.Size(); return nil })
	return size, err
}
