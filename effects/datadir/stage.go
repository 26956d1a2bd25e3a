package datadir

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// stagedName is the directory in which restore --cluster prepares data before any member stops. It
// is on the volume of the data, so that the daemon only has to rename it.
const stagedName = "staged"

// StagedDir returns where the data of the cluster with a token is staged. A token comes from the
// claim, and may not be a valid file name.
func (d *Dir) StagedDir(token string) string {
	return filepath.Join(d.volume(), stagedName, fmt.Sprintf("%.8x", sha256.Sum256([]byte(token))))
}

// ErrStaging is returned by [Dir.LockStage] while another process has the lock.
var ErrStaging = errors.New("another restore is being prepared on this instance")

// LockStage makes this process the only one that stages data, until it exits or calls unlock.
func (d *Dir) LockStage() (unlock func() error, err error) {
	dir := filepath.Join(d.volume(), stagedName)
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return nil, explain(err)
	}
	f, err := os.OpenFile(dir, os.O_RDONLY|unix.O_NOFOLLOW, 0) // root must not empty another directory
	if err != nil {
		return nil, explain(err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			err = ErrStaging
		}
		return nil, err
	}
	return f.Close, nil
}

// ClearStage deletes all staged data but that for a token. The caller has the lock. Staged data is
// a copy on which no server has run.
func (d *Dir) ClearStage(token string) error {
	wanted := d.StagedDir(token)
	entries, err := os.ReadDir(filepath.Dir(wanted))
	for _, e := range entries {
		if e.Name() != filepath.Base(wanted) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(filepath.Dir(wanted), e.Name())))
		}
	}
	return err
}

// Stage lets fill write into the empty [Dir.StagedDir]. Root may call it: the files get the owner of
// the data directory.
func (d *Dir) Stage(token string, fill func(dir string) error) error {
	dir := d.StagedDir(token)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return explain(err)
	}
	if err := fill(dir); err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	// The claim that follows must not outlast these names in a power failure.
	data := filepath.Join(dir, "etcd")
	err := d.own(filepath.Dir(dir), dir)
	for _, path := range []string{filepath.Join(data, "member", "snap"), data, dir, filepath.Dir(dir), d.volume()} {
		err = errors.Join(err, syncDir(path))
	}
	return err
}
