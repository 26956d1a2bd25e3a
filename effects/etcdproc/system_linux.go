package etcdproc

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

var pidfdOpen = unix.PidfdOpen

func endsWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// machine returns the size of the memory, and the time since the boot.
func machine() (memory int64, uptime time.Duration, err error) {
	var info unix.Sysinfo_t
	err = unix.Sysinfo(&info)
	return int64(info.Totalram) * int64(info.Unit), time.Duration(info.Uptime) * time.Second, err //nolint:gosec // far below 2^63
}
