package etcdproc

import (
	"cmp"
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
func catchUpEntries(dataDir string, memory int64) int {
	size := entrySize(dataDir)
	wanted := min(catchUpMax, max(catchUpMin, min(catchUpMemory, memory/16)/size))
	return fittingEntries(int(wanted), size, memory)
}

// fittingEntries lowers a number of entries that would take more than an eighth of the memory. A server
// keeps them there, and at its start it reads all entries since its last snapshot. So one that large
// values have filled does not fill again.
func fittingEntries(wanted int, size, memory int64) int {
	if memory == 0 {
		return wanted
	}
	return min(wanted, int(max(100, memory/8/size)))
}

// entrySize returns the largest mean size of the entries in a file of the write-ahead log. The names of
// the files contain the index of their first entry (storage/wal walName).
func entrySize(dataDir string) int64 {
	files, _ := filepath.Glob(filepath.Join(dataDir, "member", "wal", "*.wal")) // sorted
	var size int64
	for i := 0; i+1 < len(files); i++ {
		info, err := os.Stat(files[i])
		first, next := firstEntry(files[i]), firstEntry(files[i+1])
		if err == nil && next > first {
			size = max(size, 1, info.Size()/(next-first))
		}
	}
	return cmp.Or(size, usualEntry)
}

func firstEntry(file string) (index int64) {
	var seq int64
	_, _ = fmt.Sscanf(filepath.Base(file), "%016x-%016x.wal", &seq, &index) // 0 for any other name
	return index
}
