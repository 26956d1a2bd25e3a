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
	env, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "environ"))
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
