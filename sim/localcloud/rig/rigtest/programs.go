package rigtest

import (
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// Daemon returns the path of etcd-appliance: EA_BIN, which make sets, or else a new build.
func Daemon(t *testing.T) string {
	t.Helper()
	return program(t, "etcd-appliance", "EA_BIN")
}

// Dev returns the path of the program of cmd/dev: EA_DEV, which make sets, or else a new build.
func Dev(t *testing.T) string {
	t.Helper()
	return program(t, "dev", "EA_DEV")
}

var (
	building sync.Mutex
	programs = map[string]string{} // paths by name
)

// program also makes Go's test cache depend on the program. The cache knows only the files of the
// module that the test's own process has looked at, and not those that a subprocess runs or reads.
func program(t *testing.T, name, variable string) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	if programs[name] != "" {
		return programs[name]
	}
	path := os.Getenv(variable)
	if path == "" {
		path = build(t, name)
	} else if _, err := os.Stat(path); err != nil || !filepath.IsAbs(path) {
		t.Fatalf("%s=%s is not the absolute path of a program: %v", variable, path, err)
	}
	programs[name] = path
	return path
}

// build renames the binary into place, because the tests of another package may be running the old
// one. Each value of GOFLAGS has its own directory, because it can name the overlay of a planted bug.
func build(t *testing.T, name string) string {
	t.Helper()
	root := checkout(t)
	lookAtSources(t, root)
	flags := crc32.ChecksumIEEE([]byte(os.Getenv("GOFLAGS")))
	binary := filepath.Join(root, ".cache", "test", fmt.Sprint(flags), name)
	next := fmt.Sprintf("%s.%d", binary, os.Getpid())
	cmd := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-tags", "grpcnotrace", "-ldflags", "-s -w",
		"-o", next, "./cmd/"+name)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	if err := os.Rename(next, binary); err != nil {
		t.Fatal(err)
	}
	return binary
}

// lookAtSources lists each directory of the source. The test cache then records the size and the time
// of each file in it.
func lookAtSources(t *testing.T, root string) {
	t.Helper()
	pass := func(_ string, _ fs.DirEntry, err error) error { return err }
	for _, name := range []string{"agent", "cmd", "docs", "effects", "sim", "states", "go.mod"} {
		if err := filepath.WalkDir(filepath.Join(root, name), pass); err != nil {
			t.Fatal(err)
		}
	}
}
