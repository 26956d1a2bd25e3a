package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

var (
	// ErrExists is returned by [Store.Create] if there is an object with the name.
	ErrExists = errors.New("the object exists")
	// ErrNotFound is returned by [Store.Get] if there is no object with the name.
	ErrNotFound = errors.New("there is no such object")
	// ErrCompacted is returned by [Watch.Next] if the revisions to begin with were compacted.
	ErrCompacted = errors.New("the revisions are compacted")
	// ErrTooLarge is returned by [Watch.Next] if the next revisions do not fit into its memory.
	ErrTooLarge = errors.New("etcd has sent too many changes at once")
)

// CompactedError wraps [ErrCompacted], and names the revision of the compaction.
type CompactedError struct{ Revision int64 }

// Error implements [error].
func (e CompactedError) Error() string { return fmt.Sprintf("%v up to %d", ErrCompacted, e.Revision) }

// Unwrap returns [ErrCompacted].
func (CompactedError) Unwrap() error { return ErrCompacted }

// Etcd reads the cluster that is archived.
type Etcd interface {
	// State reads the cluster's state through quorum.
	State(ctx context.Context) (State, error)
	// Watch delivers the events of all keys, starting at a revision.
	Watch(ctx context.Context, revision int64) (Watch, error)
	// WatchCopy delivers the events from a copy of a member's database, and then returns [io.EOF].
	// The copy has every write that was acknowledged before the call.
	WatchCopy(ctx context.Context, revision int64) (Watch, error)
	// LeaseTTLs returns the granted TTL of each lease in seconds, or 0 for a lease that does not
	// exist. After an error, the map has the TTLs that were read before the error.
	LeaseTTLs(ctx context.Context, ids []int64) (map[int64]int64, error)
	// Snapshot takes a snapshot, and returns when the snapshot is complete.
	Snapshot(ctx context.Context) (Database, error)
	// SnapshotAt takes a snapshot that ends at a revision, or returns [ErrCompacted].
	SnapshotAt(ctx context.Context, revision int64) (Database, error)
	// HashKV returns the hash of revision after a compaction at compact, or [ErrCompacted]. See
	// [HashFile].
	HashKV(ctx context.Context, revision, compact int64) (Hash, error)
	// Newest returns the current state of the given keys. Absent keys are left out.
	Newest(ctx context.Context, keys []string) ([]*mvccpb.KeyValue, error)
	// KeyAt returns the state of a key at a revision, or nil if the key was absent. The error is
	// [ErrCompacted] if the revision is compacted.
	KeyAt(ctx context.Context, key string, revision int64) (*mvccpb.KeyValue, error)
	// Agree returns [ErrMembersDiffer] if the responding members have different hashes at a
	// revision.
	Agree(ctx context.Context, revision int64) error
}

// State holds the ID and the current revisions of a cluster.
type State struct {
	Cluster      uint64
	Revision     int64
	AuthRevision uint64 // 0 if the server does not report the auth revision
	AuthEnabled  bool
	// Final is set if the state comes from a stopped server. This server writes nothing more, but
	// other members may have later revisions.
	Final bool
}

// Watch delivers the events of all keys.
type Watch interface {
	// Next returns the events of the next revisions. The result is empty if no event arrives within
	// wait.
	Next(ctx context.Context, wait time.Duration) ([]*mvccpb.Event, error)
	// Continues reports whether the last revision from Next has more events. If so, the next call
	// returns only events of the same revision. See [Part].
	Continues() bool
	// Close ends the watch.
	Close()
}

// Database holds the file of a snapshot, as sent by etcd. The receiver must close File.
type Database struct {
	Revision     int64 // the revision in the file; the member may lag behind the cluster
	AuthRevision uint64
	AuthEnabled  bool
	Access       *Access // nil if the users and roles were not read
	Etcd         string  // the server's version
	Hash         *Hash
	Present      *Hash // the hash as if Revision were compacted: of the keys without their history
	Size         int64
	File         File
}

// Store holds the objects of an archive. Names are relative to the archive's prefix, such as
// events/FOLDER/1.zst.
type Store interface {
	// Create writes an object. If the name exists, Create changes nothing and returns [ErrExists].
	Create(ctx context.Context, name string, content Content) error
	// Get opens an object, or returns [ErrNotFound].
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the objects whose name has the prefix, is greater than after, and is less than
	// before. An empty before sets no upper limit. The objects are sorted by name.
	List(ctx context.Context, prefix, after, before string) ([]Object, error)
	// Page returns the start of List's result, at the cost of a single request, and whether more
	// objects follow.
	Page(ctx context.Context, prefix, after, before string) (page []Object, more bool, err error)
	// Folders returns the sorted names of the folders. The folder is the part of an object's name
	// between the first and the second slash.
	Folders(ctx context.Context) ([]string, error)
	// IsSequential reports whether requests must be made one at a time, on the caller's goroutine.
	IsSequential() bool
}

// Content supplies the bytes of a new object.
type Content interface {
	io.ReaderAt
	Size() int64
}

// Object is an entry in a listing of a [Store].
type Object struct {
	Name string
	Size int64
}

// File is a temporary file. Close deletes the file.
type File interface {
	io.Writer
	io.ReaderAt
	io.Closer
	// Release may free the disk space of the first size bytes, which must not be read again.
	Release(size int64)
}

// Spool implements [File] on disk. The file may share a disk with etcd, so a write fails before the
// disk is full.
type Spool struct {
	file    *os.File
	size    int64
	checked int64 // the file size for which the disk had space at the last check
}

const spoolCheck = 16 << 20

// Write implements [io.Writer].
func (s *Spool) Write(p []byte) (int, error) {
	if n := int64(len(p)); s.size+n > s.checked {
		more := n + min(s.size, spoolCheck)
		if err := checkSpace(s.file, s.size, more, etcdShare); err != nil {
			return 0, err
		}
		s.checked = s.size + more
	}
	s.size += int64(len(p))
	return s.file.Write(p)
}

// ReadAt implements [io.ReaderAt].
func (s *Spool) ReadAt(p []byte, at int64) (int, error) { return s.file.ReadAt(p, at) }

// MoveTo writes the file, and frees its disk space meanwhile where the filesystem can.
func (s *Spool) MoveTo(to io.Writer) error {
	info, err := s.file.Stat() // it may have been written through its path
	if err != nil {
		return err
	}
	return moveFile(to, s, info.Size())
}

// Close deletes the file.
func (s *Spool) Close() error { return s.file.Close() }

// Path returns a path that is valid until the file is closed.
func (s *Spool) Path() string { return fmt.Sprintf("/dev/fd/%d", s.file.Fd()) }

// TempFile returns a file in a directory. It has no name, so it disappears with the process at the latest.
func TempFile(dir string) (*Spool, error) {
	f, err := os.CreateTemp(dir, "etcd-archive-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		f.Close()
		return nil, err
	}
	return &Spool{file: f}, nil
}

// Clock supplies the time to a [Writer].
type Clock interface {
	Now() time.Time
	// Sleep returns early if the context ends.
	Sleep(ctx context.Context, d time.Duration)
}

// SystemClock is the clock of the machine.
type SystemClock struct{}

// Now implements [Clock].
func (SystemClock) Now() time.Time { return time.Now() }

// Sleep implements [Clock].
func (SystemClock) Sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}
