//go:build !linux

package etcdctl

import "syscall"

// noOrphan does nothing: only Linux signals a process when its parent dies.
func noOrphan() *syscall.SysProcAttr { return nil }
