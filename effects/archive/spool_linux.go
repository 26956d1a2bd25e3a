package archive

import "golang.org/x/sys/unix"

// Release frees the disk space of the first bytes. XFS and ext4 can do that; elsewhere the space is
// free when the file is closed.
func (s *Spool) Release(size int64) {
	_ = unix.Fallocate(int(s.file.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 0, size)
}
