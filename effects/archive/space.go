package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"syscall"
)

// etcdShare is the part of a disk that large temporary files leave free: etcd exits if its disk is full.
const etcdShare = 0.1

// CheckSpace returns an error if the disk of a path has no space for a file of a size beside a running etcd.
func CheckSpace(path string, size int64) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	return checkSpace(file, 0, size, etcdShare)
}

// checkSpace returns an error if a file that has some bytes cannot grow by more.
func checkSpace(file *os.File, has, more int64, spare float64) error {
	var s syscall.Statfs_t
	if syscall.Fstatfs(int(file.Fd()), &s) != nil {
		return nil //nolint:nilerr // then it shows while the file is written
	}
	return checkFree(filepath.Dir(file.Name()), &s, has, withReserve(&s, has+more, spare))
}

// freeSpace returns by how much a file can grow while a part of its disk stays free.
func freeSpace(file *os.File, spare float64) int64 {
	var s syscall.Statfs_t
	if syscall.Fstatfs(int(file.Fd()), &s) != nil {
		return 0
	}
	return int64((float64(s.Bavail) - spare*float64(s.Blocks)) * float64(s.Bsize))
}

// withReserve returns the space that a file needs. A part of the disk must stay free, or four times
// the file if that is less: so small files fit on a nearly full disk.
func withReserve(s *syscall.Statfs_t, size int64, spare float64) float64 {
	return float64(size) + min(spare*float64(s.Blocks)*float64(s.Bsize), 4*float64(size))
}

var errNoSpace = errors.New("not enough space")

// checkFree counts what is written already as free: it is deleted before anybody reads the error.
func checkFree(dir string, s *syscall.Statfs_t, written int64, needed float64) error {
	if free := float64(s.Bavail)*float64(s.Bsize) + float64(written); free < needed {
		return fmt.Errorf("%w: the disk of %s has %.0f MiB of free space, and %.0f MiB are needed",
			errNoSpace, dir, math.Floor(free/(1<<20)), math.Ceil(needed/(1<<20)))
	}
	return nil
}

// logFiles is the size of the two files that etcd allocates for its log when it starts.
const logFiles = 2 * 64 << 20

// CheckStagingSpace returns an error unless a directory has space, beside a running etcd, for a data
// directory whose database has a size, of which some bytes are written.
func CheckStagingSpace(dir string, written, size int64) error {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil {
		return nil //nolint:nilerr // then it shows while the files are written
	}
	whileCopied, whileOpened := withReserve(&s, size, etcdShare), float64(size)+withReserve(&s, logFiles, etcdShare)
	needed := max(whileCopied, whileOpened)
	err := checkFree(dir, &s, written, needed)
	if err != nil && checkFree(dir, &s, written+size, needed) == nil {
		return fmt.Errorf("%w; if the daemon is taking a snapshot or verifying the archive, that uses the space until it ends", err)
	}
	return err
}

// LeavingSpace returns a writer for a new file that fails before etcd runs out of disk space.
func LeavingSpace(file *os.File) io.Writer { return &Spool{file: file} }

// CopyToStage writes a database of unknown size to a new file, beside a running etcd. If it does not
// fit, it is read to its end, so that the error names what the whole staging needs.
func CopyToStage(file *os.File, database io.Reader) error {
	const largest = 64 << 30 // far above any quota: a compressed file may never end
	size := int64(0)
	in := io.TeeReader(database, writeCounter(func(n int) { size += int64(n) }))
	written, err := io.Copy(LeavingSpace(file), in)
	if !errors.Is(err, errNoSpace) {
		return err
	}
	_, _ = io.CopyN(io.Discard, in, largest) // after an error, the size is as far as it is known
	return cmp.Or(CheckStagingSpace(filepath.Dir(file.Name()), written, size), err)
}

// explainSpace replaces the error of a step that had no space by one that names what the whole
// staging of the plan needs. It reads the events, because only their compressed size is listed.
func (p *Plan) explainSpace(ctx context.Context, dir string, err error) error {
	var h SnapshotHeader
	if !errors.Is(err, errNoSpace) {
		return err
	}
	if _, unread := header(ctx, p.Store, p.Base.Name, &h); unread != nil {
		return err
	}
	size := h.Size
	if len(p.Events) > 0 {
		size += p.growth(ctx)
		size += size/8 + 3*int64(batchBytes) // see [replay.compactIfDue]
	}
	return cmp.Or(CheckStagingSpace(dir, 0, size), err)
}

// growth estimates by how much the events enlarge the data, as far as they can be read. It takes a
// new value to be as large as the old one, and a deleted one as the mean of all.
func (p *Plan) growth(ctx context.Context) (most int64) {
	var now, written, puts int64
	_ = p.scanEvents(ctx, p.Base.Revision, func(c *change) error {
		if c.isDeletion() {
			now -= written / max(1, puts)
			return nil
		}
		size := storedSize(len(c.key()) + len(c.kv))
		written += size
		puts++
		if numberIn(c.kv, versionField) == 1 {
			now += size
			most = max(most, now)
		}
		return nil
	})
	return most
}
