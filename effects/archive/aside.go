package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Beside the histories, the archive has copies of data directories, and notes that an operator must
// see (docs/dev/archive-format.md). Nothing is deleted there, so a note is dismissed by another object.
const (
	copiesDir  = "set-aside/"
	noticesDir = "kept/"

	copySuffix      = ".tar.zst"
	folderSuffix    = ".txt"
	dismissedSuffix = ".dismissed"
)

// CopyName returns the object for a copy of a data directory. [Notices] lists one that is reported.
func CopyName(name string, reported bool) string {
	if reported {
		return noticesDir + name + copySuffix
	}
	return copiesDir + name + copySuffix
}

// NoticeOf returns the name under which [Notices] lists an object.
func NoticeOf(object string) string {
	return strings.TrimSuffix(strings.TrimSuffix(strings.TrimPrefix(object, noticesDir), copySuffix), folderSuffix)
}

// StoreCopy stores what pack writes, and reads it back, because the caller may then delete the
// original. It accepts an object that exists with the same content, and returns [ErrExists] for
// any other.
func StoreCopy(ctx context.Context, c *Config, object string, pack func(io.Writer) error) error {
	file, err := c.Temp()
	if err != nil {
		return err
	}
	defer file.Close()
	packed := sha256.New()
	out := &countingWriter{Writer: io.MultiWriter(file, packed)}
	if err := pack(out); err != nil {
		return err
	}
	if err := createIfAbsent(ctx, c.Store, object, io.NewSectionReader(file, 0, out.size)); err != nil {
		return err
	}
	return readBack(ctx, c.Store, object, packed.Sum(nil))
}

func readBack(ctx context.Context, store Store, object string, want []byte) error {
	in, err := store.Get(ctx, object)
	if err != nil {
		return fmt.Errorf("read %s back: %w", object, err)
	}
	defer in.Close()
	stored := sha256.New()
	if _, err := io.Copy(stored, in); err != nil {
		return fmt.Errorf("read %s back: %w", object, err)
	}
	if !bytes.Equal(stored.Sum(nil), want) {
		return fmt.Errorf("%s: %w, but differs from the original", object, ErrExists)
	}
	return nil
}

// Notices returns the names of the copies and folders that may have writes that the cluster lacks,
// unless they are dismissed.
func Notices(ctx context.Context, store Store) ([]string, error) {
	objects, err := store.List(ctx, noticesDir, "", "")
	if err != nil {
		return nil, err
	}
	var names, dismissed []string
	for _, o := range objects {
		name := strings.TrimPrefix(o.Name, noticesDir)
		if base, ok := strings.CutSuffix(name, dismissedSuffix); ok {
			dismissed = append(dismissed, base)
		}
		if base := NoticeOf(o.Name); base != name {
			names = append(names, base)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(dismissed, name) }), nil
}

// Dismiss ends the report of a notice.
func Dismiss(ctx context.Context, store Store, name string) error {
	return createIfAbsent(ctx, store, noticesDir+name+dismissedSuffix, strings.NewReader("dismissed\n"))
}

// noteFolders stores the notices that folders have revisions that the cluster does not continue.
func noteFolders(ctx context.Context, store Store, folders []skippedFolder) error {
	for _, f := range folders {
		if err := createIfAbsent(ctx, store, noticesDir+f.folder+folderSuffix, strings.NewReader(f.why.Error()+"\n")); err != nil {
			return err
		}
	}
	return nil
}

// NoteFolder stores the notice that a folder has revisions which a restored cluster lacks.
func NoteFolder(ctx context.Context, store Store, folder string, why error) error {
	return noteFolders(ctx, store, []skippedFolder{{folder, why}})
}

// NoteEarlier stores notices for the unreported copies of other clusters, whose names end with the
// ID of their cluster, and if asked for the folders of other clusters.
func NoteEarlier(ctx context.Context, store Store, cluster uint64, withFolders bool) error {
	copies, err := store.List(ctx, copiesDir, "", "")
	var folders []string
	if err == nil && withFolders {
		folders, err = store.Folders(ctx)
	}
	if err != nil {
		return err
	}
	var earlier []skippedFolder
	for _, o := range copies {
		name, isCopy := strings.CutSuffix(strings.TrimPrefix(o.Name, copiesDir), copySuffix)
		if isCopy && !strings.HasSuffix(name, ClusterID(cluster)) {
			earlier = append(earlier, skippedFolder{name, errReplaced})
		}
	}
	for _, folder := range folders {
		if clusterOf(folder) != ClusterID(cluster) {
			earlier = append(earlier, skippedFolder{folder, errReplaced})
		}
	}
	return noteFolders(ctx, store, earlier)
}

var errReplaced = errors.New("the daemons have replaced its cluster")

func createIfAbsent(ctx context.Context, store Store, name string, content Content) error {
	if err := store.Create(ctx, name, content); !errors.Is(err, ErrExists) {
		return err
	}
	return nil
}

// countingWriter counts the bytes that are written.
type countingWriter struct {
	io.Writer
	size int64
}

func (w *countingWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	w.size += int64(n)
	return n, err
}
