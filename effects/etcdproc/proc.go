package etcdproc

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// procID identifies a process until the next boot. A process ID alone is reused; together with the start time it is unique.
type procID struct {
	PID   int    `json:"pid"`
	Start uint64 `json:"start_ticks"` // clock ticks since boot
}

// ticksPerSecond is USER_HZ, which is 100 on every architecture that Go runs on (proc(5)).
const ticksPerSecond = 100

// startTicks returns when a process started, and whether it has ended since: a zombie keeps its entry until its parent waits for it, but has no open
// file and no lock any more. The state is the main thread's, and the files stay open until the last thread has ended.
func startTicks(pid int) (start uint64, ended bool, err error) {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, true, err
	}
	// The second field is the program's name in parentheses, which may itself hold spaces and parentheses (proc(5)).
	fields := bytes.Fields(data[bytes.LastIndexByte(data, ')')+1:]) // from the third field on
	if len(fields) < 20 {
		return 0, true, fmt.Errorf("/proc/%d/stat: unexpected format", pid)
	}
	start, err = strconv.ParseUint(string(fields[22-3]), 10, 64)
	state, threads := fields[0][0], string(fields[20-3])
	return start, state == 'X' || (state == 'Z' && (threads == "1" || threads == "0")), err
}

// alive reports whether the process still runs.
func (id procID) alive() bool {
	start, ended, err := startTicks(id.PID)
	return err == nil && !ended && start == id.Start
}

// signal sends a signal to the process, or to its group if it leads one, as every etcd does that a supervisor started. It is no error if the process
// has ended. A process with another start time is never signalled.
func (id procID) signal(sig unix.Signal) error {
	if id.PID <= 1 || id.Start == 0 {
		return fmt.Errorf("process %d, started at %d, must not be signalled", id.PID, id.Start)
	}
	if !id.alive() {
		return nil
	}
	to := id.PID
	if group, err := unix.Getpgid(id.PID); err == nil && group == id.PID {
		to = -group
	}
	if err := unix.Kill(to, sig); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("signal %s to process %d: %w", unix.SignalName(sig), id.PID, err)
	}
	return nil
}

// startedAt returns the start time by the wall clock.
func (id procID) startedAt(now time.Time) time.Time {
	uptime, err := sinceBoot()
	if err != nil {
		return now
	}
	age := uptime - time.Duration(id.Start)*time.Second/ticksPerSecond //nolint:gosec // ticks since the boot
	return now.Add(-max(0, age))
}

// bootID changes with each boot of the machine.
func bootID() string {
	data, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}

// execWait is how long the kernel may take to load a program.
const execWait = 5 * time.Second

// commandLine returns the arguments of a process; a zombie has none. A process that has a program and no
// arguments is in an exec (fs/binfmt_elf.c create_elf_tables), and commandLine waits until that has ended.
func commandLine(pid int) []string {
	for start := time.Now(); time.Since(start) < execWait; time.Sleep(time.Millisecond) {
		if data, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); err == nil && len(data) > 0 {
			return strings.Split(strings.TrimSuffix(string(data), "\x00"), "\x00")
		}
		if _, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)); err != nil {
			break
		}
	}
	return nil
}

// serves reports whether a command line is that of an etcd on the data directory.
func serves(args []string, dataDir string) bool {
	for i, arg := range args {
		name, value, found := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if !strings.HasPrefix(arg, "-") || name != "data-dir" {
			continue
		}
		if !found && i+1 < len(args) {
			value = args[i+1]
		}
		if filepath.Clean(value) == dataDir {
			return true
		}
	}
	return false
}

// isEtcd reports whether the program of a process is named etcd, even if an upgrade of the package has replaced its file.
func isEtcd(pid int) bool {
	exe, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	return err == nil && filepath.Base(strings.TrimSuffix(exe, " (deleted)")) == "etcd"
}

// findServer returns the longest-running etcd on the data directory among all processes.
func findServer(dataDir string) (procID, bool, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return procID{}, false, fmt.Errorf("cannot look for a running etcd: %w", err)
	}
	var found procID
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid <= 1 || !isEtcd(pid) || !serves(commandLine(pid), dataDir) {
			continue
		}
		start, ended, err := startTicks(pid)
		if err == nil && !ended && (found.PID == 0 || start < found.Start) {
			found = procID{PID: pid, Start: start}
		}
	}
	return found, found.PID != 0, nil
}
