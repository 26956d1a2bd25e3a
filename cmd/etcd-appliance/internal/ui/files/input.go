package files

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// IsStandardInput reports whether a name stands for standard input.
func IsStandardInput(name string) bool {
	return slices.Contains([]string{Standard, "/dev/stdin", "/dev/fd/0", "/proc/self/fd/0"}, name)
}

// IsStream reports whether an input can be read only once, or its name does not identify it.
func IsStream(name string) bool {
	info, err := os.Stat(name)
	return name == Standard || descriptor.MatchString(name) || err == nil && !info.Mode().IsRegular() && !info.IsDir()
}

// Input is binary data that can be read several times.
type Input struct {
	*io.SectionReader
	io.Closer
	Name   string // for messages
	SHA256 []byte
}

// Open reads an input to its end. A stream is kept in a file without a name in a directory.
func Open(ctx context.Context, name string, stdin io.Reader, dir string) (*Input, error) {
	return wait.UnlessInterrupted(ctx, func() (*Input, error) {
		if IsStandardInput(name) {
			return spool("standard input", stdin, dir)
		}
		file, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		if !IsStream(name) {
			return read(name, file, file)
		}
		defer file.Close()
		return spool(name, file, dir)
	})
}

func spool(name string, stream io.Reader, dir string) (*Input, error) {
	if IsTerminal(stream) {
		return nil, cli.UsageError(cli.WithHint(errors.New("binary data is not read from a terminal"), "name a file, or redirect the input"))
	}
	file, err := archive.TempFile(dir)
	if err != nil {
		return nil, err
	}
	return read(name, io.TeeReader(stream, file), file)
}

// read reads content that a file then has, and closes the file after an error.
func read(name string, content io.Reader, file interface {
	io.ReaderAt
	io.Closer
}) (*Input, error) {
	sum := sha256.New()
	size, err := io.Copy(sum, content)
	if err == nil && size == 0 {
		err = fmt.Errorf("%s is empty", name)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &Input{io.NewSectionReader(file, 0, size), file, name, sum.Sum(nil)}, nil
}
