package hostmemory

import (
	"testing"
	"testing/fstest"
)

func TestRead_TakesTheSmallerOfMachineAndContainer(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		cgroup map[string]string
		want   Memory
	}{
		"a machine":     {nil, Memory{8192 * mib, 4096 * mib, 3}},
		"without limit": {map[string]string{"memory.max": "max\n", "memory/memory.limit_in_bytes": "9223372036854771712\n"}, Memory{8192 * mib, 4096 * mib, 3}},
		"version 2": {map[string]string{
			"memory.max": "734003200\n", "memory.current": "732954624\n", "memory.stat": "anon 1\ninactive_file 2097152\nactive_file 4194304\n",
		}, Memory{700 * mib, 7 * mib, 3}},
		"version 1": {map[string]string{
			"memory/memory.limit_in_bytes": "734003200\n", "memory/memory.usage_in_bytes": "732954624\n",
			"memory/memory.stat": "inactive_file 0\nactive_file 0\ntotal_inactive_file 2097152\ntotal_active_file 4194304\n",
		}, Memory{700 * mib, 7 * mib, 3}},
	} {
		root := fstest.MapFS{
			"proc/meminfo": {Data: []byte("MemTotal:        8388608 kB\nMemFree:          1024 kB\nMemAvailable:    4194304 kB\n")},
			"proc/vmstat":  {Data: []byte("pgmajfault 9\noom_kill 3\n")},
		}
		for file, text := range c.cgroup {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := readFrom(root); got != c.want || got.IsShort() != (got.Total == 700*mib) {
			t.Errorf("%s: got %+v, short: %t; want %+v", name, got, got.IsShort(), c.want)
		}
	}
	if readFrom(fstest.MapFS{}).IsShort() {
		t.Error("memory that is not known is short")
	}
}
