package compat

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// built returns a file that make compat has built from the source of a release.
func built(t *testing.T, release, name string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED with -short: it needs a build of the release")
	}
	file := filepath.Join(Checkout(t), ".cache", "released", release, name)
	if _, err := os.Stat(file); err != nil {
		t.Skipf("SKIPPED: %v; make compat builds it", err)
	}
	return file
}

func TestAPI_IsCompatible(t *testing.T) {
	const module = "github.com/etcd-appliance/etcd-appliance"
	apidiff := filepath.Join(Checkout(t), ".cache", "tools", "apidiff") // make released builds it
	for _, release := range append(Releases(t), first) {
		cmd := exec.CommandContext(t.Context(), apidiff, "-m", "-incompatible", built(t, release, "api"), module)
		var stderr bytes.Buffer
		cmd.Dir, cmd.Stderr = Checkout(t), &stderr
		out, err := cmd.Output() // the exit code is 0 if there are changes
		if err != nil {
			t.Fatalf("apidiff: %v\n%s", err, &stderr)
		}
		var changes []string
		for line := range strings.Lines(string(out)) {
			changes = append(changes, strings.TrimPrefix(strings.TrimSpace(line), "- "))
		}
		part := "api"
		if release == first {
			part = first + ".api"
		}
		Refuse(t, part, release, changes)
	}
}
