package e2e

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// Volume and quota are a tenth of the stack's. The database has 79 % of the quota, and cannot be compressed.
// It runs alone: the daemon verifies at the lowest priority, and other clusters would leave it no processor time.
func TestRestore_FitsBesideKeptCopy(t *testing.T) {
	const volume, quota = 20 << 30 / 10, 6 << 30 / 10
	servers, dir := rigtest.Etcd(t), t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", volume)); err != nil {
		t.Skipf("SKIPPED: only root may mount a disk: %v", err)
	}
	t.Cleanup(func() { unix.Unmount(dir, unix.MNT_DETACH) })
	o := rig.Options{EtcdDir: servers, Dir: dir, EtcdArgs: []string{fmt.Sprint("--quota-backend-bytes=", quota)}}
	c, view := startArchivedWith(ctx, t, o, 1)
	here := &view.InService()[0]
	use := func(f func(context.Context, *clientv3.Client) error) {
		t.Helper()
		if err := withClient(ctx, here.Etcd.URL, c.Options().TLS, f); err != nil {
			t.Fatal(err)
		}
	}
	keys, value := 0, make([]byte, 100_000)
	for keys*len(value) < quota*79/100 {
		use(func(ctx context.Context, client *clientv3.Client) error {
			for range 20 {
				rand.Read(value)
				if _, err := client.Put(ctx, fmt.Sprintf("key/%04d", keys), string(value)); err != nil {
					return err
				}
				keys++
			}
			return nil
		})
	}
	if err := c.Archived(ctx); err != nil {
		t.Fatal(err)
	}
	// On a busy machine etcd commits few puts at a time, which adds up to 12 % of free pages to the file.
	use(func(ctx context.Context, client *clientv3.Client) error {
		if _, err := client.Defragment(ctx, here.Etcd.URL); err != nil {
			return err
		}
		status, err := client.Status(ctx, here.Etcd.URL)
		if err == nil && status.DbSize*100/quota != 79 {
			err = fmt.Errorf("the database has %d bytes, want 79 %% of %d", status.DbSize, quota)
		}
		return err
	})
	// The first restore leaves the kept copy. etcd's log does not shrink with the volume, so only its newest file stays.
	awaitNoTemporaryFiles(ctx, t, dir)
	c.says(here, "restore --cluster --yes", "The cluster is restored")
	logs, _ := filepath.Glob(filepath.Join(dir, here.ID, "data", "kept", "*", "etcd", "member", "wal", "*.wal"))
	for _, name := range logs[:len(logs)-1] {
		os.Remove(name)
	}
	view, err := c.WaitDNS(ctx, 1)
	if err != nil {
		t.Fatal(err)
	}
	for target := (archive.Target{Cluster: archive.ClusterID(view.ClusterIDs()[0])}); ; time.Sleep(time.Second) {
		if _, err := archive.NewPlan(ctx, c.bucket("releaseetcd/"), target); err == nil {
			break
		} else if ctx.Err() != nil {
			t.Fatal("no snapshot: ", err)
		}
	}
	eventually(ctx, t, func() error { // there is space for one verification at a time
		last, err := archive.LastVerification(ctx, c.bucket("releaseetcd/"), archive.ClusterID(view.ClusterIDs()[0]), time.Now())
		if err == nil && (last.Time.IsZero() || last.Damage != "") {
			err = fmt.Errorf("the daemon's verification: %+v", last)
		}
		return err
	})
	c.says(here, "archive verify", "the running cluster has the same data")
	c.says(here, "restore --cluster --yes --again", "The cluster is restored")
	if got := len(c.keys(here)); got != keys {
		t.Errorf("%d of %d keys", got, keys)
	}
}

// awaitNoTemporaryFiles waits for the end of the daemon's snapshots and verifications, which a burst
// of writes causes. Their files have no name, and one can follow another.
func awaitNoTemporaryFiles(ctx context.Context, t *testing.T, dir string) {
	t.Helper()
	lastSeen := time.Now()
	eventually(ctx, t, func() error {
		descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*") // the pattern is valid
		for _, fd := range descriptors {
			if file, _ := os.Readlink(fd); strings.HasPrefix(file, dir) && strings.HasSuffix(file, " (deleted)") {
				lastSeen = time.Now()
				return fmt.Errorf("%s is open", file)
			}
		}
		if time.Since(lastSeen) < 3*time.Second {
			return errors.New("a temporary file was open a moment ago")
		}
		return nil
	})
}
