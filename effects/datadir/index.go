package datadir

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/encoding/protowire"
)

// RaiseIndex lets the raft log that etcdutl has just written for one member continue at an index. The
// database must be given the same index.
//
// A password's token ends with the index at which it was issued, and a server waits for that index
// before it checks the token (server/auth/simple_token.go). With a lower index, the clients of the
// replaced cluster would hang instead of logging in again.
func RaiseIndex(etcd string, index uint64) error {
	old := snapshotPath(etcd, 1)
	file, err := ReadFile(old)
	if err != nil {
		return err
	}
	_, snapshot := field(file, 2)     // snappb.Snapshot{crc = 1, data = 2}
	_, store := field(snapshot, 1)    // raftpb.Snapshot{data = 1, metadata = 2}
	_, metadata := field(snapshot, 2) // raftpb.SnapshotMetadata{conf_state = 1, index = 2, term = 3}
	_, voters := field(metadata, 1)

	metadata = withNumber(withNumber(withBytes(nil, 1, voters), 2, index), 3, restoredTerm)
	snapshot = withBytes(withBytes(nil, 1, store), 2, metadata)
	checksum := crc32.Checksum(snapshot, crc32.MakeTable(crc32.Castagnoli))
	if err := WriteFile(snapshotPath(etcd, index), withBytes(numbers(uint64(checksum)), 2, snapshot)); err != nil {
		return err
	}
	err = appendRecords(etcd, func(_ *Log, write func(kind uint64, data []byte)) {
		write(snapshotRecord, withBytes(numbers(index, restoredTerm), 3, voters))
		write(stateRecord, numbers(restoredTerm, 0, index))
	})
	return errors.Join(err, os.Remove(old))
}

// restoredTerm is the term of all that etcdutl writes.
const restoredTerm = 1

func snapshotPath(etcd string, index uint64) string {
	return filepath.Join(etcd, "member", "snap", fmt.Sprintf("%016x-%016x.snap", restoredTerm, index))
}

func withBytes(message []byte, n protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(message, n, protowire.BytesType), value)
}

func withNumber(message []byte, n protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(message, n, protowire.VarintType), value)
}
