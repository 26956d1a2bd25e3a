package archive

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"

	bolt "go.etcd.io/bbolt"
)

// ErrChanged is returned by [CopyDatabase] for a server that applies writes.
var ErrChanged = errors.New("etcd has changed its database while it was copied")

// CopyDatabase copies the database of a server that is stopped, or has no quorum. A running server
// locks the file against bbolt, and one that was started without a quorum sends no snapshot.
func CopyDatabase(from string, to io.Writer) error {
	file, err := os.Open(from)
	if err != nil {
		return err
	}
	defer file.Close()
	// bbolt overwrites no page that is in use, and each commit ends with one of the first two pages.
	before, after := make([]byte, 2*os.Getpagesize()), make([]byte, 2*os.Getpagesize())
	if _, err := file.ReadAt(before, 0); err != nil {
		return fmt.Errorf("read %s: %w", from, err)
	}
	if _, err := io.Copy(to, file); err != nil {
		return err
	}
	if _, err := file.ReadAt(after, 0); err != nil {
		return err
	}
	if !bytes.Equal(before, after) {
		return ErrChanged
	}
	return nil
}

// ChangeInPlace lets etcdutl change a snapshot file without copying its keys, for which the disk may
// have no space. change gets a small database with everything but the keys, and writes the changed one
// to result. The file then gets the same changes, and replaces result.
func ChangeInPlace(path, result string, change func(small string) error) error {
	small := path + ".keyless"
	defer os.Remove(small)
	var last int64
	err := viewFile(path, func(tx *bolt.Tx) error {
		last = latest(tx) // etcdutl takes the revision from the last record, which a compaction can have deleted
		return writeDatabase(small, tx, func(yield func(k, v []byte) bool) { yield(recordKey(last, 0, false), nil) }, nil)
	})
	if err != nil {
		return err
	}
	if err := change(small); err != nil {
		return err
	}
	if err := unseal(path); err != nil {
		return err
	}
	db, err := bolt.Open(path, 0o600, openOptions)
	if err != nil {
		return err
	}
	err = viewFile(result, func(changed *bolt.Tx) error { return takeChanges(db, changed, last) })
	if err := errors.Join(err, db.Sync(), db.Close()); err != nil {
		return err
	}
	return os.Rename(path, result)
}

// unseal removes the checksum from the end of a file that has one.
func unseal(path string) error {
	info, err := os.Stat(path)
	if err != nil || info.Size()%sector != sha256.Size {
		return err
	}
	return os.Truncate(path, info.Size()-sha256.Size)
}

// takeChanges adds the keys after a revision, and replaces all other buckets.
func takeChanges(db *bolt.DB, changed *bolt.Tx, after int64) error {
	return changed.ForEach(func(name []byte, b *bolt.Bucket) error {
		if bytes.Equal(name, keyBucket) {
			return writeBucket(db, name, recordsFrom(b, recordKey(after+1, 0, false)))
		}
		err := db.Update(func(tx *bolt.Tx) error {
			if tx.Bucket(name) == nil {
				return nil
			}
			return tx.DeleteBucket(name)
		})
		if err != nil {
			return err
		}
		return writeBucket(db, name, recordsFrom(b, nil))
	})
}

func recordsFrom(b *bolt.Bucket, first []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		c := b.Cursor()
		for k, v := c.Seek(first); k != nil && yield(k, v); k, v = c.Next() {
		}
	}
}

// writeDatabase writes a copy of a database that has other keys, and then makes a change, if any.
// It does not sync the file.
func writeDatabase(path string, from *bolt.Tx, keys iter.Seq2[[]byte, []byte], change func(*bolt.Tx) error) error {
	db, err := bolt.Open(path, 0o600, openOptions)
	if err != nil {
		return err
	}
	err = from.ForEach(func(name []byte, b *bolt.Bucket) error {
		if bytes.Equal(name, keyBucket) {
			return writeBucket(db, name, keys)
		}
		return writeBucket(db, name, recordsFrom(b, nil))
	})
	if err == nil && change != nil {
		err = db.Update(change)
	}
	return errors.Join(err, db.Close())
}

// SetAppliedIndex sets the index of the last raft entry that a database contains
// (server/storage/schema/cindex.go).
func SetAppliedIndex(path string, index uint64) error {
	db, err := bolt.Open(path, 0o600, openOptions)
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bolt.Tx) error {
		return tx.Bucket(metaBucket).Put([]byte("consistent_index"), binary.BigEndian.AppendUint64(nil, index))
	})
	return errors.Join(err, db.Sync(), db.Close())
}
