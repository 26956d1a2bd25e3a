package localcloud

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// marker is the environment variable that marks the processes of an instance. Its
// value is <instance ID>@<process ID of the cloud>. A process group is not enough,
// because the daemon starts etcd in another one, so that etcd survives the daemon.
const marker = "LOCALCLOUD_INSTANCE"

// mark returns the mark of a process; false if it has none, belongs to another
// user, or has ended.
func mark(pid int) (string, bool) {
	dir := filepath.Join("/proc", strconv.Itoa(pid))
	env, err := os.ReadFile(filepath.Join(dir, "environ"))
	if err == nil && len(env) == 0 {
		for start := time.Now(); isInExec(dir) && time.Since(start) < 5*time.Second; {
			time.Sleep(time.Millisecond)
		}
		env, err = os.ReadFile(filepath.Join(dir, "environ"))
	}
	if err != nil {
		return "", false
	}
	for variable := range bytes.SplitSeq(env, []byte{0}) {
		if value, ok := strings.CutPrefix(string(variable), marker+"="); ok {
			return value, true
		}
	}
	return "", false
}

// isInExec reports whether the kernel is loading the program of a process. It has memory then,
// but its environment and the end of its code are not set yet (fs/binfmt_elf.c, proc_pid_stat(5)).
func isInExec(dir string) bool {
	const first, vsize, endcode = 3, 23, 27
	stat, _ := os.ReadFile(filepath.Join(dir, "stat"))
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	return len(fields) > endcode-first && fields[vsize-first] != "0" && fields[endcode-first] == "0"
}

// markOf returns a function that recognizes the mark of an instance of this process's clouds.
func markOf(instanceID string) func(mark string) bool {
	return func(mark string) bool { return mark == instanceID+"@"+strconv.Itoa(os.Getpid()) }
}

// marked lists the processes with a wanted mark.
func marked(want func(mark string) bool) (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}
		if m, ok := mark(pid); ok && want(m) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// killMarked kills the processes with a wanted mark until none is left, because
// one may fork while the others die.
func killMarked(want func(mark string) bool) {
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		pids := marked(want)
		if len(pids) == 0 {
			return
		}
		for _, pid := range pids {
			send(syscall.SIGKILL, pid, want)
		}
		time.Sleep(pause)
	}
}

// send checks the mark again after it has opened the process. The handle of Go is
// a pidfd, so the number cannot refer to another process after that.
func send(signal syscall.Signal, pid int, want func(mark string) bool) {
	p, err := os.FindProcess(pid)
	if err != nil {
		return
	}
	if m, ok := mark(pid); ok && want(m) {
		_ = p.Signal(signal) // the process may have ended by itself
	}
}
