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

// CompactedError is [ErrCompacted] with the revision of the compaction.
type CompactedError struct{ Revision int64 }

// Error implements [error].
func (e CompactedError) Error() string { return fmt.Sprintf("%v up to %d", ErrCompacted, e.Revision) }

// Unwrap returns [ErrCompacted].
func (CompactedError) Unwrap() error { return ErrCompacted }

// Etcd is the cluster that is archived.
type Etcd interface {
	// State reads through quorum.
	State(ctx context.Context) (State, error)
	// Watch delivers the events of all keys from a revision on.
	Watch(ctx context.Context, revision int64) (Watch, error)
	// WatchCopy delivers the events from a copy of a member's database, and then returns [io.EOF].
	// The copy has every write that was acknowledged before the call.
	WatchCopy(ctx context.Context, revision int64) (Watch, error)
	// LeaseTTLs returns the granted TTL of each lease in seconds, or 0 if there is none. With an error it returns those that it knows.
	LeaseTTLs(ctx context.Context, ids []int64) (map[int64]int64, error)
	// Snapshot takes a snapshot, and returns it when it is complete.
	Snapshot(ctx context.Context) (Database, error)
	// SnapshotAt takes a snapshot without the revisions after one, or returns [ErrCompacted].
	SnapshotAt(ctx context.Context, revision int64) (Database, error)
	// HashKV returns the hash of a revision after the compaction of another one, or [ErrCompacted].
	// See [HashFile].
	HashKV(ctx context.Context, revision, compact int64) (Hash, error)
	// Newest returns those of the keys that exist.
	Newest(ctx context.Context, keys []string) ([]*mvccpb.KeyValue, error)
	// KeyAt returns a key as it was at a revision, or nil, or [ErrCompacted].
	KeyAt(ctx context.Context, key string, revision int64) (*mvccpb.KeyValue, error)
	// Agree returns [ErrMembersDiffer] if the members that respond have different hashes at a revision.
	Agree(ctx context.Context, revision int64) error
}

// State is what a cluster is at.
type State struct {
	Cluster      uint64
	Revision     int64
	AuthRevision uint64 // 0 if the server does not tell
	AuthEnabled  bool
	Final        bool // of a server that has stopped. Nothing follows, and others may have written more
}

// Watch is a watch on all keys.
type Watch interface {
	// Next returns the events of one or more revisions, or none if none arrive within the time.
	Next(ctx context.Context, wait time.Duration) ([]*mvccpb.Event, error)
	// Continues reports whether the last revision that Next has returned has more events. The next
	// call then returns only events of that revision. See [Part].
	Continues() bool
	Close()
}

// Database is the file of a snapshot, as etcd has sent it. The receiver closes it.
type Database struct {
	Revision     int64 // in the file: the member may lag behind
	AuthRevision uint64
	AuthEnabled  bool
	Access       *Access // nil if it was not read
	Etcd         string  // version of the server
	Hash         *Hash
	Present      *Hash // as if Revision were compacted: that of the keys without their past
	Size         int64
	File         File
}

// Store contains the objects, below a prefix. Their names are like events/FOLDER/1.zst.
type Store interface {
	// Create writes an object. It returns ErrExists, and changes nothing, if there is one.
	Create(ctx context.Context, name string, content Content) error
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the objects whose name begins with a prefix, is greater than after, and less than before if that is not empty. They are in order.
	List(ctx context.Context, prefix, after, before string) ([]Object, error)
	// Page returns the start of List, at the cost of one request, and whether there is more.
	Page(ctx context.Context, prefix, after, before string) (page []Object, more bool, err error)
	// Folders returns the names between the first and the second slash, in order.
	Folders(ctx context.Context) ([]string, error)
	// IsSequential reports whether requests must be made one at a time, on the caller's goroutine.
	IsSequential() bool
}

// Content is what an object is created from.
type Content interface {
	io.ReaderAt
	Size() int64
}

// Object is an object in a listing.
type Object struct {
	Name string
	Size int64
}

// File is a temporary file, which disappears when it is closed.
type File interface {
	io.Writer
	io.ReaderAt
	io.Closer
	// Release may free the space of the first bytes, which are not read again.
	Release(size int64)
}

// Spool is a temporary file. It may be on the disk of etcd, so it leaves space free.
type Spool struct {
	file    *os.File
	size    int64
	checked int64 // the size up to which the disk had space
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

// Clock is the time that a [Writer] lives in.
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
