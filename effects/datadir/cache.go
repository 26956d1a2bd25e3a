package datadir

import (
	"os"
	"path/filepath"
)

// CacheDatabase starts to read the database in sequence, which leaves it in the page cache. An error
// only costs time later.
func (d *Dir) CacheDatabase() {
	if !d.caching.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer d.caching.Store(false)
		file, err := os.Open(filepath.Join(d.etcd, "member", "snap", "db"))
		if err != nil {
			return
		}
		defer file.Close()
		for buffer := make([]byte, 256<<10); err == nil; {
			_, err = file.Read(buffer)
		}
	}()
}
