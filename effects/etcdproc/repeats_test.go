package etcdproc

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

func TestRepeats_CountsLines(t *testing.T) {
	var out strings.Builder
	tail := newTail(filepath.Join(t.TempDir(), "etcd.log"), zerolog.New(&out))
	busy := strings.Repeat(`{"level":"warn","msg":"failed to publish local member","error":"too many requests"}`+"\n", 500)
	must(t, os.WriteFile(tail.path, []byte(busy+`{"level":"info","msg":"ready"}`+"\n"), 0o600))
	tail.drain()
	if n := strings.Count(out.String(), "failed to publish"); n != repeatsLogged || !strings.Contains(out.String(), "ready") {
		t.Errorf("passed on %d lines:\n%s", n, out.String())
	}
	tail.repeats.begun = time.Now().Add(-repeatsWindow)
	tail.drain()
	if !strings.Contains(out.String(), `"repeated":490,"message":"failed to publish local member"`) {
		t.Errorf("left out and not counted:\n%s", out.String())
	}
}

func TestCatchUpEntries_FitIntoMemory(t *testing.T) {
	for _, c := range []struct {
		what  string
		files map[string]int64
		size  int64
	}{
		{"no log yet", nil, usualEntry},
		{"one file", map[string]int64{"0000000000000000-0000000000000000.wal": 64 << 20}, usualEntry},
		{"small entries", map[string]int64{"0000000000000001-0000000000000000.wal": 64 << 20, "0000000000000002-0000000000010000.wal": 1}, 1024},
		{"large entries after small ones", map[string]int64{
			"0000000000000001-0000000000000000.wal": 64 << 20, "0000000000000002-0000000000010000.wal": 64 << 20, "0000000000000003-0000000000010040.wal": 1,
		}, 1 << 20},
		{"large entries", map[string]int64{"0000000000000001-0000000000000000.wal": 64 << 20, "0000000000000002-0000000000000040.wal": 1}, 1 << 20},
	} {
		dir := t.TempDir()
		must(t, os.MkdirAll(filepath.Join(dir, "member", "wal"), 0o700))
		for name, size := range c.files {
			f, err := os.Create(filepath.Join(dir, "member", "wal", name))
			must(t, err)
			must(t, f.Truncate(size))
			must(t, f.Close())
		}
		if size := entrySize(dir); size != c.size {
			t.Errorf("%s: entries of %d bytes, want %d", c.what, size, c.size)
		}
		if n := int64(catchUpEntries(dir, 1<<30)); n < min(catchUpMin, 128<<20/c.size) || n > catchUpMax || n*c.size > 128<<20 {
			t.Errorf("%s: %d entries", c.what, n)
		}
	}
}
