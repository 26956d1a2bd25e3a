package snapshot

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/files"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
)

// Send restores a snapshot through an instance. It uploads the file, unless the argument is a URL.
func Send(ctx context.Context, c *command.Call) error {
	if len(c.Args) == 0 || cluster.IsURL(c.Args[0]) {
		return c.Send(ctx, c.Out, c.Line())
	}
	store, err := transit(ctx, c, "copy the file to an instance, and run the command there: "+docs.Pages+"operations.md#log-in-to-an-instance")
	if err != nil {
		return err
	}
	in, err := openArgument(ctx, c, datadir.LargeTempDir())
	if err != nil {
		return err
	}
	defer in.Close()
	id := in.SHA256 // so that the same data resumes the same restore
	if c.DryRun {
		id = randomID() // a restore of the same file may be running, and keeps its own upload
		defer discard(ctx, c, store, id)
	}
	c.Args[0] = uploadURL(store, id)
	c.Note("uploading %s to %s", in.Name, c.Args[0])
	if err := upload(ctx, store, archive.UploadName(id), in.Name, in.SectionReader); err != nil {
		return err
	}
	return c.Send(ctx, c.Out, c.Line())
}

// randomID returns the ID of an upload that only one command uses.
func randomID() []byte {
	id := make([]byte, 32)
	_, _ = rand.Read(id) // it never fails
	return id
}

func uploadURL(store *archive.Bucket, id []byte) string {
	return cluster.ArchiveURL(store) + "/" + archive.UploadName(id)
}

// discard deletes the upload of a [randomID], also after an interruption.
func discard(ctx context.Context, c *command.Call, store *archive.Bucket, id []byte) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 20*time.Second)
	defer cancel()
	if err := connect.DeleteUpload(ctx, store, id); err != nil {
		c.Note("warning: cannot delete %s, so it stays until it expires: %v", uploadURL(store, id), err)
	}
}

// OpenStream reads the snapshot of a command on an instance, if that is a stream. Otherwise it
// returns nil. The copy is on the data volume, and disappears with the process.
func OpenStream(ctx context.Context, c *command.Call) (*files.Input, error) {
	settings, err := c.Config()
	if err != nil || len(c.Args) == 0 || !files.IsStream(c.Args[0]) {
		return nil, err
	}
	return openArgument(ctx, c, settings.DataDir)
}

// openArgument reads the snapshot. If that takes standard input, the prompts use the terminal.
func openArgument(ctx context.Context, c *command.Call, dir string) (*files.Input, error) {
	name, stdin := c.Args[0], c.In
	if files.IsStandardInput(name) && !c.DryRun {
		switch terminal, err := os.Open("/dev/tty"); {
		case err == nil:
			c.In = terminal
		case !c.Yes:
			return nil, cli.UsageError(cli.WithHint(errors.New("standard input has the snapshot, and there is no terminal for the prompt"), "add --yes or --dry-run"))
		}
	}
	ui.WaitsFor(ctx, "the end of the snapshot")
	in, err := files.Open(ctx, name, stdin, dir)
	if errors.Is(err, fs.ErrNotExist) && !files.IsStream(name) {
		err = cli.WithHint(err, "name a file on this machine, its s3:// URL, or - for standard input")
	}
	return in, err
}

// transit opens the archive, through which snapshots travel between this machine and the instances.
func transit(ctx context.Context, c *command.Call, otherwise string) (*archive.Bucket, error) {
	if settings, _ := c.Config(); settings.Archive == "" {
		return nil, cli.WithHint(errors.New("the cluster has no archive through which to send the file"), otherwise)
	}
	return c.Archive(ctx, nil)
}

// upload takes as long as it must, because the link of an operator can be slow.
func upload(ctx context.Context, store *archive.Bucket, name, what string, content *io.SectionReader) error {
	patient := *store
	patient.Stall = archive.OperatorStall
	shown := &shownContent{SectionReader: content, progress: ui.Progress(ctx)}
	switch err := patient.Create(ctx, name, shown); {
	case errors.Is(err, archive.ErrStalled):
		return cli.WithHint(fmt.Errorf("upload %s: %w", what, err), "check the connection to S3, and run the command again")
	case err != nil && !errors.Is(err, archive.ErrExists):
		return cluster.ExplainArchive(fmt.Errorf("upload %s: %w", what, err))
	}
	return nil
}

// shownContent shows how far an upload has come.
type shownContent struct {
	*io.SectionReader
	progress archive.Progress
}

func (s *shownContent) ReadAt(p []byte, at int64) (int, error) {
	s.progress("upload the snapshot", at, s.Size())
	return s.SectionReader.ReadAt(p, at)
}
