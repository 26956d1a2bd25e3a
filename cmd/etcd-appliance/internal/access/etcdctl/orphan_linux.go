package etcdctl

import "syscall"

// noOrphan ends etcdctl if the thread that started it is killed. A watch or a lock would go on.
func noOrphan() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} }
