// Package hostmemory reads how much memory this machine or container has left.
package hostmemory

import (
	"bytes"
	"io/fs"
	"os"
	"strconv"
)

// Memory is zero on systems without /proc.
type Memory struct {
	Total     int64
	Available int64 // without swapping. It includes the page cache, and with that the code of all programs
	Kills     int64 // processes that the kernel has killed for lack of memory, since the boot
}

// IsShort reports whether the page cache has no room left for the code of etcd, the daemon and the
// system, which take about 60 MiB, and for a little of the database.
func (m Memory) IsShort() bool { return m.Total > 0 && m.Available < 80<<20+m.Total/50 }

// Read returns the memory of this machine, or of its container if that has less.
func Read() Memory { return readFrom(os.DirFS("/")) }

// cgroups are the files of a container's own cgroup in versions 2 and 1, and the prefix of the page
// cache in its statistics (https://docs.kernel.org/admin-guide/cgroup-v2.html#memory-interface-files).
var cgroups = []struct{ limit, usage, stat, prefix string }{
	{"memory.max", "memory.current", "memory.stat", ""},
	{"memory/memory.limit_in_bytes", "memory/memory.usage_in_bytes", "memory/memory.stat", "total_"},
}

func readFrom(root fs.FS) Memory {
	read := func(name string) []byte {
		text, _ := fs.ReadFile(root, name) // a missing file has no numbers
		return text
	}
	info := read("proc/meminfo")
	m := Memory{
		Total: numberAfter(info, "MemTotal:") << 10, Available: numberAfter(info, "MemAvailable:") << 10,
		Kills: numberAfter(read("proc/vmstat"), "oom_kill "),
	}
	for _, c := range cgroups {
		const dir = "sys/fs/cgroup/"
		if limit := numberAfter(read(dir+c.limit), ""); limit > 0 && limit < m.Total {
			stat := read(dir + c.stat)
			cache := numberAfter(stat, c.prefix+"active_file ") + numberAfter(stat, c.prefix+"inactive_file ")
			m.Total, m.Available = limit, min(m.Available, limit-numberAfter(read(dir+c.usage), "")+cache)
		}
	}
	return m
}

// numberAfter returns the number in the first line that starts with a name; 0 if there is none.
func numberAfter(text []byte, name string) int64 {
	for line := range bytes.Lines(text) {
		if rest, found := bytes.CutPrefix(line, []byte(name)); found {
			number, _, _ := bytes.Cut(bytes.TrimSpace(rest), []byte(" "))
			n, _ := strconv.ParseInt(string(number), 10, 64) // a limit can be "max"
			return n
		}
	}
	return 0
}
