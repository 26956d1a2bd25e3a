package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// contentsOf returns the entries of a directory with their content.
func contentsOf(dir string) string {
	var list []string
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		text, _ := os.ReadFile(filepath.Join(dir, e.Name()))
		list = append(list, e.Name()+"="+string(text))
	}
	return strings.Join(list, " ")
}

func TestWholeFile_SurvivesSignals(t *testing.T) {
	if path := os.Getenv("WHOLE_FILE"); path != "" {
		signal, _ := strconv.Atoi(os.Getenv("WHOLE_FILE_SIGNAL"))
		if _, _, err := Scratch(filepath.Dir(path)); err != nil {
			t.Fatal(err)
		}
		t.Fatal(WholeFile{Path: path}.Write(func(to io.Writer) error {
			fmt.Fprint(to, "half")
			_ = syscall.Kill(os.Getpid(), syscall.Signal(signal))
			select {}
		}))
	}
	dir := t.TempDir()
	if err := WriteFile(filepath.Join(dir, "old"), []byte("kept")); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"old", "new"} {
		for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} { // nohup would ignore SIGHUP
			cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
			cmd.Env = append(os.Environ(), "WHOLE_FILE="+filepath.Join(dir, name), fmt.Sprintf("WHOLE_FILE_SIGNAL=%d", signal))
			out, _ := cmd.CombinedOutput()
			got := contentsOf(dir)
			if !strings.HasSuffix(got, " old=kept") || strings.Contains(got, " new=") || strings.Count(got, partialPrefix) != 2 || !strings.Contains(got, "=half") {
				t.Errorf("%s after %s: %s, want the old file, and the leftovers of only one process\n%s", name, signal, got, out)
			}
		}
	}
	if err := WriteFile(filepath.Join(dir, "new"), []byte("all")); err != nil || contentsOf(dir) != "new=all old=kept" {
		t.Errorf("got %s and %v, want no leftovers", contentsOf(dir), err)
	}
}

func TestWholeFile_LeavesNothingAfterAnError(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a")
	if err := (WholeFile{Path: path}).Write(func(io.Writer) error { return syscall.ENOSPC }); !errors.Is(err, syscall.ENOSPC) || contentsOf(dir) != "" {
		t.Errorf("got %v and %s", err, contentsOf(dir))
	}
	err := WholeFile{Path: path, IsNew: true}.Write(func(io.Writer) error { return WriteFile(path, []byte("other")) })
	if !errors.Is(err, fs.ErrExist) || contentsOf(dir) != "a=other" {
		t.Errorf("got %v and %s, want that a file which appears meanwhile stays", err, contentsOf(dir))
	}
	if err := WriteFile(filepath.Join(dir, "none", "b"), nil); err == nil || strings.Contains(err.Error(), partialPrefix) {
		t.Errorf("got %v, want an error that names only the file", err)
	}
}

func TestWholeFile_SparesOtherWriters(t *testing.T) {
	dir := t.TempDir()
	scratch, remove, err := Scratch(dir)
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	for i := range 4 {
		all.Go(func() {
			for range 20 {
				if err := WriteFile(filepath.Join(dir, strconv.Itoa(i)), []byte("x")); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	if !exists(scratch) {
		t.Error("a directory in use was deleted")
	}
	remove()
	if got := contentsOf(dir); got != "0=x 1=x 2=x 3=x" {
		t.Errorf("got %s", got)
	}
}
