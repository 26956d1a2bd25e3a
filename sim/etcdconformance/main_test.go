package etcdconformance

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// reapedProcess registers every started server with the reaper.
type reapedProcess struct{ *etcdproc.Supervisor }

func (p reapedProcess) Start(start states.StartEtcd) error {
	err := p.Supervisor.Start(start)
	if err == nil {
		fmt.Fprintln(reaper, p.Inspect().PID)
	}
	return err
}

// reaper is the input of a process that kills all registered servers when this process has ended, even if it was killed.
var reaper io.Writer = io.Discard

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "12") // scripts mostly wait; -parallel on the command line overrides this
	flag.Parse()
	os.Exit(runWithReaper(m))
}

func runWithReaper(m *testing.M) int {
	cmd := exec.Command("/bin/sh", "-c", `while read pid; do all="$all $pid"; done; [ -z "$all" ] || kill -9 $all 2>/dev/null`)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that Ctrl-C does not end it
	in, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "no reaper, so servers keep running if this process is killed:", err)
		return m.Run()
	}
	reaper = in
	defer func() {
		_ = cmd.Process.Kill() // all servers have ended
		_ = cmd.Wait()
	}()
	return m.Run()
}

// needServer skips a test if the server of a minor is not installed.
func needServer(t testing.TB, minor states.MinorVersion) {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED: real servers take minutes, and -short was given")
	}
	needInstalled(t, minor)
}

func needInstalled(t testing.TB, minor states.MinorVersion) {
	t.Helper()
	if _, err := os.Stat(filepath.Join(servers(), minor.String(), "etcd")); err != nil {
		t.Skipf("NOT COMPARED WITH REAL SERVERS: %v; make etcd builds them", err)
	}
}

func TestReal(t *testing.T) {
	for _, minor := range minors {
		t.Run(minor.String(), func(t *testing.T) {
			t.Parallel()
			needInstalled(t, minor)
			for _, c := range cases {
				if c.on(minor) && (!testing.Short() || c.short && minor == newest) {
					t.Run(c.name, func(t *testing.T) {
						t.Parallel()
						r := newReal(t, minor, c.snapshots)
						r.small = c.small
						if diff := c.diff(t, r); diff != "" {
							t.Error(diff)
						}
					})
				}
			}
		})
	}
}

// The fake computes cluster and member IDs like etcd, so that the same token and list result in the same cluster.
func TestFake_ComputesSameIDsAsEtcd(t *testing.T) {
	needServer(t, newest)
	t.Parallel()
	real, fake := newReal(t, newest, 0), newFake(newest, 0)
	fake.addresses = real.address
	var answers []effects.PeerAnswer
	for _, env := range []environment{real, fake} {
		s := &script{environment: env, t: t, etcd: env.etcd()}
		s.form(1, 2, 3)
		a, err := s.peers().Ask(s.context(), s.address(2))
		if err != nil {
			t.Fatal(err)
		}
		answers = append(answers, a)
	}
	if !reflect.DeepEqual(answers[0], answers[1]) {
		t.Errorf("real %+v\nfake %+v", answers[0], answers[1])
	}
}

// BenchmarkStatus measures the cost of a status request for this process: "cpu-ns/op" is user and system time. A daemon asks three
// members each second.
func BenchmarkStatus(b *testing.B) {
	needServer(b, newest)
	r := newReal(b, newest, 0)
	if err := r.process(1).Start(states.StartEtcd{
		Minor: newest, Name: name(1), Address: r.address(1), State: states.ClusterNew,
		Cluster: []states.ClaimMember{{ID: name(1), Address: r.address(1)}},
	}); err != nil {
		b.Fatal(err)
	}
	e, url := r.etcd(), "http://"+r.address(1)+":2379"
	for end := time.Now().Add(timeout); ; time.Sleep(100 * time.Millisecond) {
		if s, err := e.Status(b.Context(), url); err == nil && s.Leader != 0 {
			break
		} else if time.Now().After(end) {
			b.Fatal(err)
		}
	}
	used := func() time.Duration {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			b.Fatal(err)
		}
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	before := used()
	for b.Loop() {
		if _, err := e.Status(b.Context(), url); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64((used()-before).Nanoseconds())/float64(b.N), "cpu-ns/op")
}

// The same client must notice the end of a server without a timeout, and its restart. The tests of
// etcdv3 check how often it connects meanwhile.
func TestClient_NoticesEndAndRestart(t *testing.T) {
	needServer(t, newest)
	t.Parallel()
	r := newReal(t, newest, 0)
	s := &script{environment: r, t: t, etcd: r.etcd()}
	s.form(1)
	client := etcdv3.New(etcdv3.Config{Attempt: time.Hour})
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	status := func() error {
		_, err := client.Status(ctx, s.url(1))
		if ctx.Err() != nil {
			t.Fatal("the client has waited until the deadline:", err)
		}
		return err
	}
	if err := status(); err != nil {
		t.Fatal(err)
	}
	r.kill(1)
	// The kernel may first reset the old connection.
	s.until("connection refused", func() bool { return errors.Is(status(), effects.ErrRefused) })
	s.start(1, states.ClusterRestart)
	s.until("restart noticed", func() bool { return status() == nil })
}
