//go:build !linux

package archive

// Release does nothing: the space is free when the file is closed.
func (s *Spool) Release(int64) {}
