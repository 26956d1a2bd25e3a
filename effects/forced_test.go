package effects

import (
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestObserveForced_ReadsLogOnlyIfAnotherProgramMayHaveOpenedIt(t *testing.T) {
	disk := &stubDisk{}
	e := &Effects{Options: Options{Disk: disk}}
	f := &e.facts
	f.Now = time.Unix(1000, 0)
	f.Disk = states.Disk{State: states.DiskMember, KnownVoters: "i-a=1 i-b=2 i-c=3"}
	run := func(pid int) { f.Process = states.Process{Running: states.Yes, PID: pid, Started: f.Now} }
	list := func(n int) {
		f.Cluster = states.Cluster{Known: states.Yes, At: f.Now.Add(time.Second), Members: make([]states.Member, n)}
	}
	crash := func() { f.Process, f.Cluster = states.Process{Running: states.No, Exited: f.Now}, states.Cluster{} }
	for _, step := range []struct {
		what   string
		do     func()
		reads  int
		forced bool
	}{
		{"the daemon starts a server", func() { e.forced.known = 7; run(7) }, 0, false},
		{"it lists its members", func() { list(3) }, 0, false},
		{"it crashes", crash, 0, false},
		{"a server is adopted before it has written its removals", func() { run(8) }, 1, false},
		{"nothing changes", func() { disk.isForced = true }, 0, false},
		{"it lists only itself", func() { list(1) }, 1, true},
		{"it keeps running", func() {}, 0, true},
		{"it crashes, and would be restarted immediately", crash, 1, true},
		{"the daemon starts it, after the others were terminated", func() { e.forced.known = 9; run(9) }, 1, true},
		{"it is recorded as the only voter", func() { f.Disk.KnownVoters, disk.isForced = "i-a=1", false }, 1, false},
	} {
		disk.logReads = 0
		step.do()
		if got := e.observeForced(); got != step.forced || disk.logReads != step.reads {
			t.Errorf("%s: got forced %v after %d reads, want %v after %d", step.what, got, disk.logReads, step.forced, step.reads)
		}
	}
}
