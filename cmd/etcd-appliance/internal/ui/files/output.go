// Package files opens what a command line names for input or output: a file, a pipe, a device, or
// a hyphen for the standard stream.
package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
)

// Standard names standard input or standard output.
const Standard = "-"

// IsStandardOutput reports whether a name stands for standard output.
func IsStandardOutput(name string) bool {
	return slices.Contains([]string{Standard, "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"}, name)
}

// descriptor matches the name of a file that the shell has opened, even if that is a regular one.
var descriptor = regexp.MustCompile(`^(/dev/std(in|err)|(/dev|/proc/self)/fd/\d+)$`)

// Output is where a command writes its result. A file gets its name when it is complete.
type Output struct {
	name   string
	file   datadir.WholeFile
	stream io.Writer // nil for a file
	opened *os.File
}

// Write writes a text. It replaces a file, and keeps its mode.
func Write(ctx context.Context, name string, stdout io.Writer, text string) error {
	o, err := open(ctx, name, stdout)
	if err != nil {
		return err
	}
	defer o.Close()
	if target, err := filepath.EvalSymlinks(name); err == nil { // as a shell does
		o.file.Path = target
	}
	o.file.Mode, o.file.Inherits = 0o644, true
	return o.Write(ctx, func(to io.Writer) error {
		_, err := io.WriteString(to, text)
		return err
	})
}

// Create opens an output for binary data that only its owner may read. It replaces no file, and
// fails immediately if the file cannot be created. The caller closes it.
func Create(ctx context.Context, name string, stdout io.Writer) (*Output, error) {
	o, err := open(ctx, name, stdout)
	if err != nil {
		return nil, err
	}
	o.file.IsNew = true
	if IsTerminal(o.stream) {
		o.Close()
		return nil, cli.UsageError(cli.WithHint(errors.New("binary data is not written to a terminal"), "name a file, or redirect the output"))
	}
	if o.IsStream() {
		return o, nil
	}
	if _, err := os.Lstat(name); err == nil {
		return nil, explain(&fs.PathError{Op: "create", Path: name, Err: fs.ErrExist})
	}
	errWritable := errors.New("the directory is writable")
	if err := o.file.Write(func(io.Writer) error { return errWritable }); !errors.Is(err, errWritable) {
		return nil, err
	}
	return o, nil
}

func open(ctx context.Context, name string, stdout io.Writer) (*Output, error) {
	o := &Output{name: name, file: datadir.WholeFile{Path: name}}
	switch info, err := os.Stat(name); {
	case IsStandardOutput(name):
		o.name, o.stream = "standard output", stdout
	case name == "":
		return nil, cli.UsageError(cli.WithHint(errors.New("the name of the file is empty"), "name a file, or - for standard output"))
	case strings.Contains(name, "://"):
		return nil, cli.UsageError(cli.WithHint(fmt.Errorf("%s is a URL, not a file", name), "use - for standard output, and pipe it: | aws s3 cp - s3://BUCKET/KEY"))
	case err == nil && info.IsDir() || strings.HasSuffix(name, "/"):
		return nil, cli.WithHint(fmt.Errorf("%s names a directory", name), "name a file in it")
	case err == nil && (!info.Mode().IsRegular() || descriptor.MatchString(name)):
		o.opened, err = wait.UnlessInterrupted(ctx, func() (*os.File, error) { return os.OpenFile(name, os.O_WRONLY|os.O_APPEND, 0) })
		o.stream = o.opened
		return o, err
	}
	return o, nil
}

// String returns the name for messages.
func (o *Output) String() string { return o.name }

// IsStream reports whether the output is not a file with a name. Messages then belong on standard error.
func (o *Output) IsStream() bool { return o.stream != nil }

// Dir returns a directory for temporary files of the size of the output.
func (o *Output) Dir() string {
	if o.IsStream() {
		return datadir.LargeTempDir()
	}
	return filepath.Dir(o.name)
}

// Write writes all content. After an error there is no new file, but a stream can have a part.
func (o *Output) Write(ctx context.Context, fill func(io.Writer) error) error {
	write := func(to io.Writer) error {
		_, err := wait.UnlessInterrupted(ctx, func() (any, error) { return nil, fill(to) })
		return err
	}
	if !o.IsStream() {
		return explain(o.file.Write(write))
	}
	if err := write(o.stream); err != nil {
		return fmt.Errorf("the data in %s is incomplete: %w", o, err)
	}
	return nil
}

// Close lets the reader of a pipe see its end.
func (o *Output) Close() {
	if o.opened != nil {
		_ = o.opened.Close() // it buffers nothing
	}
}

func explain(err error) error {
	if errors.Is(err, fs.ErrExist) {
		return cli.WithHint(err, "choose another file")
	}
	return err
}

// IsTerminal reports whether an input or an output is a terminal.
func IsTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}
