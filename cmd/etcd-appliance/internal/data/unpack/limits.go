package unpack

import (
	"archive/zip"
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"
	"github.com/ulikunitz/xz/lzma"
)

// A file of a few bytes can ask for gigabytes. The other formats cannot: gzip has a window of 32 KiB,
// bzip2 has blocks of 900 kB, and package tar reads headers of up to 1 MiB.
const (
	// largestWindow equals the window of zstd --long, and is twice the dictionary of xz -9.
	largestWindow = 128 << 20
	// largestIndex is for the list of files in a zip file, which takes five times as much in memory.
	largestIndex = 4 << 20
)

var (
	errWindow = fmt.Errorf("it needs more than %d MiB of memory to decompress: unpack it first", largestWindow>>20)
	errIndex  = fmt.Errorf("its list of files exceeds %d MiB: unpack it first", largestIndex>>20)
)

func newZstdReader(in io.Reader) (*zstd.Decoder, error) {
	return zstd.NewReader(in, zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(largestWindow))
}

// exceedsWindow reports whether a decompressor has refused a file because of [largestWindow].
func exceedsWindow(err error) bool {
	return errors.Is(err, errWindow) || errors.Is(err, zstd.ErrWindowSizeExceeded) || errors.Is(err, zstd.ErrDecoderSizeExceeded)
}

func newXZReader(in *bufio.Reader) (io.Reader, error) { return xz.NewReader(&xzGuard{in: in}) }

// xzGuard keeps block headers with a large dictionary from package xz, which has no limit. Each block
// has its own. That package reads the byte with a header's size, and then exactly the rest
// (format.go readBlockHeader). A second parser could be led to look for the blocks elsewhere.
type xzGuard struct {
	in   *bufio.Reader
	last byte // that was read
}

func (g *xzGuard) Read(p []byte) (int, error) {
	if g.last > 0 && len(p) == 4*int(g.last)+3 {
		rest, err := g.in.Peek(len(p))
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		if err == nil && dictionaryOf(append([]byte{g.last}, rest...)) > largestWindow {
			return 0, errWindow
		}
	}
	n, err := g.in.Read(p)
	if n > 0 {
		g.last = p[n-1]
	}
	return n, err
}

// dictionaryOf returns the dictionary size in a block header, or 0 if it is no valid one (The .xz File
// Format, section 3.1).
func dictionaryOf(header []byte) int64 {
	const hasCompressedSize, hasSize, lzma2 = 0x40, 0x80, 0x21
	end := len(header) - crc32.Size
	if crc32.ChecksumIEEE(header[:end]) != binary.LittleEndian.Uint32(header[end:]) {
		return 0
	}
	flags, fields := header[1], header[2:end]
	number := func() uint64 {
		n, size := binary.Uvarint(fields)
		fields = fields[max(size, 0):]
		return n
	}
	if flags&hasCompressedSize != 0 {
		number()
	}
	if flags&hasSize != 0 {
		number()
	}
	if number() != lzma2 || len(fields) < 2 { // package xz refuses all other filters
		return 0
	}
	size, _ := lzma.DecodeDictCap(fields[1])
	return size
}

func newZipReader(file io.ReaderAt, size int64) (*zip.Reader, error) {
	limited := &limitedIndex{file: file, left: largestIndex}
	files, err := zip.NewReader(limited, size)
	limited.left = math.MaxInt64 // for the content
	return files, err
}

// limitedIndex is a zip file of which only some bytes may be read.
type limitedIndex struct {
	file io.ReaderAt
	left int64
}

func (l *limitedIndex) ReadAt(p []byte, at int64) (int, error) {
	l.left -= int64(len(p))
	if l.left < 0 {
		return 0, errIndex
	}
	return l.file.ReadAt(p, at)
}
