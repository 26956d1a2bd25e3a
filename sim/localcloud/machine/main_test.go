package machine_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

// The tests run only if MACHINES is set, as by make machine-test. With MACHINES=keep the machines run until Ctrl-C.
var (
	mode       = os.Getenv("MACHINES")
	skipReason = "SKIPPED: machines take minutes and need root: run make machine-test"
	cloud      *machine.Cloud
	// product is the program in the archive that the machines install; checksum is the checksum of the archive.
	product, checksum string
	release           string // the archive
	previous          string // daemon of the release before
)

func TestMain(m *testing.M) {
	if mode == "" {
		os.Exit(m.Run())
	}
	if err := machine.Missing(); err != nil {
		skipReason = "SKIPPED: THIS HOST CANNOT RUN MACHINES:\n" + err.Error()
		fmt.Println(skipReason)
		os.Exit(m.Run())
	}
	cache, err := filepath.Abs("../../../.cache")
	check(err)
	dir, status, err := machine.Isolate(filepath.Join(cache, "machines"))
	check(err)
	if dir == "" {
		os.Exit(status)
	}
	skipReason = ""
	cloud, err = start(cache, dir)
	check(err)
	status = m.Run()
	if mode == "keep" {
		cloud.Do(func(c *awsfake.Cloud) {
			for _, i := range c.Instances() {
				fmt.Println(i.ID, i.PrivateIP, i.Group, i.State, i.Lifecycle)
			}
		})
		fmt.Println("The machines run until Ctrl-C. To log in to one: sim/localcloud/machine/enter.sh INSTANCE-ID")
		select {} // Isolate handles the signal
	}
	os.Exit(status) // this ends all machines
}

// long starts a test that takes minutes. It runs beside others, as far as -parallel allows.
func long(t *testing.T) {
	t.Helper()
	if skipReason != "" {
		t.Skip(skipReason)
	}
	t.Parallel()
}

// alone starts a long test that needs an account to itself. It runs the test again in a process
// with another cloud, and reports whether this is that process.
func alone(t *testing.T) bool {
	t.Helper()
	const marker = "MACHINES_ALONE"
	if os.Getenv(marker) == t.Name() {
		return true
	}
	long(t)
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.v", "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
	cmd.Env = append(machine.Outside(os.Environ()), marker+"="+t.Name())
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
	return false
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "machines:", err)
		os.Exit(1)
	}
}

// findArchive returns the release archive: ARCHIVE, or the only one in dist.
func findArchive(dist string) (string, error) {
	found := []string{os.Getenv("ARCHIVE")}
	if found[0] == "" {
		found, _ = filepath.Glob(filepath.Join(dist, "etcd-appliance_*_linux_*.tar.gz")) // the pattern is not malformed
	}
	if len(found) != 1 {
		return "", fmt.Errorf("found %d release archives in %s, want 1: run make machine-test", len(found), dist)
	}
	data, err := os.ReadFile(found[0])
	checksum = fmt.Sprintf("%x", sha256.Sum256(data))
	return found[0], err
}

func start(cache, dir string) (*machine.Cloud, error) {
	archive, err := findArchive(filepath.Join(cache, "dist"))
	if err != nil {
		return nil, err
	}
	release, product, previous = archive, filepath.Join(dir, "etcd-appliance"), filepath.Join(cache, "machines", "previous")
	file, err := os.OpenFile(product, os.O_CREATE|os.O_WRONLY, 0o700)
	if err != nil {
		return nil, err
	}
	unpack := exec.Command("tar", "-xzOf", archive, "--wildcards", "*/usr/bin/etcd-appliance")
	unpack.Stdout = file
	if err := unpack.Run(); err != nil {
		return nil, fmt.Errorf("unpack %s: %w", archive, err)
	}
	if err := file.Close(); err != nil {
		return nil, err
	}
	return machine.Start(machine.Options{
		Dir: dir, Base: filepath.Join(cache, "machines", "base"), Files: "root", Archive: archive, Previous: previous,
		Warn: func(err error) { fmt.Fprintln(os.Stderr, "local cloud:", err) },
	})
}
