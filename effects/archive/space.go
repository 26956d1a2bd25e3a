package archive

import (
	"fmt"
	"io"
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

// checkSpace returns an error if a file that has some bytes cannot grow by more. A part of the disk
// must stay free, or four times the file if that is less: so small files fit on a nearly full disk.
func checkSpace(file *os.File, has, more int64, spare float64) error {
	var s syscall.Statfs_t
	if syscall.Fstatfs(int(file.Fd()), &s) != nil {
		return nil //nolint:nilerr // then it shows while the file is written
	}
	reserve := min(spare*float64(s.Blocks)*float64(s.Bsize), 4*float64(has+more))
	if free, needed := float64(s.Bavail)*float64(s.Bsize), float64(more)+reserve; free < needed {
		return fmt.Errorf("the disk of %s has %.0f MiB of free space, and %.0f MiB are needed", filepath.Dir(file.Name()), free/(1<<20), needed/(1<<20))
	}
	return nil
}

// LeavingSpace returns a writer for a new file that fails before etcd runs out of disk space.
func LeavingSpace(file *os.File) io.Writer { return &Spool{file: file} }
