package archive_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archiver"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdutl"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func databaseOf(etcd string) string { return filepath.Join(etcd, "member", "snap", "db") }

// databaseAt returns a copy of a running server's database, once that has a revision.
func databaseAt(t *testing.T, etcd string, revision int64) []byte {
	var file bytes.Buffer
	path := filepath.Join(t.TempDir(), "db")
	until(t, "the database is committed", func() error {
		file.Reset()
		if err := errors.Join(archive.CopyDatabase(databaseOf(etcd), &file), os.WriteFile(path, file.Bytes(), 0o600)); err != nil {
			return err
		}
		found, err := archive.Inspect(path, 1)
		if err == nil && found.Revision != revision {
			err = fmt.Errorf("it has revision %d", found.Revision)
		}
		return err
	})
	return file.Bytes()
}

func checksums(t *testing.T, dir string) map[string]uint32 {
	sums := map[string]uint32{}
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		file, err := os.Open(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		defer file.Close()
		sum := crc32.NewIEEE()
		_, err = io.Copy(sum, file)
		sums[name] = sum.Sum32()
		return err
	}))
	return sums
}

// countConnections listens at an address, and counts those who connect.
func countConnections(t *testing.T, address string) *atomic.Int32 {
	l, err := net.Listen("tcp", address)
	check(t, err)
	t.Cleanup(func() { l.Close() })
	var count atomic.Int32
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			count.Add(1)
			c.Close()
		}
	}()
	return &count
}

// startMember starts a server on the disk of an instance, with its record.
func startMember(t *testing.T, d etcdutl.Databases, start states.StartEtcd, flags ...string) (*program, string) {
	start.State = states.ClusterNew
	check(t, d.Dir.RecordStart(start))
	return startEtcd(t, start.Minor.String(), d.Dir.EtcdDir(), flags...)
}

func TestMember_IsUsedWithItsLog(t *testing.T) {
	t.Parallel()
	for _, version := range versions[1:] {
		t.Run(version, func(t *testing.T) {
			if testing.Short() && version != "3.7" {
				t.Skip("SKIPPED with -short: older servers")
			}
			t.Parallel()
			testMemberWithLog(t, version)
		})
	}
}

func testMemberWithLog(t *testing.T, version string) {
	ctx := t.Context()
	ok := func(_ any, err error) { t.Helper(); check(t, err) }
	d, start := instanceFor(t, version)
	server, endpoint := startMember(t, d, start, "--election-timeout=4000") // for that long it leads without a quorum
	open := connect(t, endpoint, "")
	ok(open.UserAdd(ctx, "root", "secret"))
	ok(open.UserAdd(ctx, "guest", "secret"))
	ok(open.RoleAdd(ctx, "root"))
	ok(open.RoleAdd(ctx, "reader"))
	ok(open.RoleGrantPermission(ctx, "reader", "x", "", clientv3.PermissionType(clientv3.PermRead)))
	ok(open.UserGrantRole(ctx, "root", "root"))
	ok(open.UserGrantRole(ctx, "guest", "reader"))
	ok(open.AuthEnable(ctx))
	root, guest := connect(t, endpoint, "root:secret"), connect(t, endpoint, "guest:secret")
	ok(root.Put(ctx, "applied", ""))
	const applied, whole = 2, 4
	old := databaseAt(t, d.Dir.EtcdDir(), applied)

	ok(root.AlarmList(ctx))
	ok(root.UserList(ctx))
	broken := d
	broken.Program += "-that-is-missing"
	var data archiver.Database
	until(t, "the server is at rest", func() (err error) { data, err = broken.Staging("usual").Kept(0); return err })
	if missing := data.Missing(); data.Revision() != applied || missing != nil {
		t.Fatalf("reads in the log are no reason to start a server: revision %d, missing: %q", data.Revision(), missing)
	}
	needs := data.Needs()

	ok(root.UserAdd(ctx, "late", "secret"))
	if _, err := guest.Put(ctx, "refused", ""); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		t.Fatal(err)
	}
	lease, err := root.Grant(ctx, 600)
	check(t, err)
	ok(root.Put(ctx, "leased", "", clientv3.WithLease(lease.ID)))
	peer := fmt.Sprint("127.0.0.1:", freePort(t))
	ok(root.MemberAdd(ctx, []string{"http://" + peer})) // it never starts, so nothing is committed from now on
	go root.Put(ctx, "uncommitted", "")
	until(t, "the write is in the log", func() error {
		log, err := datadir.ReadTail(d.Dir.EtcdDir(), 1)
		if !slices.ContainsFunc(log.Requests, func(r []byte) bool { return bytes.Contains(r, []byte("uncommitted")) }) {
			return fmt.Errorf("it is not: %w", err)
		}
		return nil
	})
	databaseAt(t, d.Dir.EtcdDir(), whole-1)
	isWhole := func(data archiver.Database, err error) archiver.Database {
		t.Helper()
		check(t, err)
		if missing := data.Missing(); data.Revision() != whole || missing != nil || data.Needs() != needs {
			t.Fatalf("revision %d for etcd %s, want %d for %s; missing: %q", data.Revision(), data.Needs(), whole, needs, missing)
		}
		return data
	}
	until(t, "the server is at rest", func() (err error) { data, err = d.Staging("running").Kept(0); return err })
	check(t, isWhole(data, nil).Place(ctx, 1000, states.StartEtcd{Minor: start.Minor, Name: "m", Address: start.Address, Token: "running"}))
	isWhole(d.Staged("running"), nil).Close()

	server.kill()
	connections, cluster := countConnections(t, peer), d.Dir.Inspect().Cluster
	check(t, os.WriteFile(databaseOf(d.Dir.EtcdDir()), old, 0o600)) // as if it had stalled
	check(t, d.Dir.SetAside(states.ClusterReplaced, true))
	kept := filepath.Join(filepath.Dir(d.Dir.EtcdDir()), "kept")
	before := checksums(t, kept)
	isWhole(d.StagingAside("aside", cluster)).Close()

	data, err = broken.StagingAside(start.Token, cluster)
	check(t, err)
	if missing := fmt.Sprint(data.Missing()); data.Revision() != applied || !strings.Contains(missing, "cannot be applied") {
		t.Errorf("if the log cannot be applied: revision %d, missing: %s", data.Revision(), missing)
	}
	data.Close()

	check(t, isWhole(d.Kept(cluster)).Place(ctx, 1000, start))
	if !maps.Equal(before, checksums(t, kept)) || connections.Load() > 0 {
		t.Errorf("the original has changed, or a peer got %d connections", connections.Load())
	}
	_, endpoint = startEtcd(t, version, d.Dir.EtcdDir())
	root = connect(t, endpoint, "root:secret")
	ok(root.UserGet(ctx, "late"))
	got, err := root.Get(ctx, "", clientv3.WithPrefix())
	check(t, err)
	var keys []string
	for _, kv := range got.Kvs {
		keys = append(keys, string(kv.GetKey()))
	}
	if !slices.Equal(keys, []string{"applied", "leased", "uncommitted"}) {
		t.Errorf("the restored server has %q", keys)
	}
	if left, err := root.TimeToLive(ctx, lease.ID); err != nil || left.GrantedTTL != 600 {
		t.Errorf("the lease: %v, %v", left, err)
	}
}

// Two servers continue the same data, like a deposed leader and its successor.
func TestMember_DivergesFromArchive(t *testing.T) {
	t.Parallel()
	ctx, store := t.Context(), archive.NewMemoryStore()
	ok := func(_ any, err error) { t.Helper(); check(t, err) }
	d, start := instanceFor(t, "3.7")
	fast := []string{"--heartbeat-interval=10", "--election-timeout=100"}
	server, endpoint := startMember(t, d, start, fast...)
	ok(connect(t, endpoint, "").Put(ctx, "common", ""))
	common := databaseAt(t, d.Dir.EtcdDir(), 2)
	server.kill()
	cluster := d.Dir.Inspect().Cluster
	deposed, _ := instanceFor(t, "3.7")
	check(t, os.CopyFS(deposed.Dir.EtcdDir(), os.DirFS(d.Dir.EtcdDir())))
	temp := func() (archive.File, error) { return archive.TempFile("") }
	archived := func(finish func(*archive.Writer, context.Context) error) *archive.Plan {
		stopped, err := archive.OpenStopped(d.Dir.EtcdDir(), cluster, temp)
		check(t, err)
		defer stopped.Close()
		check(t, finish(archive.NewWriter(archive.Config{Etcd: stopped, Store: store, Temp: temp}), ctx))
		plan, err := archive.NewPlan(ctx, store, archive.Target{})
		check(t, err)
		return plan
	}
	before := archived((*archive.Writer).Finish)
	for value, d := range map[string]etcdutl.Databases{"acknowledged": d, "never committed": deposed} {
		server, endpoint := startEtcd(t, "3.7", d.Dir.EtcdDir(), fast...)
		client := connect(t, endpoint, "")
		ok(client.Delete(ctx, "common"))
		ok(client.Put(ctx, "key", value))
		databaseAt(t, d.Dir.EtcdDir(), 4)
		server.kill()
	}
	events, snapshot := archived((*archive.Writer).FinishEvents), archived((*archive.Writer).Finish)
	if events.Base.Revision != 2 || events.Revision != 4 || snapshot.Base.Revision != 4 {
		t.Fatalf("the plans: %+v, %+v", events, snapshot)
	}
	for differs, d := range map[bool]etcdutl.Databases{false: d, true: deposed} {
		check(t, os.WriteFile(databaseOf(d.Dir.EtcdDir()), common, 0o600))
		data, err := d.Staging(start.Token).Kept(cluster)
		check(t, err)
		for plan, want := range map[*archive.Plan]bool{before: false, events: differs, snapshot: differs} {
			if got, err := data.Diverges(ctx, plan); err != nil || got != want {
				t.Errorf("revisions %d to %d: %t, want %t: %v", plan.Base.Revision, plan.Revision, got, want, err)
			}
			if got, err := data.IsForked(ctx, plan); err != nil || got != want {
				t.Errorf("the end of revisions %d to %d: %t, want %t: %v", plan.Base.Revision, plan.Revision, got, want, err)
			}
			if got := archiver.DropWarning(ctx, plan, "i-1", data); (got != "") != want || strings.Contains(got, "cannot be compared") {
				t.Errorf("if revisions %d to %d replace it: %q", plan.Base.Revision, plan.Revision, got)
			}
		}
	}

	// The entries before damage are used, and the staged data still says what it may lack.
	logs, _ := filepath.Glob(filepath.Join(d.Dir.EtcdDir(), "member", "wal", "*.wal"))
	log, err := os.ReadFile(logs[0])
	check(t, err)
	check(t, os.WriteFile(logs[0], bytes.Replace(log, []byte("acknowledged"), []byte("Acknowledged"), 1), 0o600))
	data, err := d.Staging(start.Token).Kept(cluster)
	check(t, err)
	check(t, data.Place(ctx, 1000, start))
	staged := d.Staged(start.Token)
	if missing := fmt.Sprint(staged.Missing()); staged.Revision() != 3 || !strings.Contains(missing, "wrong checksum") {
		t.Errorf("with a damaged log: revision %d, missing: %s", staged.Revision(), missing)
	}
}
