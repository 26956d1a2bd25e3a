package archive

import (
	"bytes"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// keyVersion identifies a change of a key.
type keyVersion struct {
	key      string
	revision int64
}

// Put adds a write that follows the database.
func (c *Contents) Put(kv *mvccpb.KeyValue) {
	record, _ := proto.Marshal(kv) // no field of a KeyValue can fail
	key := string(kv.GetKey())
	c.Records[key] = record
	c.add(key, kv.GetModRevision(), record)
}

// Delete adds a deletion that follows the database.
func (c *Contents) Delete(key string, revision int64) {
	delete(c.Records, key)
	c.Deleted[key] = revision
	c.add(key, revision, nil)
}

func (c *Contents) add(key string, revision int64, record []byte) {
	if c.added == nil {
		c.added = map[keyVersion][]byte{}
	}
	c.added[keyVersion{key: key, revision: revision}] = record
}

// IsOfOther reports whether the contents are known to be from another cluster.
func (c *Contents) IsOfOther(cluster uint64) bool { return c.Cluster != 0 && c.Cluster != cluster }

// forgotten returns the revision up to which the contents may lack overwritten records.
func (c *Contents) forgotten() int64 { return max(c.Compacted, c.After) }

// recordAt returns what a revision has written to a key. The record of a deletion is nil.
func (c *Contents) recordAt(key string, revision int64) (record []byte, found bool) {
	if c.Deleted[key] == revision {
		return nil, true
	}
	if record := c.Records[key]; record != nil && c.Get(key).GetModRevision() == revision {
		return record, true
	}
	record, found = c.added[keyVersion{key: key, revision: revision}]
	if !found && c.stored != nil {
		return c.stored(key, revision)
	}
	return record, found
}

// hasPut reports whether the history of the contents has a record of the cluster.
func (c *Contents) hasPut(now *mvccpb.KeyValue) bool {
	record, _ := c.recordAt(string(now.GetKey()), now.GetModRevision())
	then := &mvccpb.KeyValue{}
	return record != nil && proto.Unmarshal(record, then) == nil && bytes.Equal(then.GetValue(), now.GetValue())
}

// hasDeletion reports whether the history of the contents has a deletion of the cluster.
func (c *Contents) hasDeletion(key string, revision int64) bool {
	record, found := c.recordAt(key, revision)
	return found && record == nil
}

// storedAt is [Contents.recordAt] for a database.
func storedAt(tx *bolt.Tx, key string, revision int64) (record []byte, found bool) {
	eachRecord(tx, revision, revision, func(_ int, k, v []byte) {
		if string(keyOf(v)) != key {
			return
		}
		record, found = v, true
		if isDeletion(k) {
			record = nil
		}
	})
	return record, found
}

// recordsOf returns the records of a bucket, by key.
func recordsOf(tx *bolt.Tx, name string) map[string][]byte {
	records := map[string][]byte{}
	if bucket := tx.Bucket([]byte(name)); bucket != nil {
		for k, v := range recordsFrom(bucket, nil) {
			records[string(k)] = v
		}
	}
	return records
}
