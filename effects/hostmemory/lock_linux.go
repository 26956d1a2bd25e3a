package hostmemory

import (
	"fmt"
	"os"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// lockOnFault is MLOCK_ONFAULT of mlock2(2).
const lockOnFault = 1

// LockProgram keeps the pages of this program in memory once it has used them. The kernel would drop
// them when etcd fills the memory, and the daemon would then stall with the server that it must restart.
func LockProgram() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	self, err := procfs.Self()
	if err != nil {
		return err
	}
	mappings, err := self.ProcMaps()
	for _, m := range mappings {
		if m.Pathname != program {
			continue
		}
		if _, _, errno := unix.Syscall(unix.SYS_MLOCK2, m.StartAddr, m.EndAddr-m.StartAddr, lockOnFault); errno != 0 {
			return fmt.Errorf("mlock2: %w", errno)
		}
	}
	return err
}
