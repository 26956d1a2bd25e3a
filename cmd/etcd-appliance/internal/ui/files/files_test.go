package files

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fifo(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "fifo")
	must(t, syscall.Mkfifo(path, 0o600))
	return path
}

func TestWrite_ToStreams(t *testing.T) {
	for _, name := range []string{"-", "/dev/stdout", "/dev/fd/1"} {
		var out strings.Builder
		if err := Write(t.Context(), name, &out, "text"); err != nil || out.String() != "text" {
			t.Errorf("%s: got %q and %v", name, &out, err)
		}
	}
	pipe, done := fifo(t), make(chan error)
	go func() { done <- Write(t.Context(), pipe, nil, "text") }()
	if got, _ := os.ReadFile(pipe); string(got) != "text" || <-done != nil || !IsStream(pipe) {
		t.Errorf("a named pipe has delivered %q", got)
	}
	if err := Write(t.Context(), "/dev/full", nil, "text"); err == nil {
		t.Error("a stream that is cut short is no error")
	}
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Write(interrupted, fifo(t), nil, "text"); !errors.Is(err, context.Canceled) {
		t.Errorf("a pipe without a reader: %v", err)
	}
}

func TestWrite_KeepsLinkAndMode(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, errors.Join(os.WriteFile("file", []byte("old"), 0o600), os.Symlink("file", "link"), Write(t.Context(), "link", nil, "new")))
	info, err := os.Stat("file")
	must(t, err)
	if got, _ := os.ReadFile("file"); string(got) != "new" || info.Mode() != 0o600 {
		t.Errorf("got %q with %s", got, info.Mode())
	}
}

func TestCreate_RefusesBeforeTheWork(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, errors.Join(os.WriteFile("old.db", nil, 0o600), os.Symlink("none", "link")))
	for name, want := range map[string]string{
		"old.db": "already exists", "link": "already exists", ".": "names a directory", "new/": "names a directory", "": "is empty",
		"none/a.db": "none/a.db: no such file", "s3://bucket/a.db": "is a URL",
	} {
		if _, err := Create(t.Context(), name, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", name, err, want)
		}
	}
}

func TestBinaryData_NeedsNoTerminal(t *testing.T) {
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	must(t, err)
	defer terminal.Close()
	_, written := Create(t.Context(), "-", terminal)
	_, read := Open(t.Context(), "-", terminal, t.TempDir())
	if got := fmt.Sprint(written, read); strings.Count(got, "a terminal") != 2 {
		t.Errorf("got %s", got)
	}
}

func TestOpen_ReadsStreamsLikeFiles(t *testing.T) {
	dir, pipe, file := t.TempDir(), fifo(t), filepath.Join(t.TempDir(), "a")
	must(t, os.WriteFile(file, []byte("data"), 0o600))
	go os.WriteFile(pipe, []byte("data"), 0o600)
	for _, name := range []string{"-", "/dev/stdin", pipe, file} {
		in, err := Open(t.Context(), name, strings.NewReader("data"), dir)
		must(t, err)
		got, _ := io.ReadAll(in)
		if left, _ := os.ReadDir(dir); string(got) != "data" || [32]byte(in.SHA256) != sha256.Sum256(got) || len(left) > 0 {
			t.Errorf("%s: got %q, and the files %v", name, got, left)
		}
		in.Close()
	}
	for want, stream := range map[string]io.Reader{
		"standard input is empty": strings.NewReader(""),
		"unexpected EOF":          io.MultiReader(strings.NewReader("da"), iotest.ErrReader(io.ErrUnexpectedEOF)),
	} {
		if _, err := Open(t.Context(), "-", stream, dir); err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
