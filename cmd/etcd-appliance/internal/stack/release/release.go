// Package release provides the archive that instances install: from a file, from a URL, or built
// with the Go toolchain.
package release

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// The files without which an instance cannot start, below the archive's top directory.
const (
	daemonFile = "usr/bin/etcd-appliance"
	unitFile   = "usr/lib/systemd/system/etcd-appliance.service"
)

// mostBytes is four times the size of a release, and fits into one PutObject.
const mostBytes = 1 << 30

// Archive is a release on this machine. The caller closes it.
type Archive struct {
	File   *os.File
	SHA256 string
	Arch   string   // amd64 or arm64
	Minors []string // of etcd
}

// Close releases the file.
func (a *Archive) Close() { _ = a.File.Close() }

// Open returns the release in a file, or at an https:// or s3:// URL.
func Open(ctx context.Context, location string) (*Archive, error) {
	a, err := store(func(to io.Writer) error {
		return archive.WhileMoving(ctx, archive.OperatorStall, func(ctx context.Context, m archive.Movement) error {
			from, err := read(ctx, location)
			if err != nil {
				return err
			}
			defer from.Close()
			n, err := io.Copy(m.Writer(to), io.LimitReader(from, mostBytes+1))
			if n > mostBytes {
				return errors.New("it is larger than 1 GiB")
			}
			return err
		})
	})
	if err != nil {
		return nil, cli.WithHint(fmt.Errorf("the release %s: %w", location, err),
			"use a file such as etcd-appliance_0.1_linux_amd64.tar.gz, or its https:// or s3:// URL")
	}
	return a, nil
}

func read(ctx context.Context, location string) (io.ReadCloser, error) {
	switch scheme, _, isURL := strings.Cut(location, "://"); {
	case !isURL:
		return os.Open(location)
	case scheme == "s3":
		bucket, key := archive.SplitURL(location)
		client, err := awsclient.ForBucket(ctx, bucket)
		if err != nil {
			return nil, err
		}
		key = strings.TrimSuffix(key, "/")
		out, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
		if err != nil {
			return nil, err
		}
		return out.Body, nil
	case scheme != "https": // root unpacks it over /
		return nil, fmt.Errorf("%s:// is not supported", scheme)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, location, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept-Encoding", "identity") // net/http would decompress a Content-Encoding
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, errors.Join(errors.New(response.Status), response.Body.Close())
	}
	return response.Body, nil
}

// store keeps a release in a file without a name, so that what is checked is what is uploaded.
func store(write func(io.Writer) error) (*Archive, error) {
	file, err := os.CreateTemp("", "etcd-appliance-release-")
	if err != nil {
		return nil, err
	}
	a, sum := &Archive{File: file}, sha256.New()
	if err = os.Remove(file.Name()); err == nil {
		err = write(io.MultiWriter(file, sum))
	}
	if err == nil {
		err = a.inspect(io.NewSectionReader(file, 0, mostBytes))
	}
	if err != nil {
		a.Close()
		return nil, err
	}
	a.SHA256 = fmt.Sprintf("%x", sum.Sum(nil))
	return a, nil
}

// inspect finds here what an instance would find only after it was launched.
func (a *Archive) inspect(from io.Reader) error {
	unpacked, err := gzip.NewReader(from)
	if err != nil {
		return fmt.Errorf("it is not a .tar.gz file: %w", err)
	}
	hasUnit := false
	for files := tar.NewReader(unpacked); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("it is damaged: %w", err)
		}
		_, name, _ := strings.Cut(header.Name, "/") // as tar --strip-components=1
		isServer, _ := path.Match("opt/etcd/*.*/etcd", name)
		switch {
		case name == daemonFile:
			a.Arch = architectureOf(files)
		case name == unitFile:
			hasUnit = true
		case isServer:
			a.Minors = append(a.Minors, path.Base(path.Dir(name)))
		}
	}
	switch _, err := io.Copy(io.Discard, io.LimitReader(unpacked, mostBytes)); { // gzip's checksum is at the end
	case err != nil:
		return fmt.Errorf("it is damaged: %w", err)
	case a.Arch == "":
		return errors.New("it has no " + daemonFile + " for Linux")
	case !hasUnit:
		return errors.New("it has no " + unitFile)
	}
	return nil
}

// architectureOf reads the header of an ELF file.
func architectureOf(program io.Reader) string {
	var header elf.Header64
	if binary.Read(program, binary.LittleEndian, &header) != nil || string(header.Ident[:4]) != elf.ELFMAG {
		return ""
	}
	return map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64"}[elf.Machine(header.Machine)]
}
