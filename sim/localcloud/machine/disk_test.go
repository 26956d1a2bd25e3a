package machine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

var diskCases = []testCase{
	{"root disk is full", fillsRootDisk},
	{"data disk is full", fillsDataDisk},
}

// fill uses up the space of a file system. fallocate reserves most of it without writing, and dd writes until it is refused.
// XFS needs free blocks for metadata when it allocates a range or creates a file, so fallocate omits 16 MiB.
func fill(t *testing.T, m *machine.Machine, dir string) {
	t.Helper()
	const most = "$(($(df --block-size=1M --output=avail . | tail -n 1) - 16))M"
	sh(t, m, "cd "+dir+" && touch fill rest && { fallocate --length "+most+" fill; dd if=/dev/zero of=rest bs=4K; } 2>&1 | grep '^dd.*No space left on device'")
}

// fillsRootDisk checks that the daemon can start, and the machine can boot, without free space on the root disk.
func fillsRootDisk(t *testing.T, c *cluster) {
	m := c.follower(t)
	fill(t, m, "/")
	restarts(t, c, "KILL")
	reboots(t, m)
	c.settles(t, patience)
	sh(t, m, "rm /fill /rest")
}

// fillsDataDisk checks that the other members serve, and that the member recovers when there is space again.
func fillsDataDisk(t *testing.T, c *cluster) {
	m := c.follower(t)
	fill(t, m, "/var/lib/etcd-appliance")
	client := c.client(t)
	value := strings.Repeat("x", 1<<20)
	for n := range 20 { // the first few stop the member
		put(t, client, fmt.Sprint("large", n%5), value)
	}
	eventually(t, patience, m, "journalctl --no-pager -u etcd-appliance | grep -q 'no space left on device'")
	sh(t, m, "cd /var/lib/etcd-appliance && rm -f fill rest")
}
