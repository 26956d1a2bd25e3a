package etcdutl

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
)

// writeStaged writes a manifest, and a database with a record for each revision.
func writeStaged(t *testing.T, dir, manifest string, revisions ...uint64) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(databaseIn(dir)), 0o700); err != nil {
		t.Fatal(err)
	}
	db, err := bolt.Open(databaseIn(dir), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		records, err := tx.CreateBucket([]byte("key"))
		for _, revision := range revisions {
			key := append(binary.BigEndian.AppendUint64(nil, revision), "_\x00\x00\x00\x00\x00\x00\x00\x00"...)
			err = errors.Join(err, records.Put(key, nil))
		}
		return err
	})
	err = errors.Join(err, db.Close(), os.WriteFile(filepath.Join(dir, manifestName), []byte(manifest), 0o600))
	if err != nil {
		t.Fatal(err)
	}
}

func TestStaged_HasRevisionOfItsDatabase(t *testing.T) {
	const current = `{"revision":10,"folder":"f","first":1000}`
	for name, test := range map[string]struct {
		manifest  string
		revisions []uint64
		want      int64
	}{
		"as staged":                    {current, []uint64{10, 1000}, 10},
		"its last record is compacted": {current, []uint64{7, 1000}, 10},
		"no key":                       {current, []uint64{1000}, 10},
		"continued before a crash":     {current, []uint64{10, 11, 12, 1000}, 12},
		"of an earlier release":        {`{"revision":10}`, []uint64{10, 1000}, 10},
	} {
		t.Run(name, func(t *testing.T) {
			d := Databases{Dir: datadir.Peek(t.TempDir())}
			writeStaged(t, d.Dir.StagedDir("token"), test.manifest, test.revisions...)
			if got := d.Staged("token").Revision(); got != test.want {
				t.Errorf("Revision() = %d, want %d", got, test.want)
			}
		})
	}
}
