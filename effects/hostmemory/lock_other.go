//go:build !linux

package hostmemory

import "errors"

// LockProgram fails, because other systems run only the commands for operators.
func LockProgram() error { return errors.ErrUnsupported }
