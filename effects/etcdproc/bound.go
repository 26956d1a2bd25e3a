package etcdproc

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
)

// LowPriority runs a command that etcd and the daemon hardly notice. It ends with the daemon.
func LowPriority(cmd *exec.Cmd) (output string, err error) {
	cmd.Env = append(cmd.Environ(), "GOMAXPROCS=1", "GOGC=25") // memory is worth more than time here
	return Bound(cmd, func() {
		_ = syscall.Setpriority(syscall.PRIO_PGRP, cmd.Process.Pid, 19) // of all its threads
	})
}

// Bound runs a command that ends with the daemon.
func Bound(cmd *exec.Cmd, started ...func()) (output string, err error) {
	runtime.LockOSThread() // the signal comes when the thread ends that has started the process
	defer runtime.UnlockOSThread()
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.SysProcAttr = endsWithParent()
	if err := cmd.Start(); err != nil {
		return "", err
	}
	for _, f := range started {
		f()
	}
	err = cmd.Wait()
	return out.String(), err
}

// WithLastLine wraps err with the last line of a Go program's output, without its stack trace.
func WithLastLine(err error, output string) error {
	output, _, _ = strings.Cut(output, "\ngoroutine ") // the cause of a panic precedes its stack
	output = strings.TrimSpace(output)
	line, _, _ := strings.Cut(output[strings.LastIndexByte(output, '\n')+1:], `,"stacktrace":`)
	if err == nil {
		return errors.New(line)
	}
	return fmt.Errorf("%w: %s", err, line)
}
