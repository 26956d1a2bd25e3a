package datadir

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// WholeFile is a file that gets its name when it is complete. After a crash or a power loss, the
// name has the old content or the new one, never a part.
type WholeFile struct {
	Path string
	Mode fs.FileMode // before the umask; zero: only its owner may read it
	// IsNew refuses to replace a file, with [fs.ErrExist].
	IsNew bool
	// Inherits keeps who may read a file that is replaced: its mode, group, ACL and SELinux label,
	// and for root also its owner.
	Inherits bool
}

// WriteFile replaces a file with a [WholeFile] that only its owner may read.
func WriteFile(path string, data []byte) error {
	if err := (WholeFile{Path: path}).WriteBytes(data); err != nil {
		return fmt.Errorf("cannot write %s: %w", path, explain(err))
	}
	return nil
}

// WriteBytes is [WholeFile.Write] for content in memory.
func (w WholeFile) WriteBytes(data []byte) error {
	return w.Write(func(to io.Writer) error {
		_, err := to.Write(data)
		return err
	})
}

// Write creates the file, unless fill fails. The syncs keep the name from overtaking the data or
// getting lost: ext4 and XFS guarantee neither without them.
func (w WholeFile) Write(fill func(io.Writer) error) error {
	dir := filepath.Dir(w.Path)
	draft, err := createPartial(dir, func(path string) (*os.File, error) {
		return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, cmp.Or(w.Mode, 0o600))
	})
	if err != nil {
		return w.named(err)
	}
	defer draft.Close() // last, because it holds the lock; Sync has returned any error
	defer os.Remove(draft.Name())
	for _, step := range []func(*os.File) error{w.inherit, func(f *os.File) error { return fill(f) }, (*os.File).Sync, w.publish} {
		if err := step(draft); err != nil {
			return w.named(err)
		}
	}
	if err := syncDir(dir); !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.EINVAL) {
		return err
	}
	return nil // a drop box cannot be opened, and some network filesystems sync no directory
}

// named lets an error name the file instead of its draft.
func (w WholeFile) named(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok && isPartial(filepath.Base(e.Path)) {
		e.Path = w.Path
	}
	if e, ok := errors.AsType[*os.LinkError](err); ok {
		return &fs.PathError{Op: "create", Path: w.Path, Err: e.Err}
	}
	return err
}

func (w WholeFile) inherit(draft *os.File) error {
	old, err := os.Lstat(w.Path)
	if !w.Inherits || err != nil || !old.Mode().IsRegular() {
		return nil //nolint:nilerr // there is nothing to inherit
	}
	owner, isKnown := old.Sys().(*syscall.Stat_t)
	switch {
	case isKnown && os.Geteuid() == 0:
		err = draft.Chown(int(owner.Uid), int(owner.Gid))
	case isKnown:
		_ = draft.Chown(-1, int(owner.Gid)) // only a member of the group can keep it
	}
	return errors.Join(err, inheritAttributes(draft, w.Path), draft.Chmod(old.Mode().Perm()))
}

func (w WholeFile) publish(draft *os.File) error {
	if w.IsNew {
		// Unlike rename, link fails if another process has taken the name. FAT and SMB have no links.
		if err := os.Link(draft.Name(), w.Path); err == nil || exists(w.Path) {
			return err
		}
	}
	return os.Rename(draft.Name(), w.Path)
}

// Scratch returns a new directory for temporary files below a parent, or below [LargeTempDir] if that
// is empty. If the process dies before it calls remove, the next one that writes there deletes it.
func Scratch(parent string) (dir string, remove func(), err error) {
	held, err := createPartial(cmp.Or(parent, LargeTempDir()), func(path string) (*os.File, error) {
		if err := os.Mkdir(path, 0o700); err != nil {
			return nil, err
		}
		return os.Open(path)
	})
	if err != nil {
		return "", nil, err
	}
	return held.Name(), func() { _ = errors.Join(os.RemoveAll(held.Name()), held.Close()) }, nil
}

// LargeTempDir returns a directory for temporary files of the size of a database. /tmp is memory on
// Amazon Linux, but in a container it is the only one that can be written.
func LargeTempDir() string {
	if os.Getenv("TMPDIR") == "" && unix.Access("/var/tmp", unix.W_OK) == nil {
		return "/var/tmp"
	}
	return os.TempDir()
}

// partialPrefix starts the name of whatever is incomplete. No pattern for the final name matches it.
const partialPrefix = ".etcd-appliance-partial-"

func isPartial(name string) bool { return strings.HasPrefix(name, partialPrefix) }

// createPartial deletes the leftovers in a directory, and creates an entry that is locked until it
// is closed. The kernel releases the lock of a killed process, which makes its entry a leftover.
func createPartial(dir string, create func(path string) (*os.File, error)) (*os.File, error) {
	deleteLeftovers(dir)
	for attempt := 1; ; attempt++ { // another process can take it for a leftover until it is locked
		path := filepath.Join(dir, partialPrefix+rand.Text())
		f, err := create(path)
		if errors.Is(err, fs.ErrNotExist) && attempt < 5 {
			continue
		}
		if err != nil {
			return nil, err
		}
		// On a filesystem without locks, nothing is taken for a leftover.
		if err := lockPartial(f); !errors.Is(err, unix.EWOULDBLOCK) && exists(path) {
			return f, nil
		}
		f.Close()
	}
}

func lockPartial(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) }

// deleteLeftovers ignores errors, which only cost space.
func deleteLeftovers(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if !isPartial(e.Name()) {
			continue
		}
		mode := os.O_RDONLY
		if e.Type().IsRegular() {
			mode = os.O_WRONLY // NFS locks only a file that is open for writing
		}
		if f, err := os.OpenFile(filepath.Join(dir, e.Name()), mode|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0); err == nil {
			if lockPartial(f) == nil {
				_ = os.RemoveAll(f.Name())
			}
			f.Close()
		}
	}
}
