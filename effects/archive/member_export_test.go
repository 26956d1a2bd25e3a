package archive

import (
	"testing"

	bolt "go.etcd.io/bbolt"
)

// NewMemoryStore is for the tests with real servers.
func NewMemoryStore() Store { return &memory{objects: map[string][]byte{}} }

// ShrinkReplay makes a few kilobytes of changes take all the steps of gigabytes. The test must not
// be parallel.
func ShrinkReplay(t testing.TB) {
	batch, growth, keys, part := batchBytes, freeGrowth, remembered, partEvents
	t.Cleanup(func() { batchBytes, freeGrowth, remembered, partEvents = batch, growth, keys, part })
	batchBytes, freeGrowth, remembered, partEvents = 4<<10, 0, 20, 7
}

// CompactionOf returns the revision that a database has compacted.
func CompactionOf(path string) (revision int64, err error) {
	err = viewFile(path, func(tx *bolt.Tx) error { revision, _ = compactions(tx); return nil })
	return revision, err
}
