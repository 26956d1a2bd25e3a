package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// plainEtcd is a cluster of one server, which no daemon runs.
type plainEtcd struct {
	*clientv3.Client
	t    *testing.T
	port int // of clients; the next one is for peers
	url  string
	cmd  *exec.Cmd
}

const onLoopback = "127.0.0.1"

// startPlain starts a server. Two with the same port and token have the same cluster ID.
func startPlain(t *testing.T, version string, port int, data string, args ...string) *plainEtcd {
	t.Helper()
	return startServer(t, filepath.Join(rigtest.Etcd(t), version, "etcd"), port, data, args...)
}

func startServer(t *testing.T, program string, port int, data string, args ...string) *plainEtcd {
	t.Helper()
	at := func(port int) string { return "http://" + net.JoinHostPort(onLoopback, strconv.Itoa(port)) }
	e := &plainEtcd{t: t, port: port, url: at(port)}
	peer := at(port + 1)
	args = append([]string{
		"--data-dir", data, "--name", "m", "--listen-client-urls", e.url, "--advertise-client-urls", e.url,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "m=" + peer,
	}, args...)
	e.cmd = exec.Command(program, args...)
	var log bytes.Buffer
	e.cmd.Stdout, e.cmd.Stderr = &log, &log
	e.cmd.Dir = filepath.Dir(data) // for sockets with relative names
	e.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := e.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var err error
	if e.Client, err = clientv3.New(clientv3.Config{Endpoints: []string{e.url}, Logger: zap.NewNop()}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.stop)
	eventually(t.Context(), t, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := e.Get(ctx, "any")
		if errors.Is(err, rpctypes.ErrUserEmpty) { // it serves, with authentication
			return nil
		}
		return err
	})
	return e
}

func (e *plainEtcd) stop() {
	_ = e.Close()
	_ = e.cmd.Process.Kill()
	_ = e.cmd.Wait()
}

func (e *plainEtcd) put(key, value string) {
	e.t.Helper()
	if _, err := e.Put(e.t.Context(), key, value); err != nil {
		e.t.Fatal(err)
	}
}

// values returns all keys with their values.
func (e *plainEtcd) values() string {
	e.t.Helper()
	r, err := e.Get(e.t.Context(), "", clientv3.WithPrefix())
	if err != nil {
		e.t.Fatal(err)
	}
	var list []string
	for _, kv := range r.Kvs {
		if string(kv.Key) != "_etcd-appliance/reverted" { // no client has written it
			list = append(list, fmt.Sprintf("%s=%s", kv.Key, kv.Value))
		}
	}
	return strings.Join(list, " ")
}

// The ID of a cluster is a hash of its token and its first peer URLs, so servers that are made from one template share it.
func TestRevert_WritesNoDataOfAnotherCluster(t *testing.T) {
	t.Parallel()
	d := atDeskWithS3(t)
	port, data := twoPorts(t), t.TempDir()
	a := startPlain(t, "3.7", port, data+"/a")
	for range 2 {
		a.put("k", "a")
	}
	d.archive(a, "s3://bucket/x")
	a.stop()
	b := startPlain(t, "3.7", port, data+"/b")
	b.put("k", "b")
	for _, args := range [][]string{
		{"--at=0s"}, {"--at=0s", fmt.Sprintf("--cluster-id=%016x", clusterOf(b))}, {"--at=0s", fmt.Sprintf("--cluster-id=%016x-001", clusterOf(b))},
	} {
		args = append([]string{
			"revert", "--prefix=k", "--until=now", "--yes", "--spool-dir", t.TempDir(), "--endpoints", b.url,
		}, append(args, "s3://bucket/x")...)
		code, out := d.execute(args...)
		if code != cli.ExitFailure || b.values() != "k=b" {
			t.Errorf("%s: code %d, now %s\n%s", args, code, b.values(), out)
		}
		t.Log(out)
	}
}

func clusterOf(e *plainEtcd) uint64 {
	r, err := e.Get(e.t.Context(), "any")
	if err != nil {
		e.t.Fatal(err)
	}
	return r.Header.ClusterId
}

// A restored cluster has another ID, and its operator may want keys from before the restore, or from what it has replaced.
func TestRevert_UsesTheArchiveFromBeforeARestore(t *testing.T) {
	t.Parallel()
	d := atDeskWithS3(t)
	old := startPlain(t, "3.7", twoPorts(t), t.TempDir()+"/old")
	old.put("other", "x") // which nobody changes
	for n := range 60 {
		old.put(fmt.Sprintf("k/%02d", n), "good")
	}
	d.archive(old, "s3://bucket/x")
	dir, port := t.TempDir(), twoPorts(t)
	if code, out := d.execute("restore", "s3://bucket/x", "--out", dir+"/snapshot.db"); code != cli.ExitOK || !strings.HasPrefix(out, fmt.Sprintf("cluster %016x in s3://bucket/x\n", clusterOf(old))) {
		t.Fatalf("code %d: %s", code, out)
	}
	old.put("k/00", "later")
	d.archive(old, "s3://bucket/x")
	peer := fmt.Sprintf("http://%s:%d", onLoopback, port+1)
	if out, err := exec.Command(filepath.Join(rigtest.Etcd(t), "bin", "etcdutl"), "snapshot", "restore", dir+"/snapshot.db", "--data-dir", dir+"/new", "--name", "m",
		"--initial-cluster", "m="+peer, "--initial-advertise-peer-urls", peer, "--initial-cluster-token", "new", "--bump-revision", "1000000", "--mark-compacted").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	restored := startPlain(t, "3.7", port, dir+"/new", "--max-txn-ops=50", "--initial-cluster-token=new")
	for n := range 60 {
		restored.put(fmt.Sprintf("k/%02d", n), "bad")
	}
	revert := []string{
		"revert", "--prefix=k/", "--at=0s", "--until=now", "--yes", "--spool-dir", t.TempDir(),
		fmt.Sprintf("--cluster-id=%016x", clusterOf(old)), "s3://bucket/x",
	}
	if code, out := d.execute(revert...); code == cli.ExitOK || !strings.Contains(out, "--endpoints") {
		t.Errorf("without endpoints: code %d: %s", code, out)
	}
	d.set("ETCDCTL_ENDPOINTS", strings.TrimPrefix(restored.url, "http://"))
	revert[2] = d.lastMoment(revert)
	code, out := d.execute(revert...)
	if want := "k/00=later k/01=good"; code != cli.ExitOK || !strings.HasPrefix(restored.values(), want) || strings.Contains(restored.values(), "bad") ||
		!strings.HasPrefix(out, fmt.Sprintf("cluster %016x at %s, ", clusterOf(restored), restored.url)) {
		t.Errorf("code %d, now %s\n%s", code, restored.values(), out)
	}
	revertsBesideClients(d, old, "s3://bucket/x")
}

// On an instance, the default is the member whose data is there, and never another server.
func TestRevert_UsesTheMemberOfThisInstance(t *testing.T) {
	t.Parallel()
	d := atDeskWithS3(t)
	port, data := twoPorts(t), d.data
	d.set("ETCD_APPLIANCE_CLIENT_PORT", strconv.Itoa(port))
	d.set("ETCD_APPLIANCE_ARCHIVE", "s3://bucket/x")
	own, other := startPlain(t, "3.7", port, data+"/etcd"), startPlain(t, "3.7", twoPorts(t), t.TempDir()+"/other")
	d.set("ETCDCTL_ENDPOINTS", other.url)
	d.set("ETCDCTL_CACERT", "/missing")
	own.put("k", "a")
	d.archive(own, "s3://bucket/x")
	time.Sleep(time.Second) // the archive has full seconds
	own.put("k", "b")
	revert := []string{"revert", "--prefix=k", "--at=0s", "--until=now", "--yes", "--spool-dir", t.TempDir()}
	if code, out := d.execute(revert...); code == cli.ExitOK || !strings.Contains(out, other.url) {
		t.Errorf("before the daemon has a record, the variables count: code %d: %s", code, out)
	}
	record := fmt.Sprintf(`{"format": 1, "name": "i-0a", "address": %q, "minor": "3.7", "joined": true}`, onLoopback)
	if err := os.WriteFile(data+"/appliance.json", []byte(record), 0o600); err != nil {
		t.Fatal(err)
	}
	revert[2] = d.lastMoment(revert)
	if code, out := d.execute(revert...); code != cli.ExitOK || own.values() != "k=a" || !strings.Contains(out, own.url) {
		t.Errorf("code %d, now %s: %s", code, own.values(), out)
	}
	own.stop()
	foreign := startPlain(t, "3.7", port, t.TempDir()+"/foreign", "--initial-cluster-token=foreign")
	if code, out := d.execute(revert...); code != cli.ExitFailure || !strings.Contains(out, fmt.Sprintf("belongs to cluster %016x", clusterOf(foreign))) {
		t.Errorf("another server on its port: code %d: %s", code, out)
	}
}

// The oldest server with the v3 API lacks many requests of the newer ones.
func TestArchive_WorksWithTheOldestServer(t *testing.T) {
	t.Parallel()
	d := atDeskWithS3(t)
	old := startPlain(t, "3.0", twoPorts(t), t.TempDir()+"/old")
	old.put("k", "a")
	d.archive(old, "s3://bucket/x")
	time.Sleep(time.Second) // the archive has full seconds
	old.put("k", "b")
	code, out := d.execute("archive", "verify", "s3://bucket/x", "--endpoints", old.url)
	_, at, _ := strings.Cut(out, " up to revision 2 of ")
	at, _, _ = strings.Cut(at, " UTC")
	if code != cli.ExitOK {
		t.Errorf("verify: code %d: %s", code, out)
	}
	if code, out := d.execute("revert", "--prefix=k", "--at="+at, "--until=now", "--yes", "--spool-dir", t.TempDir(),
		"s3://bucket/x", "--endpoints", old.url); code != cli.ExitOK || old.values() != "k=a" {
		t.Errorf("revert: code %d, now %s: %s", code, old.values(), out)
	}
}

func TestCommands_UseLocalEtcdWithoutDaemon(t *testing.T) {
	t.Parallel()
	d := atDeskWithS3(t)
	port, dir := twoPorts(t), d.dir
	d.set("ETCD_APPLIANCE_CLIENT_PORT", strconv.Itoa(port))
	socket, relative := "unix://"+dir+"/s", "unix://localhost:23790"
	d.set("ETCD_DIR", rigtest.Etcd(t))
	e := startPlain(t, "3.7", port, dir+"/a", fmt.Sprintf("--listen-client-urls=http://%s:%d,%s,%s", onLoopback, port, socket, relative))
	e.put("k", "a")
	d.archive(e, "s3://bucket/x")
	time.Sleep(2 * time.Second) // the cluster is idle
	for _, args := range [][]string{
		{"restore", "s3://bucket/x", "--at=0s", "--out", dir + "/idle.db"},
		{"revert", "s3://bucket/x", "--prefix=k", "--at=0s", "--spool-dir", dir},
		{"unlock", "--yes"},
		{"unlock", "--yes", "--endpoints", relative},
		{"archive", "verify", "s3://bucket/x", "--spool-dir", dir, "--endpoints", socket},
		{"archive", "verify", "s3://bucket/x", "--spool-dir", dir, "--endpoints", relative},
		{"archive", "verify", "s3://bucket/x", "--spool-dir", dir, "--endpoints", e.url + "/v3"},
	} {
		if code, out := d.execute(args...); code != cli.ExitOK {
			t.Errorf("%s: code %d: %s", args, code, out)
		}
	}
	if _, out := d.execute("archive", "run", "s3://missing/x?endpoint=a", "--spool-dir", dir); !strings.Contains(out, " at "+e.url) || !strings.Contains(out, "folder name") {
		t.Errorf("archive run: %s", out)
	}
	if _, out := d.execute("preflight", "--to=3.7", "--etcd-dir", rigtest.Etcd(t)); !strings.Contains(out, "upgrade lock") {
		t.Errorf("preflight: %s", out)
	}

	// Neither silence nor another cluster with the same ID proves that nothing was written.
	refused := func() {
		t.Helper()
		if code, out := d.execute("restore", "s3://bucket/x", "--at=0s", "--out", dir+"/wrong.db"); code != cli.ExitFailure || !strings.Contains(out, "otherwise use --at '") {
			t.Errorf("code %d: %s", code, out)
		}
	}
	e.put("k", "not archived")
	e.stop()
	refused()
	other := startPlain(t, "3.7", port, dir+"/b")
	refused()
	other.put("k", "b")
	refused()
}

func TestSlow_PrintsNoControlCharactersOfMemberName(t *testing.T) {
	t.Parallel()
	const name = "odd\x1b\a\u202ename"
	port := twoPorts(t)
	e := startPlain(t, "3.7", port, t.TempDir()+"/a", "--name", name, fmt.Sprintf("--initial-cluster=%s=http://%s:%d", name, onLoopback, port+1))
	_, out := newDesk(t).execute("slow", "--for=1s", "--endpoints", e.url)
	if !strings.Contains(out, "odd   name") || strings.ContainsAny(out, "\x1b\a\u202e") {
		t.Errorf("%q", out)
	}
}
