package etcdproc

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/etcd-appliance/etcd-appliance/effects/hostmemory"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Without swap, the kernel makes room for a growing etcd by dropping the code of all programs, and
// reads it again when they run. It kills etcd only after minutes of that.

// withRuntime adds the settings of Go's runtime to the variables of etcd. The operator's have precedence.
func withRuntime(environ []string, memory int64) []string {
	// Go listens with Multipath TCP where the kernel has it, as on Amazon Linux. No test covers that.
	debug := "GODEBUG=multipathtcp=0"
	if i := slices.IndexFunc(environ, func(entry string) bool { return strings.HasPrefix(entry, "GODEBUG=") }); i >= 0 {
		debug += "," + strings.TrimPrefix(environ[i], "GODEBUG=")
	}
	// etcd's heap is small beside the garbage of its requests, so rare collections save a tenth of its
	// processor time. The limit leaves memory for the system and the page cache.
	var limit []string
	if memory > 0 {
		limit = []string{"GOGC=400", "GOMEMLIMIT=" + strconv.FormatInt(memory/10*7, 10)}
	}
	return slices.Concat(limit, environ, []string{debug}) // the last value of a name counts
}

// memorySample is one reading of the machine's memory, and of etcd's.
type memorySample struct {
	at     time.Time
	host   hostmemory.Memory
	used   int64 // by etcd, without the page cache. It and faults are read only while memory is short
	faults uint  // pages that etcd has waited for
}

func sampleMemory(pid int, now time.Time) memorySample {
	s := memorySample{at: now, host: hostmemory.Read()}
	if !s.host.IsShort() {
		return s
	}
	if p, err := procfs.NewProc(pid); err == nil {
		stat, _ := p.Stat() // a process that has ended uses nothing
		status, _ := p.NewStatus()
		s.used, s.faults = int64(status.RssAnon), stat.MajFlt //nolint:gosec // far below 2^63
	}
	return s
}

// isCrowdedByServer reports whether memory is short, and a restart of etcd would end that.
func (s *memorySample) isCrowdedByServer() bool { return s.host.IsShort() && s.used > s.host.Total/3 }

// thrashWindow is the longest pause between two page faults of a server that thrashes.
const thrashWindow = 1500 * time.Millisecond

// thrashing finds out since when a server has used up the memory, and waits for pages that were dropped.
type thrashing struct {
	last           memorySample
	since, faulted time.Time
}

func (t *thrashing) advance(s memorySample) {
	switch {
	case !s.isCrowdedByServer() || !t.last.isCrowdedByServer():
		t.since = time.Time{}
	case s.faults > t.last.faults:
		if t.faulted = s.at; t.since.IsZero() {
			t.since = t.last.at
		}
	case s.at.Sub(t.faulted) > thrashWindow:
		t.since = time.Time{}
	}
	t.last = s
}

// watchMemory publishes whether a server thrashes, until it has ended.
func (s *Supervisor) watchMemory(l *live) {
	var t thrashing
	for {
		t.advance(sampleMemory(l.id.PID, s.o.Now()))
		s.update(func(p *states.Process) {
			if p.PID == l.id.PID {
				p.Thrashing = t.since
			}
		})
		if !t.since.IsZero() {
			go s.o.Wake()
		}
		pause := time.Second
		if t.last.host.Available < t.last.host.Total/2 { // a burst of large reads takes a gigabyte in a second
			pause /= 4
		}
		select {
		case <-l.ended:
			return
		case <-s.closed:
			return
		case <-time.After(pause):
		}
	}
}

// Kill ends a server that thrashes, which could take minutes to handle SIGTERM. It does nothing if none runs.
func (s *Supervisor) Kill() error {
	s.control.Lock()
	defer s.control.Unlock()
	l := s.live
	if l == nil || s.isClosed() {
		return nil
	}
	if err := l.id.signal(unix.SIGKILL); err != nil {
		return fmt.Errorf("cannot kill etcd: %w", err)
	}
	l.killed, l.starved = true, true
	s.update(func(p *states.Process) { p.Stopping = true })
	return nil
}

// ranOutOfMemory reports whether a lack of memory has ended a server. The kernel's count is that of
// all processes, so it only explains a SIGKILL that the daemon has not sent.
func (l *live) ranOutOfMemory(e end, out output) bool {
	mayBeKernel := !l.killed && (e.signal == unix.SIGKILL || (!e.known && out.fatal == ""))
	return l.starved || noMemory().MatchString(out.fatal) || (mayBeKernel && hostmemory.Read().Kills > l.kills)
}

// noMemory is how Go's runtime ends a program if the kernel refuses it memory (runtime/mem_linux.go).
var noMemory = oneOf(`(?m)^fatal error: (runtime: )?out of memory`)
