package etcdctl

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
)

// tempDir returns a private directory that is removed however this process ends. etcdctl takes a
// key only as a file, and reads it for each connection. No handler runs after SIGKILL, so a shell in
// a separate session waits for the end of a pipe that only this process holds.
func tempDir() (dir string, remove func(), err error) {
	if dir, err = os.MkdirTemp("", "etcd-appliance-"); err != nil {
		return "", nil, err
	}
	cleaner := exec.Command("/bin/sh", "-c", `trap '' HUP INT TERM; read -r _; command -p rm -rf -- "$1"`, "sh", dir) //nolint:noctx // it outlives the command
	cleaner.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	pipe, err := cleaner.StdinPipe()
	if err == nil {
		err = cleaner.Start()
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) { // the container image has no shell, and its files end with it
		return "", nil, errors.Join(err, os.Remove(dir))
	}
	return dir, func() {
		_ = os.RemoveAll(dir) // the shell tries again
		_ = pipe.Close()
		_ = cleaner.Wait()
	}, nil
}
