package archive

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"syscall"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// sector divides the size of every database. etcdutl recognizes a checksum by the remainder
// (etcdutl/snapshot/v3_snapshot.go hasChecksum).
const sector = 512

// CheckFile returns an error if a snapshot file is truncated or damaged, and reports whether it ends
// with a checksum. A copy of member/snap/db has none, so a changed value in it goes unnoticed.
func CheckFile(path string) (hasChecksum bool, err error) {
	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return false, err
	}
	switch info.Size() % sector {
	case 0:
		return false, checkStructure(file)
	case sha256.Size:
		v := &verifier{sum: sha256.New()}
		if _, err := io.Copy(v, file); err != nil {
			return true, err
		}
		if v.err() != nil {
			return true, errors.New("the snapshot is damaged or truncated: its checksum does not match")
		}
		return true, checkStructure(file) // etcd also adds a checksum to a damaged database
	}
	return false, fmt.Errorf("the snapshot is truncated or was modified: etcd writes no file of %d bytes", info.Size())
}

// CopySnapshot copies a snapshot file, and returns an error unless it ends with its checksum.
func CopySnapshot(to io.Writer, from io.Reader) error {
	v := &verifier{sum: sha256.New()}
	if _, err := io.Copy(io.MultiWriter(to, v), from); err != nil {
		return err
	}
	return v.err()
}

// checkStructure reads every record.
func checkStructure(file *os.File) error {
	return viewUntrusted(file, func(tx *bolt.Tx, tree *pageTree) error {
		if tx.Bucket(keyBucket) == nil {
			return errors.New("it is not an etcd database")
		}
		if err := checkRecords(nil, tx.Cursor().Bucket()); err != nil {
			return err
		}
		err := tx.ForEach(func(name []byte, b *bolt.Bucket) error {
			if err := tree.checkBucket(b); err != nil {
				return err
			}
			return checkRecords(name, b)
		})
		if err != nil {
			return err
		}
		return tree.checkFreelist(tx)
	})
}

// ListsOneMember reports whether a database, which may be damaged, is known to list a single member.
func ListsOneMember(path string) (alone bool) {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	err = viewUntrusted(file, func(tx *bolt.Tx, tree *pageTree) error {
		b := tx.Bucket(membersBucket)
		alone = b != nil && tree.checkBucket(b) == nil && b.Stats().KeyN == 1
		return nil
	})
	return alone && err == nil
}

// viewUntrusted opens a database that may be damaged. bbolt maps the file and trusts it, so damage
// shows as a panic or a memory fault. view checks the tree of a bucket before it reads the bucket.
func viewUntrusted(file *os.File, view func(*bolt.Tx, *pageTree) error) (err error) {
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if recover() != nil {
			err = errors.New("a page is invalid")
		}
		if err != nil {
			err = fmt.Errorf("the snapshot is damaged or truncated: %w", err)
		}
	}()
	return viewFile(file.Name(), func(tx *bolt.Tx) error {
		if tx.Size() > size {
			return fmt.Errorf("it has %d of %d bytes", size, tx.Size())
		}
		data, err := syscall.Mmap(int(file.Fd()), 0, int(tx.Size()), syscall.PROT_READ, syscall.MAP_SHARED)
		if err != nil {
			return err
		}
		defer syscall.Munmap(data) //nolint:errcheck // it was mapped
		pageSize := tx.DB().Info().PageSize
		tree := pageTree{data, uint64(pageSize), make([]bool, len(data)/pageSize)} //nolint:gosec // positive
		if err := tree.check(uint64(tx.Cursor().Bucket().Root()), nil, true); err != nil {
			return err
		}
		return view(tx, &tree)
	})
}

func checkRecords(name []byte, b *bolt.Bucket) error {
	var last []byte
	var kv mvccpb.KeyValue
	return b.ForEach(func(k, v []byte) error {
		if bytes.Compare(last, k) >= 0 {
			return fmt.Errorf("the records of bucket %.40q are out of order", name)
		}
		// A restore adds an empty record to raise the revision.
		if last = k; !bytes.Equal(name, keyBucket) || len(v) == 0 && revisionOf(k) > 0 {
			return nil
		}
		if revisionOf(k) <= 0 || proto.Unmarshal(v, &kv) != nil || !isDeletion(k) && kv.GetModRevision() != revisionOf(k) {
			return fmt.Errorf("a record of revision %d is invalid", revisionOf(k))
		}
		return nil
	})
}
