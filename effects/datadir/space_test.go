package datadir

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestSpace(t *testing.T) {
	d, err := New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	free, size := d.Space()
	if free == 0 || size < free {
		t.Errorf("%d bytes of %d are free", free, size)
	}
	out, err := exec.Command("df", "--block-size=1", "--output=size", d.root).Output()
	if err != nil {
		t.Fatal("df does not report the size of the disk: ", err)
	}
	if _, reported, _ := strings.Cut(string(out), "\n"); strings.TrimSpace(reported) != fmt.Sprint(size) {
		t.Errorf("the disk has %d bytes, and df reports %s", size, reported)
	}
}

func TestSpace_MissingDirectory(t *testing.T) {
	if free, size := Peek(filepath.Join(t.TempDir(), "none")).Space(); free != 0 || size != 0 {
		t.Errorf("%d bytes of %d are free", free, size)
	}
}
