package release

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

func TestOpen_ReadsArchitectureAndVersions(t *testing.T) {
	a, err := Open(t.Context(), rigtest.Release(t, "1"))
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	if a.Arch != "amd64" || strings.Join(a.Minors, " ") != "3.5 3.6 3.7" || len(a.SHA256) != 64 {
		t.Errorf("%+v", a)
	}
}

func packed(t *testing.T, tree fs.FS) []byte {
	var out bytes.Buffer
	if err := Pack(&out, "etcd-appliance", tree); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestOpen_RefusesWhatNoInstanceCanInstall(t *testing.T) {
	good, _ := os.ReadFile(rigtest.Release(t, "1"))
	flipped := bytes.Clone(good)
	flipped[len(flipped)-6]++
	for _, c := range []struct {
		content []byte
		want    string
	}{
		{nil, "not a .tar.gz"},
		{[]byte("<html>Not Found</html>"), "not a .tar.gz"},
		{good[:len(good)/2], "damaged"},
		{flipped, "damaged"},
		{packed(t, fstest.MapFS{daemonFile: {Data: bytes.Repeat([]byte("\xcf\xfa\xed\xfe"), 20)}, unitFile: {}}), "for Linux"},
	} {
		file := filepath.Join(t.TempDir(), "file")
		os.WriteFile(file, c.content, 0o600)
		if _, err := Open(t.Context(), file); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v, want %s", err, c.want)
		}
	}
	if _, err := Open(t.Context(), "http://127.0.0.1:9/release.tar.gz"); err == nil || !strings.Contains(err.Error(), "not supported") {
		t.Errorf("a URL without TLS: %v", err)
	}
}

func TestPack_DependsOnlyOnContent(t *testing.T) {
	tree := func(content string, mode fs.FileMode, at time.Time) fs.FS {
		return fstest.MapFS{daemonFile: {Data: []byte(content), Mode: mode, ModTime: at}, unitFile: {Mode: mode, ModTime: at}}
	}
	first := packed(t, tree("a", 0o700, time.Now()))
	if !bytes.Equal(first, packed(t, tree("a", 0o775, time.Now().Add(time.Hour)))) || bytes.Equal(first, packed(t, tree("b", 0o700, time.Now()))) {
		t.Error("the archive depends on times or modes, or not on the content")
	}
}

func TestPack_MakesOnlyProgramsExecutable(t *testing.T) {
	want := map[string]int64{
		daemonFile: 0o755, "opt/etcd/3.7/etcd": 0o755, "etcd-appliance": 0o755,
		unitFile: 0o644, "usr/share/doc/etcd-appliance/README.md": 0o644, "LICENSE": 0o644,
	}
	tree := fstest.MapFS{}
	for name := range want {
		tree[name] = &fstest.MapFile{Mode: 0o700}
	}
	unpacked, err := gzip.NewReader(bytes.NewReader(packed(t, tree)))
	if err != nil {
		t.Fatal(err)
	}
	got, files := map[string]int64{}, tar.NewReader(unpacked)
	for header, err := files.Next(); err == nil; header, err = files.Next() {
		if header.Typeflag == tar.TypeReg {
			got[strings.TrimPrefix(header.Name, "etcd-appliance/")] = header.Mode
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("the modes are %v, want %v", got, want)
	}
}

func TestPrograms_HaveModules(t *testing.T) {
	for _, p := range programs() {
		if _, err := os.Stat("../../../../.." + p.module + "/go.mod"); err != nil {
			t.Error(err)
		}
	}
}
