package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// dataVersion returns the oldest minor that can read the data, according to etcd's database: the storage version from 3.6 on, else the cluster
// version (storage/schema/bucket.go). It is unknown if there is no database (2.3), or if it cannot be opened at once.
func dataVersion(dir string) states.MinorVersion {
	return DatabaseVersion(filepath.Join(dir, "member", "snap", "db"))
}

// DatabaseVersion is like dataVersion for a single database.
func DatabaseVersion(path string) (minor states.MinorVersion) {
	db, err := bbolt.Open(path, 0o400, &bbolt.Options{ReadOnly: true, Timeout: 50 * time.Millisecond})
	if err != nil {
		return minor
	}
	defer db.Close()
	_ = db.View(func(tx *bbolt.Tx) error { // fails only if the database is closed
		for _, field := range [][2]string{{"meta", "storageVersion"}, {"cluster", "clusterVersion"}} {
			if bucket := tx.Bucket([]byte(field[0])); bucket != nil && !minor.Known() {
				version, _ := states.ParseVersion(string(bucket.Get([]byte(field[1])))) // unknown if there is an error
				minor = version.MinorOf()
			}
		}
		return nil
	})
	return minor
}

// hasKeys reports whether a database has a key. One that cannot be opened may have.
func hasKeys(path string) (has bool) {
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return false
	}
	db, err := bbolt.Open(path, 0o400, &bbolt.Options{ReadOnly: true, Timeout: 50 * time.Millisecond})
	if err != nil {
		return true
	}
	defer db.Close()
	_ = db.View(func(tx *bbolt.Tx) error { // fails only if the database is closed
		if keys := tx.Bucket([]byte("key")); keys != nil {
			first, _ := keys.Cursor().First()
			has = first != nil
		}
		return nil
	})
	return has
}
