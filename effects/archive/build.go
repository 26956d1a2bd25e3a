package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"math"
	"os"
	"path/filepath"

	bolt "go.etcd.io/bbolt"
)

// Progress receives the current step and its progress while a file is built.
type Progress func(step string, done, total int64)

func (p Progress) report(step string, done, total int64) {
	if p != nil {
		p(step, done, total)
	}
}

// Build writes the database of the plan's revision, for [ChangeInPlace], which syncs it. It verifies
// all that it reads: checksums, and that no revision is missing. It needs space for the snapshot and
// the keys, not for their history. A file for people needs [Plan.BuildUnnamed].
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
	if _, err := p.build(ctx, &draft{file: file, path: path, spare: spare, progress: progress}); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// BuildUnnamed builds a snapshot file for `etcdutl snapshot restore` in a directory. Each step of a
// build is a valid database, so the file has no name, and disappears with the process at the latest.
// The caller closes it.
func (p *Plan) BuildUnnamed(ctx context.Context, dir string, progress Progress) (*Spool, error) {
	file, err := TempFile(dir)
	if err != nil {
		return nil, err
	}
	isChanged, err := p.build(ctx, &draft{file: file.file, path: file.Path(), progress: progress})
	if err == nil && isChanged {
		err = file.dropHistory(dir)
	}
	if err == nil && isChanged {
		progress.report("write the checksum", 0, 0)
		err = seal(file.file)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// dropHistory is [DropHistory] for a file without a name.
func (s *Spool) dropHistory(dir string) error {
	other, err := TempFile(dir)
	if err != nil {
		return err
	}
	isCopied, err := compactInto(other.Path(), s.Path(), math.MaxInt64)
	if isCopied {
		s.file, other.file = other.file, s.file
	}
	return errors.Join(err, other.Close())
}

// Seal appends the checksum of a snapshot to a copy of a member's database.
func Seal(path string) error {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(seal(file), file.Close())
}

// BuildTemp builds the database in a directory, and calls use with a path to it. The file has no
// name, so it disappears with the process at the latest. It is not synced: a sync of gigabytes would
// delay etcd's syncs on the same disk. It leaves space for etcd.
func (p *Plan) BuildTemp(ctx context.Context, dir string, progress Progress, use func(path string) error) error {
	return p.buildTemp(ctx, dir, &draft{progress: progress}, use)
}

func (p *Plan) buildTemp(ctx context.Context, dir string, d *draft, use func(path string) error) error {
	file, err := TempFile(dir)
	if err != nil {
		return err
	}
	defer file.Close()
	d.file, d.path, d.spare = file.file, file.Path(), etcdShare
	if _, err := p.build(ctx, d); err != nil {
		return err
	}
	return use(d.path)
}

// draft is a database that is being built.
type draft struct {
	file     *os.File
	path     string
	spare    float64 // the fraction of the disk that must stay free
	progress Progress
	// stops lists the hashes to compute, ordered by revision. The replay removes each stop after
	// passing the stop's revision. Until then, the draft must keep the history after the stop's
	// compact revision.
	stops []stop
}

// stop is a point in a replay at which the database has the revisions that a hash covers.
type stop struct {
	Hash
	look func(*bolt.Tx) error // called when the replay reaches this point
}

// passStops looks at the database for the hashes before a revision.
func (d *draft) passStops(tx *bolt.Tx, before int64) error {
	for ; len(d.stops) > 0 && d.stops[0].Revision < before; d.stops = d.stops[1:] {
		if err := d.stops[0].look(tx); err != nil {
			return err
		}
	}
	return nil
}

// checkRoom returns an error unless the file can grow by some bytes.
func (d *draft) checkRoom(more int64) error {
	info, err := d.file.Stat()
	if err != nil {
		return err
	}
	return checkSpace(d.file, info.Size(), more, d.spare)
}

// build writes the database. It reports whether the file differs from etcd's: then the SHA-256 at
// its end is missing.
func (p *Plan) build(ctx context.Context, d *draft) (isChanged bool, err error) {
	size, err := p.fetch(ctx, d.file, d.checkRoom, d.progress)
	if err != nil {
		return false, fmt.Errorf("fetch %s: %w", p.Base.Name, err)
	}
	err = viewFile(d.path, func(tx *bolt.Tx) error {
		cluster := tx.Bucket(clusterBucket)
		isChanged = p.Revision > p.Base.Revision || cluster != nil && cluster.Get(downgradeKey) != nil
		if isChanged && (tx.Bucket(keyBucket) == nil || latest(tx) != p.Base.Revision) {
			return fmt.Errorf("%w: %s has another revision than its name", ErrDamaged, p.Base.Name)
		}
		return nil
	})
	if err != nil || !isChanged {
		return false, err
	}
	if err := d.file.Truncate(size - sha256.Size); err != nil {
		return false, err
	}
	return true, p.replay(ctx, d)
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
	_, err := p.fetch(ctx, to, func(int64) error { return nil }, nil)
	return err
}

// fetch downloads the snapshot, and compares the SHA-256 that etcd has added at its end. That covers
// more than the header's, which the writer has computed later.
func (p *Plan) fetch(ctx context.Context, to io.Writer, room func(int64) error, progress Progress) (size int64, err error) {
	var h SnapshotHeader
	in, _, err := open(ctx, p.Store, p.Base.Name, &h, nil)
	if err != nil {
		return 0, err
	}
	defer in.Close()
	if err := room(h.Size); err != nil {
		return 0, err
	}
	v := &verifier{sum: sha256.New()}
	size, err = io.CopyBuffer(io.MultiWriter(to, v, writeCounter(func(n int) {
		size += int64(n)
		progress.report("fetch the snapshot", size, h.Size)
	})), in, make([]byte, 256<<10))
	if err != nil {
		return size, err
	}
	return size, v.err()
}

// writeCounter is an [io.Writer] that discards the data, and calls the function with the size of
// each write.
type writeCounter func(n int)

func (s writeCounter) Write(p []byte) (int, error) {
	s(len(p))
	return len(p), nil
}

// verifier compares the last 32 bytes of a snapshot with the SHA-256 of all earlier bytes.
type verifier struct {
	sum  hash.Hash
	tail []byte // the last 32 bytes so far, which are not hashed
}

func (v *verifier) Write(p []byte) (int, error) {
	held := len(v.tail)
	hashed := max(0, held+len(p)-sha256.Size)
	v.sum.Write(v.tail[:min(held, hashed)])
	v.sum.Write(p[:max(0, hashed-held)])
	v.tail = append(append(v.tail[:0], v.tail[min(held, hashed):]...), p[max(0, hashed-held):]...)
	return len(p), nil
}

func (v *verifier) err() error {
	if !bytes.Equal(v.sum.Sum(nil), v.tail) {
		return fmt.Errorf("%w: the snapshot does not match its SHA-256 checksum", ErrDamaged)
	}
	return nil
}

// seal adds the SHA-256 of the file at its end, as etcd does, for etcdutl to check.
func seal(file *os.File) error {
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		return err
	}
	_, err := file.Write(sum.Sum(nil))
	return err
}
