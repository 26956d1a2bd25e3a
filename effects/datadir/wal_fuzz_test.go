package datadir

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// logOf returns a log with right checksums, which a fuzzer would not find. A record is its type and its data.
func logOf(records [][]byte) (log []byte) {
	sum := uint32(0)
	for _, r := range records {
		if len(r) == 0 {
			continue
		}
		sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), r[1:])
		record := protowire.AppendVarint([]byte{1 << 3, r[0] % 8, 2 << 3}, uint64(sum))
		record = protowire.AppendBytes(append(record, 3<<3|2), r[1:])
		log = append(binary.LittleEndian.AppendUint64(log, uint64(len(record))), record...)
	}
	return log
}

func FuzzLog(f *testing.F) {
	f.Add([]byte("\x04|\x01\x08\x07\x10\x09|\x02\x18\x01\x22\x01a|\x02\x18\x02\x22\x01b|\x05\x08\x09"), []byte{}, uint64(0))
	f.Add([]byte{}, logOf([][]byte{{4}, {1, 8, 7}}), uint64(1))
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, records, rest []byte, after uint64) {
		file := append(logOf(bytes.Split(records, []byte("|"))), rest...)
		write(t, string(file), dir, "member", "wal", walName)
		log, err := ReadLog(dir, after)
		if slices.ContainsFunc(log.Requests, func(r []byte) bool { return !bytes.Contains(file, r) }) {
			t.Errorf("the file lacks one of %q", log.Requests)
		}
		member, cluster := identityOf(dir)
		if err != nil {
			return
		}
		// etcd allocates its files in advance, so zeros at the end change nothing.
		write(t, string(append(file, make([]byte, 64)...)), dir, "member", "wal", walName)
		padded, err := ReadLog(dir, after)
		if m, c := identityOf(dir); err != nil || !slices.EqualFunc(log.Requests, padded.Requests, bytes.Equal) || m != member || c != cluster {
			t.Errorf("%q without zeros, and %q with them: %v", log.Requests, padded.Requests, err)
		}
	})
}
