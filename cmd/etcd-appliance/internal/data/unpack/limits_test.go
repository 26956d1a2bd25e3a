package unpack

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/ulikunitz/xz"
)

// The codes of dictionary sizes in xz.
const xz64MiB, xz128MiB, xz192MiB, xz1536MiB = 28, 30, 31, 37

// xzWith returns the snapshot in two blocks, of which one declares a dictionary.
func xzWith(block int, dictionary byte) []byte {
	var b bytes.Buffer
	w, _ := xz.WriterConfig{BlockSize: int64(len(snapshot) - 100)}.NewWriter(&b)
	w.Write(snapshot)
	w.Close()
	file, start := b.Bytes(), []byte{2, 0, 0x21, 1}
	header := file[[]int{bytes.Index(file, start), bytes.LastIndex(file, start)}[block]:]
	header[4] = dictionary
	binary.LittleEndian.PutUint32(header[8:], crc32.ChecksumIEEE(header[:8]))
	return file
}

// zstdWith returns the snapshot in a frame with a window of a power of two.
func zstdWith(power byte) []byte {
	file := inPlace(snapshot)
	file[5] = (power - 10) << 3
	return file
}

func zipWithLongIndex() []byte {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for range 2 * largestIndex / 60_000 {
		w.CreateHeader(&zip.FileHeader{Name: "f", Comment: strings.Repeat("c", 60_000)})
	}
	w.Close()
	return b.Bytes()
}

func TestSnapshot_LimitsMemory(t *testing.T) {
	const tooMuch = "more than 128 MiB of memory"
	oneSegment := []byte("\x28\xb5\x2f\xfd\xa0\x00\x00\x00\x10\x01\x00\x00") // of 256 MiB, which is its window
	for name, c := range map[string]struct {
		file []byte
		says string
	}{
		"xz -9":               {xzWith(0, xz64MiB), ""},
		"xz at the limit":     {xzWith(1, xz128MiB), ""},
		"xz above it":         {xzWith(0, xz192MiB), tooMuch},
		"xz with 1.5 GiB":     {xzWith(0, xz1536MiB), tooMuch},
		"xz, a later block":   {xzWith(1, xz1536MiB), tooMuch},
		"xz, a later stream":  {slices.Concat(compress("xz", snapshot), xzWith(0, xz1536MiB)), tooMuch},
		"xz in tar in gzip":   {compress("gzip", tarred(xzWith(0, xz1536MiB))), tooMuch},
		"zstd --long":         {zstdWith(27), ""},
		"zstd --long=28":      {zstdWith(28), tooMuch},
		"zstd --long=31":      {zstdWith(31), tooMuch},
		"zstd, a later frame": {slices.Concat(zstdWith(20), zstdWith(28)), tooMuch},
		"zstd in one segment": {oneSegment, tooMuch},
		"zip with many files": {zipWithLongIndex(), "list of files exceeds 4 MiB"},
	} {
		t.Run(name, func(t *testing.T) {
			if err := try(t, t.TempDir(), c.file); (err == nil) != (c.says == "") || !strings.Contains(fmt.Sprint(err), c.says) {
				t.Errorf("the error is %v, want %q", err, c.says)
			}
		})
	}
}
