// Package unpack finds an etcd snapshot in a file, however tools and people have packed it.
package unpack

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/klauspost/compress/zstd"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// mostLayers allows for a compressed snapshot in a compressed tar file in a zip file.
const mostLayers = 4

// ErrNoSnapshot is returned for a file with other content.
var ErrNoSnapshot = errors.New("it is not an etcd snapshot")

// Snapshot writes the only snapshot that a file contains to a path. It goes by content, not by
// names, and writes nothing else: so a small file of other content cannot fill the disk.
func Snapshot(ctx context.Context, file io.Reader, path string) error {
	u := unpacker{ctx: ctx, path: path}
	err := u.unpack(file, "", 0)
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) || errors.Is(err, zip.ErrFormat) {
		err = fmt.Errorf("it is truncated or damaged: %w", err)
	}
	if exceedsWindow(err) {
		err = errWindow
	}
	if err != nil && u.found {
		return errors.Join(err, os.Remove(path))
	}
	return err
}

type unpacker struct {
	ctx   context.Context
	path  string
	found bool
	name  string // of the entry that was found
}

func (u *unpacker) unpack(from io.Reader, name string, layers int) error {
	in := bufio.NewReaderSize(interruptible{u.ctx, from}, 64<<10)
	start, err := in.Peek(512)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	has := func(at int, magic string) bool { return bytes.HasPrefix(start[min(at, len(start)):], []byte(magic)) }
	var content io.Reader
	switch {
	// A format that stores data uncompressed shows the magic of its content, at any offset. So a
	// magic that is not at the start counts only with the rest of its header.
	case has(0, "\x00\x00\x00\x00\x00\x00\x00\x00") && has(16, "\xed\xda\x0c\xed"): // page 0 of bbolt
		return u.write(in, name)
	case len(start) == 0:
		return fmt.Errorf("%w: it is empty", ErrNoSnapshot)
	case layers == mostLayers:
		return fmt.Errorf("%w: it is packed more than %d times", ErrNoSnapshot, mostLayers)
	case has(257, "ustar") && isTarHeader(start):
		return u.untar(in, layers+1)
	case has(0, "PK\x03\x04"):
		return u.unzip(in, layers+1)
	case has(0, "\x1f\x8b"):
		content, err = gzip.NewReader(in)
	case has(0, "BZh"):
		content, err = bzip2.NewReader(in), nil
	case has(0, "\xfd7zXZ\x00"):
		content, err = newXZReader(in)
	case has(0, "\x28\xb5\x2f\xfd"), has(1, "\x2a\x4d\x18"): // a frame, or a skippable one as in an archive
		var decoder *zstd.Decoder
		if decoder, err = newZstdReader(in); err == nil {
			defer decoder.Close()
			content = decoder
		}
	case has(257, "ustar"):
		return fmt.Errorf("it is damaged: %w", tar.ErrHeader)
	case bytes.Contains(start, []byte("<Error>")):
		_, page, _ := bytes.Cut(start, []byte("<Error>"))
		return fmt.Errorf("%w, but the error page of a failed download: %.100q", ErrNoSnapshot, page)
	default:
		return fmt.Errorf("%w: it starts with %.20q", ErrNoSnapshot, start)
	}
	if err != nil {
		return err
	}
	return u.unpack(content, name, layers+1)
}

// isTarHeader reports whether a block has the checksum of a tar header.
func isTarHeader(block []byte) bool {
	_, err := tar.NewReader(bytes.NewReader(block)).Next()
	return !errors.Is(err, tar.ErrHeader)
}

func (u *unpacker) write(in io.Reader, name string) error {
	if u.found {
		return fmt.Errorf("it has several snapshots, such as %q and %q: unpack it, and name one", u.name, name)
	}
	out, err := os.OpenFile(u.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	u.found, u.name = true, name
	return errors.Join(archive.CopyToStage(out, in), out.Close())
}

// entry unpacks one of several files, which need not be a snapshot: RKE adds the cluster's state.
func (u *unpacker) entry(in io.Reader, name string, layers int) error {
	if err := u.unpack(in, name, layers); !errors.Is(err, ErrNoSnapshot) {
		return err
	}
	return nil
}

// afterEntries returns an error if no entry was a snapshot.
func (u *unpacker) afterEntries() error {
	if !u.found {
		return fmt.Errorf("%w, and none of its files is one", ErrNoSnapshot)
	}
	return nil
}

func (u *unpacker) untar(in io.Reader, layers int) error {
	for files := tar.NewReader(in); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.Copy(io.Discard, in) // the checksum of the compression follows
			return errors.Join(err, u.afterEntries())
		}
		if err == nil {
			err = u.entry(files, h.Name, layers)
		}
		if err != nil {
			return err
		}
	}
}

// unzip stores the file first, because its index is at the end.
func (u *unpacker) unzip(in io.Reader, layers int) error {
	spool, err := archive.TempFile(filepath.Dir(u.path))
	if err != nil {
		return err
	}
	defer spool.Close()
	size, err := io.Copy(spool, in)
	if err != nil {
		return err
	}
	files, err := newZipReader(spool, size)
	if err != nil {
		return err
	}
	for _, f := range files.File {
		content, err := f.Open()
		if err == nil {
			err = errors.Join(u.entry(content, f.Name, layers), content.Close())
		}
		if err != nil {
			return err
		}
	}
	return u.afterEntries()
}

// interruptible is a reader that fails once its context has ended.
type interruptible struct {
	ctx context.Context
	in  io.Reader
}

func (r interruptible) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.in.Read(p)
}
