package archive

import (
	"bufio"
	"cmp"
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// SpooledKeys implements [SortedKeys] in a temporary file. Each key takes 8 bytes of memory.
type SpooledKeys struct {
	file    File
	offsets []int64 // the offset of each key in the file, followed by the file's size
}

// SpoolKeys writes the keys that read delivers in order. They are valid until the file is closed.
func SpoolKeys(file File, read func(each func(*mvccpb.KeyValue) bool) error) (*SpooledKeys, error) {
	s := &SpooledKeys{file: file, offsets: []int64{0}}
	out := bufio.NewWriterSize(file, 64<<10)
	var record []byte
	var failed error
	err := read(func(kv *mvccpb.KeyValue) bool {
		record, failed = proto.MarshalOptions{}.MarshalAppend(record[:0], kv)
		if failed == nil {
			_, failed = out.Write(record)
		}
		s.offsets = append(s.offsets, s.offsets[s.Len()]+int64(len(record)))
		return failed == nil
	})
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(failed, out.Flush()); err != nil {
		return nil, fmt.Errorf("buffer them on disk: %w", err)
	}
	return s, nil
}

// Len implements [SortedKeys].
func (s *SpooledKeys) Len() int { return len(s.offsets) - 1 }

// At implements [SortedKeys].
func (s *SpooledKeys) At(i int) (*mvccpb.KeyValue, error) {
	record := make([]byte, s.offsets[i+1]-s.offsets[i])
	if n, err := s.file.ReadAt(record, s.offsets[i]); n < len(record) {
		return nil, err
	}
	kv := &mvccpb.KeyValue{}
	return kv, proto.Unmarshal(record, kv)
}
