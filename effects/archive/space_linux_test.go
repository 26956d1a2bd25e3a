package archive

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// SmallDisk returns a directory on a filesystem of a size.
func SmallDisk(t *testing.T, size int) string {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", size)); err != nil {
		t.Skipf("SKIPPED: only root may mount a disk: %v", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

func TestBuild_NeedsNoSpaceForHistory(t *testing.T) {
	const disk, changes = 48 << 20, 100
	dir := SmallDisk(t, disk)
	inBubble(t, func(b *bench) {
		b.write(1, 0)
		_, stop := b.run()
		time.Sleep(time.Second)
		padding := string(make([]byte, 1<<20))
		for i := range int64(changes) {
			b.etcd.put(number(i)+padding, "k")
		}
		time.Sleep(time.Minute)
		stop()
		plan, err := NewPlan(b.Context(), b.store, Target{})
		if err != nil || plan.Revision-plan.Base.Revision != changes {
			b.Fatalf("%+v: %v", plan, err)
		}
		built, err := plan.BuildUnnamed(b.Context(), dir, nil)
		if err != nil {
			b.Fatal(err)
		}
		defer built.Close()
		info, err := built.file.Stat()
		if err != nil || info.Size() > 10<<20 || values(b.T, built.Path())["k"] != number(changes-1)+padding {
			b.Errorf("the file has %d bytes, or another value: %v", info.Size(), err)
		}
	})
}

// The first refusal names enough for the database and for etcd's log files, and not much more.
func TestStaging_FirstRefusalNamesWholeNeed(t *testing.T) {
	const disk, database = 4 << 20, 20 << 20
	dir := SmallDisk(t, disk)
	check := func(t *testing.T, what string, err error) {
		found := regexp.MustCompile(`has 4 MiB of free space, and (\d+) MiB are needed`).FindStringSubmatch(fmt.Sprint(err))
		if found == nil {
			t.Fatalf("%s: %v", what, err)
		}
		if needed, _ := strconv.Atoi(found[1]); needed<<20 < database+logFiles || needed<<20 > 2*database+logFiles {
			t.Errorf("%s: %v", what, err)
		}
	}
	check(t, "a known size", CheckStagingSpace(dir, 0, database))

	file, err := os.Create(filepath.Join(dir, "stream"))
	if err != nil {
		t.Fatal(err)
	}
	check(t, "a stream", CopyToStage(file, bytes.NewReader(make([]byte, database))))
	file.Close()
	os.Remove(file.Name())

	inBubble(t, func(b *bench) {
		b.write(1, 0)
		_, stop := b.run()
		time.Sleep(time.Second)
		for i := range int64(database >> 20) {
			b.etcd.put(string(make([]byte, 1<<20)), number(i))
		}
		time.Sleep(time.Minute)
		stop()
		plan, err := NewPlan(b.Context(), b.store, Target{})
		if err != nil || len(plan.Events) == 0 {
			b.Fatalf("%+v: %v", plan, err)
		}
		check(b.T, "events that are small in the archive", plan.BuildBesideEtcd(b.Context(), filepath.Join(dir, "built"), nil))
	})
}
