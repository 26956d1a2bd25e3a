package snapshot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/operator"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// Send restores a snapshot through an instance. It uploads the file, unless the argument is a URL.
func Send(ctx context.Context, c *command.Call) (err error) {
	if len(c.Args) > 0 && !operator.IsURL(c.Args[0]) {
		if c.Args[0], err = upload(ctx, c, c.Args[0]); err != nil {
			return err
		}
	}
	return c.Send(ctx, c.Out, c.Line())
}

// upload stores a file where the instances may read it, and returns its URL. The name is its checksum,
// so the same file resumes the same restore.
func upload(ctx context.Context, c *command.Call, path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", cli.WithHint(err, "name a file on this machine, or its s3:// URL")
	}
	defer file.Close()
	if settings, _ := c.Config(); settings.Archive == "" {
		return "", cli.WithHint(errors.New("the cluster has no archive through which to send the file"),
			"copy the file to an instance, and run the command there: docs/instance.md")
	}
	store, err := c.Archive(ctx, nil)
	if err != nil {
		return "", err
	}
	operator.WaitsFor(ctx, "the upload of "+path)
	sum := sha256.New()
	size, err := io.Copy(sum, file)
	if err != nil {
		return "", err
	}
	name := archive.UploadName(sum.Sum(nil))
	url := operator.URL(store) + "/" + name
	c.Note("uploading %s to %s", path, url)
	if err := store.Create(ctx, name, io.NewSectionReader(file, 0, size)); err != nil && !errors.Is(err, archive.ErrExists) {
		return "", operator.ExplainArchive(fmt.Errorf("upload %s: %w", path, err))
	}
	return url, nil
}
