//go:build !linux

package etcdproc

import (
	"errors"
	"syscall"
	"time"
)

// Other systems run only the commands for operators.

func pidfdOpen(int, int) (int, error) { return -1, errors.ErrUnsupported }

// endsWithParent leaves the child in the terminal's process group, so that Ctrl-C ends it too.
func endsWithParent() *syscall.SysProcAttr { return nil }

func sinceBoot() (time.Duration, error) { return 0, errors.ErrUnsupported }
