package etcdproc

import (
	"os/exec"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcd-appliance/etcd-appliance/effects/hostmemory"
)

func TestThrashing_NeedsShortMemoryALargeServerAndPageFaults(t *testing.T) {
	const mib = 1 << 20
	begin := time.Unix(1000, 0)
	var state thrashing
	for second, c := range []struct {
		what            string
		available, used int64
		faults          uint
		since           int // -1: it does not thrash
	}{
		{"it reads a large database", 2000, 5000, 100, -1},
		{"it still does", 2000, 5000, 900, -1},
		{"another program takes the memory", 50, 1000, 1000, -1},
		{"it still does", 50, 1000, 2000, -1},
		{"it has just enough", 50, 7000, 2000, -1},
		{"it still has", 50, 7000, 2000, -1},
		{"it waits for pages", 20, 7500, 2100, 5},
		{"a pause", 20, 7500, 2100, 5},
		{"it waits again", 20, 7500, 2200, 5},
		{"the collector has freed memory", 1000, 6000, 2300, -1},
	} {
		state.advance(memorySample{begin.Add(time.Duration(second) * time.Second), hostmemory.Memory{Total: 8000 * mib, Available: c.available * mib}, c.used * mib, c.faults})
		if want := begin.Add(time.Duration(c.since) * time.Second); state.since.IsZero() != (c.since < 0) || c.since >= 0 && !state.since.Equal(want) {
			t.Errorf("%s: it thrashes since %v, want the second %d", c.what, state.since, c.since)
		}
	}
}

func TestExit_NamesMemoryOnlyWithEvidence(t *testing.T) {
	kills, killed := hostmemory.Read().Kills, end{known: true, signal: unix.SIGKILL}
	const refused = "fatal error: runtime: out of memory\n\ngoroutine 1 [running]:\ngo.etcd.io/bbolt.(*DB).allocate()\n\tdb.go:1\n"
	for name, c := range map[string]struct {
		server live
		end    end
		output string
		want   bool
	}{
		"the daemon has killed it":         {live{killed: true, starved: true, kills: kills}, killed, "", true},
		"the kernel has killed it":         {live{kills: kills - 1}, killed, "", true},
		"the kernel has refused it memory": {live{kills: kills}, end{known: true, code: 2}, refused, true},
		"an operator has killed it":        {live{kills: 1 << 62}, killed, "", false},
		"it has not stopped in time":       {live{killed: true, kills: kills - 1}, killed, "", false},
	} {
		if got := c.server.ranOutOfMemory(c.end, parseOutput(c.output)); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestRuntime_KeepsTheOperatorsSettings(t *testing.T) {
	for want, given := range map[[3]string][]string{
		{"GOGC=400", "GOMEMLIMIT=700", "GODEBUG=multipathtcp=0"}:            nil,
		{"GOGC=100", "GOMEMLIMIT=1GiB", "GODEBUG=multipathtcp=0,gctrace=1"}: {"GOGC=100", "GOMEMLIMIT=1GiB", "GODEBUG=gctrace=1"},
	} {
		if got := (&exec.Cmd{Env: withRuntime(given, 1000)}).Environ(); !slices.Equal(got, want[:]) {
			t.Errorf("%q: got %q, want %q", given, got, want)
		}
	}
}
