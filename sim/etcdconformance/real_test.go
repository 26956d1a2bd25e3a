package etcdconformance

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv2"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/peerport"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// real is an environment with real servers on loopback addresses.
type real struct {
	t         testing.TB
	root      string
	runs      states.MinorVersion
	number    uint32
	ports     *peerport.Peers
	nodes     map[int]*realNode
	servers   string
	snapshots uint64 // --snapshot-count; 0 for the default of the daemon
	small     bool   // see [testCase]
}

type realNode struct {
	forbids *httptest.Server // answers 403 at its peer address while its server is down
	stalls  *exec.Cmd        // strace, which blocks the writes to its log
	root    string
	disk    *datadir.Dir
	process *etcdproc.Supervisor
}

// environments counts the real environments, so that each has its own addresses.
var environments atomic.Uint32

// servers returns the directory with the servers of all minors.
func servers() string {
	if dir := os.Getenv("ETCD_DIR"); dir != "" {
		return dir
	}
	return filepath.Join("..", "..", ".cache", "etcd")
}

func newReal(t testing.TB, minor states.MinorVersion, snapshots uint64) *real {
	root := t.TempDir() // must come first: it is cleaned up last, after all servers are killed
	r := &real{root: root, t: t, runs: minor, number: environments.Add(1), ports: peerport.New(peerport.Config{Timeout: attempt}), nodes: map[int]*realNode{}, servers: servers(), snapshots: snapshots}
	t.Cleanup(r.close)
	return r
}

func (r *real) minor() states.MinorVersion { return r.runs }

// address returns an address in 127.0.0.0/8 that no other process of this machine and no other environment of this process uses.
func (r *real) address(n int) string {
	pid := uint32(os.Getpid())
	return fmt.Sprintf("127.%d.%d.%d", 64+(pid>>8)%128, (pid+r.number/20)%256, r.number%20*12+uint32(n))
}

func (r *real) node(n int) *realNode {
	if known := r.nodes[n]; known != nil {
		return known
	}
	node := &realNode{root: filepath.Join(r.root, name(n))}
	r.nodes[n] = node
	r.open(node)
	return node
}

func (r *real) open(n *realNode) {
	r.t.Helper()
	var err error
	if n.disk, err = datadir.New(n.root); err != nil {
		r.t.Fatal(err)
	}
	n.process, err = etcdproc.New(etcdproc.Options{
		ServerDir: r.servers, DataDir: n.disk.EtcdDir(), StateDir: n.root, ClientPort: 2379, PeerPort: 2380,
		ExtraArgs: r.extra(), SnapshotCount: int(r.snapshots), Log: zerolog.Nop(), Grace: 20 * time.Second,
	})
	if err != nil {
		r.t.Fatal(err)
	}
}

// extra sets the quota, and disables fsync if the server supports that.
func (r *real) extra() (args []string) {
	if r.small {
		args = append(args, fmt.Sprint("--quota-backend-bytes=", smallQuota))
	}
	if !r.runs.Less(v35) {
		args = append(args, "--unsafe-no-fsync")
	}
	return args
}

func (r *real) process(n int) effects.Process { return reapedProcess{r.node(n).process} }
func (r *real) disk(n int) effects.Disk       { return r.node(n).disk }
func (r *real) peers() effects.Peers          { return r.ports }
func (r *real) now() time.Time                { return time.Now() }
func (r *real) pass(d time.Duration)          { time.Sleep(d) }

func (r *real) etcd() effects.Etcd {
	v2, v3 := etcdv2.New(etcdv2.Config{Attempt: attempt}), etcdv3.New(etcdv3.Config{Attempt: attempt})
	r.t.Cleanup(func() { v2.Close(); v3.Close() })
	return &effects.AutoAPI{V2: v2, V3: v3, ClusterVersion: v2.ClusterVersion, Now: time.Now}
}

func (r *real) signal(n int, sig syscall.Signal) {
	if p := r.node(n).process.Inspect(); p.Running == states.Yes {
		if err := syscall.Kill(p.PID, sig); err != nil {
			r.t.Fatal(err)
		}
	}
}

func (r *real) kill(n int) {
	r.signal(n, syscall.SIGKILL)
	for r.node(n).process.Inspect().Running == states.Yes {
		time.Sleep(time.Millisecond)
	}
}

func (r *real) hang(n int, hang bool) {
	if hang {
		r.signal(n, syscall.SIGSTOP)
	} else {
		r.signal(n, syscall.SIGCONT)
	}
}

// stall makes strace block every write to the log of the server, like a stalled volume. Without strace, or without the permission to
// trace, it skips the script.
func (r *real) stall(n int, on bool) {
	node := r.node(n)
	if !on {
		_ = node.stalls.Process.Kill() // the blocked writes continue then; after a signal that strace handles, it would first wait for the delay
		_ = node.stalls.Wait()
		node.stalls = nil
		return
	}
	strace, err := exec.LookPath("strace")
	if err != nil {
		r.t.Skip("SKIPPED: no strace on PATH, so a stalled disk is NOT TESTED (apt-get install strace)")
	}
	const writes = "write,pwrite64,fdatasync,fsync"
	logs, err := filepath.Glob(filepath.Join(node.disk.EtcdDir(), "member", "wal", "*.wal"))
	if err != nil || len(logs) == 0 {
		r.t.Fatalf("no log in %s: %v", node.disk.EtcdDir(), err)
	}
	args := []string{"-f", "-qq", "-o", filepath.Join(node.root, "strace"), "-e", "trace=" + writes, "-e", "inject=" + writes + ":delay_enter=600000000"}
	for _, log := range logs {
		args = append(args, "-P", log)
	}
	pid := node.process.Inspect().PID
	node.stalls = exec.Command(strace, append(args, "-p", strconv.Itoa(pid))...)
	node.stalls.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var stderr strings.Builder
	node.stalls.Stderr = &stderr
	if err := node.stalls.Start(); err != nil {
		r.t.Fatal(err)
	}
	for begun := time.Now(); !traced(pid); time.Sleep(10 * time.Millisecond) {
		if time.Since(begun) > timeout {
			r.stall(n, false)
			r.t.Fatalf("strace cannot stall the disk, and may lack the permission to trace: %s", stderr.String())
		}
	}
}

// traced reports whether every thread of the process has a tracer.
func traced(pid int) bool {
	tasks, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	return err == nil && len(tasks) > 0 && !slices.ContainsFunc(tasks, func(task string) bool {
		text, err := os.ReadFile(task)
		return err == nil && strings.Contains(string(text), "\nTracerPid:\t0\n")
	})
}

func (r *real) lose(n int) {
	r.kill(n)
	node := r.nodes[n]
	node.process.Close()
	if err := os.RemoveAll(node.root); err != nil {
		r.t.Fatal(err)
	}
	r.open(node)
}

func (r *real) forbid(n int, on bool) {
	node := r.node(n)
	if !on {
		node.forbids.Close()
		return
	}
	listener, err := net.Listen("tcp", r.address(n)+":2380")
	if err != nil {
		r.t.Fatal(err)
	}
	node.forbids = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	_ = node.forbids.Listener.Close()
	node.forbids.Listener = listener
	node.forbids.Start()
	r.t.Cleanup(node.forbids.Close)
}

func (r *real) close() {
	for n, node := range r.nodes {
		if node.stalls != nil {
			r.stall(n, false)
		}
		r.kill(n)
		node.process.Close()
	}
}
