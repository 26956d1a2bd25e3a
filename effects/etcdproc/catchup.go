package etcdproc

import (
	"fmt"
	"os"
	"path/filepath"
)

// Limits of the number of entries that a leader keeps for followers that lag. A follower that lags more needs the whole database again: with etcd's
// default of 5000 that is after 17 s at 300 writes a second, which is less than a restart takes with gigabytes of data. More than 50000 would be
// copied too often: etcd compacts its log in memory after every 100 entries (etcdserver/server.go memorySnapshotCount).
const (
	catchUpMin = 5000
	catchUpMax = 50000
)

const (
	catchUpMemory = 256 << 20 // bytes that the entries may take, but not more than a sixteenth of the machine's memory
	usualEntry    = 10 << 10  // bytes, if the log does not show it
)

// catchUpEntries returns how many entries fit into the memory that they may take.
func catchUpEntries(dataDir string) int {
	bound := int64(catchUpMemory)
	if memory, _, err := machine(); err == nil {
		bound = min(bound, memory/16)
	}
	return int(min(catchUpMax, max(catchUpMin, bound/entrySize(dataDir))))
}

// entrySize returns the mean size of the newest entries. The file names of the write-ahead log contain the index of their first entry (storage/wal
// walName).
func entrySize(dataDir string) int64 {
	files, _ := filepath.Glob(filepath.Join(dataDir, "member", "wal", "*.wal")) // sorted
	var bytes, entries int64
	for i := 0; i+1 < len(files); i++ {
		info, err := os.Stat(files[i])
		first, next := firstEntry(files[i]), firstEntry(files[i+1])
		if err == nil && next > first {
			bytes, entries = bytes+info.Size(), entries+next-first
		}
	}
	if entries == 0 {
		return usualEntry
	}
	return max(1, bytes/entries)
}

func firstEntry(file string) (index int64) {
	var seq int64
	_, _ = fmt.Sscanf(filepath.Base(file), "%016x-%016x.wal", &seq, &index) // 0 for any other name
	return index
}
