package archive

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// FileKeys implements [SortedKeys] for a snapshot file.
type FileKeys struct {
	tx      *bolt.Tx
	records []selectedRecord
}

// selectedRecord refers to a record of a snapshot file. The struct takes only 32 bytes of memory,
// because the content stays in the mapped file.
type selectedRecord struct {
	content    []byte
	position   uint32
	isDeletion bool
}

// ViewKeys calls view with the selected keys of a snapshot file. They are valid until it returns.
func ViewKeys(path string, selected func(key string) bool, view func(*FileKeys) error) error {
	return viewFile(path, func(tx *bolt.Tx) error {
		return view(&FileKeys{tx, selectRecords(tx, selected)})
	})
}

// selectRecords returns the live records of some keys, sorted by key. The sorting also shows which
// are old, so the keys that are not selected cost only their reading.
func selectRecords(tx *bolt.Tx, selected func(key string) bool) (records []selectedRecord) {
	eachRecord(tx, 0, latest(tx), func(i int, k, v []byte) {
		if key := keyOf(v); len(key) > 0 && selected(string(key)) { // a restore adds a record without a key
			records = append(records, selectedRecord{v, uint32(i), isDeletion(k)}) //nolint:gosec // no database has that many
		}
	})
	byKey := func(a, b selectedRecord) int { return bytes.Compare(keyOf(a.content), keyOf(b.content)) }
	slices.SortFunc(records, func(a, b selectedRecord) int { return cmp.Or(byKey(a, b), cmp.Compare(b.position, a.position)) })
	newest := slices.CompactFunc(records, func(a, b selectedRecord) bool { return byKey(a, b) == 0 })
	return slices.DeleteFunc(newest, func(r selectedRecord) bool { return r.isDeletion })
}

// Len implements [SortedKeys].
func (f *FileKeys) Len() int { return len(f.records) }

// At implements [SortedKeys].
func (f *FileKeys) At(i int) (*mvccpb.KeyValue, error) {
	kv := &mvccpb.KeyValue{}
	return kv, proto.Unmarshal(f.records[i].content, kv)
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
