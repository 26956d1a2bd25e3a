package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// look returns the state of etcd's data directory. Whether it has a member depends on the write-ahead log alone: if there is one, etcd ignores all
// --initial flags and restarts that member (etcd 3.7 etcdserver/bootstrap.go bootstrap, wal.Exist).
//
// shared means that the daemon's own files are in the same directory, so that only member/ counts; fresh means that the last server was started on
// an empty directory.
func look(dir string, shared, fresh bool) (states.DiskState, error) {
	wal, err := hasWAL(filepath.Join(dir, "member", "wal"))
	if err != nil {
		return states.DiskUnknown, err
	}
	if wal {
		return states.DiskMember, nil
	}
	if shared {
		dir = filepath.Join(dir, "member")
	}
	found, err := firstFile(dir, 3)
	if err != nil {
		return states.DiskUnknown, err
	}
	if found == "" {
		return states.DiskEmpty, nil
	}
	if left, err := leftover(dir, shared); err != nil {
		return states.DiskUnknown, err
	} else if left && fresh {
		return states.DiskEmpty, nil
	}
	return states.DiskBroken, fmt.Errorf("%s holds files (%s) but no write-ahead log to start from", dir, filepath.Base(found))
}

// hasWAL reports whether there is a log file that is not empty. etcd creates the directory in one rename (storage/wal/wal.go Create), so an empty log
// file is the result of a lost write.
func hasWAL(dir string) (bool, error) {
	entries, err := readDir(dir)
	if err != nil {
		return false, err
	}
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), ".wal") {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return false, err
		}
		if info.Mode().IsRegular() && info.Size() > 0 {
			return true, nil
		}
	}
	return false, nil
}

// firstFile returns any file at most depth levels down. Deeper directories count as files, so that no large tree is walked.
func firstFile(dir string, depth int) (string, error) {
	entries, err := readDir(dir)
	if err != nil {
		return "", err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if !e.IsDir() || depth == 0 {
			return path, nil
		}
		if found, err := firstFile(path, depth-1); found != "" || err != nil {
			return found, err
		}
	}
	return "", nil
}

// leftover reports whether the directory holds only the files of a server that failed to form or join a cluster: etcd creates the database before it
// contacts the cluster, and its log after (seen with 3.5.35, 3.6.16 and 3.7.3: member/snap/db and no member/wal). wal.tmp is a log that was not
// renamed yet.
func leftover(dir string, isMember bool) (bool, error) {
	if !isMember {
		if only, err := holdsOnly(dir, "member"); !only {
			return false, err
		}
		dir = filepath.Join(dir, "member")
	}
	if only, err := holdsOnly(dir, "snap", "wal.tmp"); !only {
		return false, err
	}
	return holdsOnly(filepath.Join(dir, "snap"), "db")
}

func holdsOnly(dir string, names ...string) (bool, error) {
	entries, err := readDir(dir)
	if err != nil {
		return false, err
	}
	for _, e := range entries {
		known := false
		for _, name := range names {
			known = known || e.Name() == name
		}
		if !known {
			return false, nil
		}
	}
	return true, nil
}

// readDir lists a directory. One that does not exist is empty.
func readDir(dir string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, explain(err)
	}
	return entries, nil
}

// SnapshotIndex returns the raft index of the newest snapshot in etcd's data directory; 0 if there is none.
func SnapshotIndex(etcd string) uint64 { return readSnapshots(etcd).newest }

// snapshots is what the names of etcd's snapshot files show. A field is 0 if there is no such file.
type snapshots struct {
	newest uint64 // the highest raft index
	// restoredMembers is the index of the snapshot of term 1. Only `etcdutl snapshot restore` writes one, with
	// an entry for each member. A server makes and sends its snapshots after an election, so in term 2 or later.
	restoredMembers uint64
}

// mostMembers is far more than a cluster has, and far less than a raised index.
const mostMembers = 1 << 20

// readSnapshots parses the file names, TERM-INDEX.snap in hexadecimal (etcdserver/api/snap/snapshotter.go save).
// A directory that cannot be read has none.
func readSnapshots(etcd string) (s snapshots) {
	entries, _ := readDir(filepath.Join(etcd, "member", "snap"))
	for _, e := range entries {
		name, isSnapshot := strings.CutSuffix(e.Name(), ".snap")
		term, index, ok := strings.Cut(name, "-")
		n, err := strconv.ParseUint(index, 16, 64)
		if !isSnapshot || !ok || err != nil {
			continue
		}
		s.newest = max(s.newest, n)
		if term == "0000000000000001" {
			s.restoredMembers = n
		}
		if s.restoredMembers > mostMembers { // see [RaiseIndex]
			s.restoredMembers = 1
		}
	}
	return s
}
