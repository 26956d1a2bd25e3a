package archive

import (
	"bytes"
	"context"
	"slices"
	"strings"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// FileKeys are the [SortedKeys] of a snapshot file.
type FileKeys struct {
	tx      *bolt.Tx
	records [][]byte // parts of the mapped file, which take no memory
}

// ViewKeys calls view with the selected keys of a snapshot file. They are valid until it returns.
func ViewKeys(path string, selected func(key string) bool, view func(*FileKeys) error) error {
	return viewFile(path, func(tx *bolt.Tx) error {
		return view(&FileKeys{tx, selectRecords(tx, selected)})
	})
}

// selectRecords returns the live records of some keys, sorted by key.
func selectRecords(tx *bolt.Tx, selected func(key string) bool) (records [][]byte) {
	for _, v := range liveRecords(tx, 0) {
		if key := keyOf(v); len(key) > 0 && selected(string(key)) { // a restore adds a record without a key
			records = append(records, v)
		}
	}
	slices.SortFunc(records, func(a, b []byte) int { return bytes.Compare(keyOf(a), keyOf(b)) })
	return records
}

// Len implements [SortedKeys].
func (f *FileKeys) Len() int { return len(f.records) }

// At implements [SortedKeys].
func (f *FileKeys) At(i int) (*mvccpb.KeyValue, error) {
	kv := &mvccpb.KeyValue{}
	return kv, proto.Unmarshal(f.records[i], kv)
}

// Inherited returns nil if a cluster shares history with the whole file: it is the same cluster, or
// was restored from it. A restored cluster has another ID, but keeps the revisions of its old keys.
// So it compares keys that the cluster has not changed since.
func (f *FileKeys) Inherited(ctx context.Context, etcd Etcd) error { return inherited(ctx, etcd, f.tx) }

// ReadKeys returns the keys with a prefix that a snapshot file has, in order.
func ReadKeys(path, prefix string) (list []*mvccpb.KeyValue, err error) {
	err = ViewKeys(path, func(key string) bool { return strings.HasPrefix(key, prefix) }, func(keys *FileKeys) error {
		for i := range keys.Len() {
			kv, err := keys.At(i)
			if err != nil {
				return err
			}
			list = append(list, kv)
		}
		return nil
	})
	return list, err
}
