package etcdproc

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Real data directories, damaged in many ways, are distinguished from crashes.
func TestClassify_CorruptData(t *testing.T) {
	t.Parallel()
	for _, minor := range minors(v35, v36, v37) {
		t.Run(minor.String(), func(t *testing.T) {
			t.Parallel()
			seed := stoppedMember(t, minor)
			for name := range damages {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					newMember(t).endsOnDamage(minor, seed, name)
				})
			}
		})
	}
}

// stoppedMember returns a member that has written a log and a database.
func stoppedMember(t *testing.T, minor states.MinorVersion) *member {
	t.Helper()
	servers(t, minor)
	m := newMember(t, func(o *Options) { o.SnapshotCount = 20 })
	m.start(startOf(minor, states.ClusterNew, m, m))
	for range 60 { // so that snapshots are taken, and the database has pages to lose
		m.waitServing()
	}
	must(t, m.Stop())
	m.ended(states.ExitStopped)
	return m
}

// endsOnDamage restarts the member on a damaged copy of other data, and returns why it has ended.
func (m *member) endsOnDamage(minor states.MinorVersion, other *member, damage string) string {
	m.t.Helper()
	must(m.t, os.CopyFS(m.o.DataDir, os.DirFS(other.o.DataDir)))
	damages[damage](m.t, filepath.Join(m.o.DataDir, "member"))
	m.restart(minor)
	return m.ended(states.ExitCorrupt).Detail
}

var damages = map[string]func(t *testing.T, dir string){
	"log, an early entry changed": func(t *testing.T, dir string) { changeEntry(t, logFile(t, dir), bytes.Index) },
	"log, the last entry changed": func(t *testing.T, dir string) { changeEntry(t, logFile(t, dir), bytes.LastIndex) },
	"database, header changed": func(t *testing.T, dir string) {
		change(t, filepath.Join(dir, "snap", "db"), 0, bytes.Repeat([]byte("damaged!"), 1024))
	},
	"database, pages zeroed": func(t *testing.T, dir string) {
		change(t, filepath.Join(dir, "snap", "db"), 8192, make([]byte, 1<<20))
	},
	"database, cut short in its header": func(t *testing.T, dir string) {
		must(t, os.Truncate(filepath.Join(dir, "snap", "db"), 2000))
	},
	"database, cut short": func(t *testing.T, dir string) {
		must(t, os.Truncate(filepath.Join(dir, "snap", "db"), 8192))
	},
	"database, emptied": func(t *testing.T, dir string) {
		must(t, os.Truncate(filepath.Join(dir, "snap", "db"), 0))
	},
	"database, gone": func(t *testing.T, dir string) {
		must(t, os.Remove(filepath.Join(dir, "snap", "db")))
	},
}

func logFile(t *testing.T, dir string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, "wal", "*.wal"))
	must(t, err)
	return found[0]
}

// changeEntry changes what was put. Other damage to a log can pass for a write that was torn by a crash, which etcd repairs.
func changeEntry(t *testing.T, path string, index func(s, sep []byte) int) {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	change(t, path, index(data, []byte("value")), []byte("VALUE"))
}

func change(t *testing.T, path string, at int, to []byte) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt(to, int64(at))
	must(t, err)
	must(t, f.Close())
}
