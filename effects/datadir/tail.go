package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"path/filepath"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcd-appliance/etcd-appliance/states"
)

var errNoLog = errors.New("there is no log file")

// ReadTail is [ReadLog] as a server reads its log when it starts: it skips the files that end before
// the index, and a last record that was written only in part, which the member never acknowledged.
func ReadTail(etcd string, after uint64) (*Log, error) {
	l := &Log{after: after}
	files, err := logFiles(etcd)
	if err != nil || len(files) == 0 {
		return l, errNoLog
	}
	first := 0
	for i, file := range files {
		var number, index uint64 // that of its first entry (storage/wal/util.go walName)
		if _, err := fmt.Sscanf(filepath.Base(file), "%x-%x.wal", &number, &index); err == nil && index <= after {
			first = i
		}
	}
	if err := l.read(files[first:]); err != nil && !errors.Is(err, errUnfinished) {
		return l, err
	}
	return l, l.checkApplied()
}

// logEnd reads the last file of the log, and those before it only while they have no entry.
func logEnd(etcd string) states.LogEnd {
	files, _ := logFiles(etcd) // none after an error
	for first := range slices.Backward(files) {
		l := &Log{after: math.MaxUint64}
		if err := l.read(files[first:]); err != nil && !errors.Is(err, errUnfinished) {
			break
		}
		if l.last > 0 || first == 0 {
			return l.end
		}
	}
	return states.LogEnd{}
}

// AppendCommitted adds requests to the log that etcdutl has just written, as committed entries of its
// term, and returns the index of the last one.
func AppendCommitted(etcd string, requests [][]byte) (last uint64, err error) {
	err = appendRecords(etcd, func(l *Log, write func(kind uint64, data []byte)) {
		last = l.end.Index
		for _, request := range requests {
			last++
			entry := numbers(0, l.end.Term, last) // see [Log.addEntry]
			if len(request) > 0 {
				entry = withBytes(entry, 4, request)
			}
			write(entryRecord, entry)
		}
		write(stateRecord, numbers(l.end.Term, 0, last)) // raftpb.HardState{term = 1, vote = 2, commit = 3}
	})
	return last, err
}

// appendRecords adds records to a log that no server has open.
func appendRecords(etcd string, add func(l *Log, write func(kind uint64, data []byte))) error {
	l := &Log{after: math.MaxUint64}
	files, err := logFiles(etcd)
	if err != nil || len(files) == 0 {
		return errNoLog
	}
	if err := l.read(files); err != nil {
		return err
	}
	file, err := os.OpenFile(files[len(files)-1], os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	add(l, func(kind uint64, data []byte) {
		if err == nil {
			_, err = file.WriteAt(l.frame(kind, data))
		}
	})
	return errors.Join(err, file.Sync(), file.Close())
}

// frame encodes the next record of the log, and returns its offset. See [readRecordOfLog] and [Log.add].
func (l *Log) frame(kind uint64, data []byte) (frame []byte, offset int64) {
	l.checksum = crc32.Update(l.checksum, crc32.MakeTable(crc32.Castagnoli), data)
	record := withBytes(numbers(kind, uint64(l.checksum)), 3, data)
	length := uint64(len(record))
	padding := -length % frameSize
	if padding > 0 {
		length |= 1<<63 | padding<<56
	}
	frame = slices.Concat(binary.LittleEndian.AppendUint64(nil, length), record, make([]byte, padding))
	offset = l.size
	l.size += int64(len(frame))
	return frame, offset
}

// numbers returns a protobuf message with these values in its first fields.
func numbers(values ...uint64) (message []byte) {
	n := protowire.Number(0)
	for _, value := range values {
		n++
		message = withNumber(message, n, value)
	}
	return message
}
