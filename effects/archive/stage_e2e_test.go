package archive_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archiver"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdutl"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// instanceFor returns the disk of an instance, and how a restored member starts on it.
func instanceFor(t testing.TB, version string) (etcdutl.Databases, states.StartEtcd) {
	v, err := states.ParseVersion(version)
	check(t, err)
	d := etcdutl.Databases{Dir: datadir.Peek(t.TempDir()), Program: etcdBinary(t, "bin/etcdutl"), Servers: etcdBinary(t, ""), PeerPort: 2380, Quota: 8 << 30}
	return d, states.StartEtcd{Minor: v.MinorOf(), Name: "m", Address: "127.0.0.1", Token: "new"}
}

func TestStage_CopiesRunningServer(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: real servers")
	}
	for _, version := range append([]string{"3.1", "3.3"}, versions[1:]...) {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			d, start := instanceFor(t, version)
			old, endpoint := startEtcd(t, version, d.Dir.EtcdDir())
			client := connect(t, endpoint, "")
			lease, err := client.Grant(ctx, 600)
			check(t, err)
			put, err := client.Put(ctx, "leased", "value", clientv3.WithLease(lease.ID))
			check(t, err)
			var data archiver.Database
			copyData := func() (err error) {
				if data, err = d.Staging(start.Token).Kept(0); err == nil && data.Revision() != put.Header.GetRevision() {
					err = errors.New("the last batch is not committed")
				}
				return err
			}
			stage := func() error {
				until(t, "the server is at rest", copyData)
				defer data.Close()
				return data.Place(ctx, 1000, start)
			}
			check(t, stage())

			staged := filepath.Join(d.Dir.StagedDir(start.Token), "etcd")
			if log, err := datadir.ReadLog(staged, 1); err != nil || len(log.Requests) > 0 {
				t.Errorf("the check has changed the log: %+v, %v", log, err)
			}
			other := d
			if other.PeerTLS = true; d.Staged(start.Token) == nil || other.Staged(start.Token) != nil {
				t.Error("staged data must be found, and only for its peer URL")
			}
			restored, endpoint := startEtcd(t, version, staged)
			got, err := connect(t, endpoint, "").Get(ctx, "leased")
			check(t, err)
			if len(got.Kvs) != 1 || got.Kvs[0].GetLease() != int64(lease.ID) || got.Header.GetRevision() != put.Header.GetRevision()+1000 {
				t.Errorf("the restored server has %v", got)
			}
			restored.kill()

			// Only etcd notices this damage.
			old.kill()
			db, err := bolt.Open(filepath.Join(d.Dir.EtcdDir(), "member", "snap", "db"), 0o600, nil)
			check(t, err)
			check(t, db.Update(func(tx *bolt.Tx) error { return tx.Bucket([]byte("lease")).Put([]byte("12345678"), []byte{0xff}) }))
			check(t, db.Close())
			text := fmt.Sprint(stage())
			if t.Log(text); !strings.Contains(text, "does not open the data") || strings.Contains(text, "goroutine") {
				t.Error("a damaged lease must be refused, without a stack trace")
			}
			if _, err := os.Stat(filepath.Dir(staged)); err == nil {
				t.Error("the staged data is left")
			}
		})
	}
}

// changer commits to a database while it is copied.
type changer struct{ *bolt.DB }

func (c changer) Write(p []byte) (int, error) {
	return len(p), c.Update(func(*bolt.Tx) error { return nil })
}

func TestCopyDatabase_NoticesCommit(t *testing.T) {
	db, err := bolt.Open(filepath.Join(t.TempDir(), "db"), 0o600, nil)
	check(t, err)
	defer db.Close()
	if err := archive.CopyDatabase(db.Path(), changer{db}); !strings.Contains(fmt.Sprint(err), "has changed") {
		t.Error(err)
	}
}
