package unpack

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"
)

var snapshot = []byte(strings.Repeat("\x00", 16) + "\xed\xda\x0c\xed" + strings.Repeat("what etcd has sent", 100))

func compress(format string, content []byte) []byte {
	var b bytes.Buffer
	var w io.WriteCloser = gzip.NewWriter(&b)
	switch format {
	case "zstd":
		w, _ = zstd.NewWriter(&b)
	case "xz":
		w, _ = xz.NewWriter(&b)
	}
	w.Write(content)
	w.Close()
	return b.Bytes()
}

func zipped(files ...[]byte) []byte {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for i, content := range files {
		f, _ := w.Create(fmt.Sprint("/backup/", i))
		f.Write(content)
	}
	w.Close()
	return b.Bytes()
}

func tarred(files ...[]byte) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	w.WriteHeader(&tar.Header{Name: "backup/", Typeflag: tar.TypeDir})
	for i, content := range files {
		w.WriteHeader(&tar.Header{Name: fmt.Sprint("../", i), Size: int64(len(content))})
		w.Write(content)
	}
	w.Close()
	return b.Bytes()
}

// inPlace returns a zstd frame that shows its content at the offsets that it has uncompressed, as
// zstd does by chance. The content must have 13 equal bytes at its start (RFC 8878, 3.1.1.2).
func inPlace(content []byte) []byte {
	const repeated, last, rle = 13, 1, 2
	raw := (len(content)-repeated)<<3 | last
	return append([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, 0x50, repeated<<3 | rle, 0, 0, content[0], byte(raw), byte(raw >> 8), byte(raw >> 16)}, content[repeated:]...)
}

func tarredAs(name string) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	w.WriteHeader(&tar.Header{Name: name, Size: int64(len(snapshot))})
	w.Write(snapshot)
	w.Close()
	return b.Bytes()
}

// try unpacks a file, and fails the test unless the result is the snapshot, or an error and no file.
func try(t *testing.T, dir string, file []byte) error {
	t.Helper()
	path := filepath.Join(dir, "db")
	err := Snapshot(t.Context(), bytes.NewReader(file), path)
	if err == nil {
		if got, _ := os.ReadFile(path); !bytes.Equal(got, snapshot) {
			t.Errorf("the content is %q", got)
		}
		os.Remove(path)
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Fatalf("%s is left after: %v", left[0].Name(), err)
	}
	return err
}

func TestSnapshot_IsFoundOrRefused(t *testing.T) {
	state := []byte(`{"desiredState": {}}`)
	for name, c := range map[string]struct {
		file []byte
		says string
	}{
		"plain":                  {snapshot, ""},
		"gzip":                   {compress("gzip", snapshot), ""},
		"xz":                     {compress("xz", snapshot), ""},
		"zstd":                   {compress("zstd", snapshot), ""},
		"zstd, as in an archive": {append([]byte("\x50\x2a\x4d\x18\x02\x00\x00\x00{}"), compress("zstd", snapshot)...), ""},
		"zstd that shows bbolt":  {inPlace(snapshot), ""},
		"zstd that shows tar":    {inPlace(tarredAs("aaaaaaaaaaaaa.db")), ""},
		"tar that shows bzip2":   {tarredAs("BZh.db"), ""},
		"tar with a long name":   {tarredAs(strings.Repeat("a", 200)), ""},
		"damaged tar":            {append([]byte("x"), tarredAs("a")[1:]...), "damaged"},
		"zip of k3s":             {zipped(snapshot), ""},
		"zip of RKE":             {zipped(snapshot, state), ""},
		"tar.gz":                 {compress("gzip", tarred(state, snapshot, nil)), ""},
		"gzip in tar.xz in zip":  {zipped(compress("xz", tarred(compress("gzip", snapshot)))), ""},
		"five layers":            {zipped(zipped(zipped(zipped(zipped(snapshot))))), "none of its files"},
		"two snapshots":          {zipped(snapshot, snapshot), "unpack it"},
		"no snapshot":            {tarred(state), "none of its files"},
		"truncated gzip":         {compress("gzip", snapshot)[:40], "truncated"},
		"truncated zip":          {zipped(snapshot)[:80], "truncated"},
		"empty":                  {nil, "empty"},
		"zeros":                  {compress("zstd", make([]byte, 1<<24)), "not an etcd snapshot"},
		"expired link":           {[]byte(`<?xml version="1.0"?><Error><Code>AccessDenied</Code></Error>`), "AccessDenied"},
	} {
		t.Run(name, func(t *testing.T) {
			if err := try(t, t.TempDir(), c.file); (err == nil) != (c.says == "") || !strings.Contains(fmt.Sprint(err), c.says) {
				t.Errorf("the error is %v, want %q", err, c.says)
			}
		})
	}
}

func TestSnapshot_NoticesDamageAnywhere(t *testing.T) {
	dir := t.TempDir()
	for _, file := range [][]byte{compress("gzip", tarred(snapshot)), compress("zstd", snapshot), zipped(snapshot)} {
		for at := range file {
			try(t, dir, file[:at])
			flipped := bytes.Clone(file)
			flipped[at] ^= 1 << (at % 8)
			try(t, dir, flipped)
		}
	}
}
