package restore

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"testing"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
)

// databaseWith returns a database of etcd in which revision 2 has written a value.
func databaseWith(t *testing.T, value string) []byte {
	path := filepath.Join(t.TempDir(), "db")
	db, err := bolt.Open(path, 0o600, &bolt.Options{NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		_, noMeta := tx.CreateBucket([]byte("meta"))
		records, noKeys := tx.CreateBucket([]byte("key"))
		kv := &mvccpb.KeyValue{Key: []byte("k"), Value: []byte(value), CreateRevision: 2, ModRevision: 2, Version: 1}
		record, err := proto.Marshal(kv)
		key := append(binary.BigEndian.AppendUint64(nil, 2), "_\x00\x00\x00\x00\x00\x00\x00\x00"...)
		return errors.Join(noMeta, noKeys, err, records.Put(key, record))
	})
	err = errors.Join(err, db.Close())
	data, unread := os.ReadFile(path)
	if err != nil || unread != nil {
		t.Fatal(err, unread)
	}
	return data
}

// No later step sees the file's checksum, because etcdutl gets a database without the keys.
func TestBackup_RefusesChangedValueAndWarnsWithoutChecksum(t *testing.T) {
	database := databaseWith(t, "one hundred")
	sum := sha256.Sum256(database)
	intact := append(bytes.Clone(database), sum[:]...)
	for want, content := range map[string][]byte{
		"accepted": intact,
		"warning":  database,
		"refused":  bytes.ReplaceAll(intact, []byte("one hundred"), []byte("two hundred")),
	} {
		file := filepath.Join(t.TempDir(), "snapshot.db")
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		here := &host{config: &config.Config{}, dir: datadir.Peek(t.TempDir())}
		b := &backup{host: here, location: file, progress: func(string, int64, int64) {}}
		found, err := b.open(t.Context(), "token")
		got := "accepted"
		if err != nil {
			got = "refused"
		} else if len(found.Missing) > 0 {
			got = "warning"
		}
		if got != want {
			t.Errorf("got %s, want %s: %v", got, want, err)
		}
	}
}
