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

func sinceBoot() (time.Duration, error) {
	var info unix.Sysinfo_t
	err := unix.Sysinfo(&info)
	return time.Duration(info.Uptime) * time.Second, err
}
