package e2e

import (
	"bytes"
	"context"
	"crypto/sha256"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

func TestSnapshot_FilesAndPipes(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	r, view := rigtest.Start(ctx, t, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7"}, 3)
	c, left := &archivedCluster{Rig: r, t: t, ctx: ctx}, &view.InService()[0]
	c.put(0, 60)
	if err := r.Archived(ctx); err != nil {
		t.Fatal(err)
	}
	c.killsSaveAtEachDownload(left)
	for _, args := range []string{"snapshot save -", "snapshot save /dev/stdout", "restore --out -"} {
		c.printsSnapshot(c.on(left, strings.Fields(args)...))
	}

	// Only the disks have these writes.
	r.Cloud.SetOutage("s3", localcloud.Hanging)
	c.put(60, 70)
	c.replicated()
	destroy(ctx, t, r, view.InService()[1:]...)
	saved := c.printsSnapshot(c.on(left, "snapshot", "save", "--from-disk", "-"))
	r.Cloud.SetOutage("s3", localcloud.NoOutage)
	for _, args := range []string{ // as for a laptop
		"snapshot save --from-disk --upload=0a a.db", "snapshot restore --dry-run " + archiveURL + "/hourly/uploaded/0a",
	} {
		if out, err := c.on(left, strings.Fields(args)...).CombinedOutput(); err != nil || !strings.Contains(string(out), "revision") {
			t.Fatalf("%s: %v\n%s", args, err, out)
		}
	}
	restore := func(input []byte, flags ...string) *exec.Cmd {
		cmd := c.on(left, append([]string{"snapshot", "restore", "-"}, flags...)...)
		cmd.Stdin, cmd.SysProcAttr = bytes.NewReader(input), &syscall.SysProcAttr{Setsid: true} // without a terminal
		return cmd
	}
	refuses(t, restore(saved), "add --yes")
	refuses(t, restore(nil, "--yes"), "standard input is empty")
	refuses(t, restore(saved[:len(saved)-100], "--yes"), "truncated")
	refuses(t, restore(saved[:3*4096], "--yes"), "truncated")
	if out, err := restore(saved, "--yes").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	c.expect(0, 70)
}

// printsSnapshot returns the standard output of a command, which must be only a snapshot.
func (c *archivedCluster) printsSnapshot(cmd *exec.Cmd) []byte {
	c.t.Helper()
	var messages strings.Builder
	cmd.Dir, cmd.Stderr = c.t.TempDir(), &messages
	out, err := cmd.Output()
	if files, _ := os.ReadDir(cmd.Dir); err != nil || !isSealed(out) || len(files) > 0 || !strings.Contains(messages.String(), "to standard output") {
		c.t.Fatalf("%s: %v, with %d bytes and the files %v\n%s", cmd.Args[1:], err, len(out), files, &messages)
	}
	return out
}

// killsSaveAtEachDownload ends snapshot save at its first download, its second, and so on, until it succeeds.
func (c *archivedCluster) killsSaveAtEachDownload(in *clusterview.Instance) {
	var endpoint *url.URL
	for _, variable := range operatorEnv(c.Rig) {
		if text, found := strings.CutPrefix(variable, "AWS_ENDPOINT_URL="); found {
			endpoint, _ = url.Parse(text)
		}
	}
	dir := c.t.TempDir()
	for fatal := int32(1); ; fatal++ {
		var downloads atomic.Int32
		reached := make(chan bool, 1)
		s3 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !r.URL.Query().Has("list-type") && downloads.Add(1) == fatal {
				reached <- true
				<-r.Context().Done()
				return
			}
			httputil.NewSingleHostReverseProxy(endpoint).ServeHTTP(w, r)
		}))
		cmd := c.on(in, "restore", "--out", filepath.Join(dir, "a.db"))
		cmd.Env = append(cmd.Env, "AWS_ENDPOINT_URL_S3="+s3.URL)
		if err := cmd.Start(); err != nil {
			c.t.Fatal(err)
		}
		go func() {
			if <-reached {
				cmd.Process.Kill()
			}
		}()
		err := cmd.Wait()
		s3.Close()
		close(reached)
		switch files, _ := os.ReadDir(dir); {
		case len(files) == 1 && files[0].Name() == "a.db" && fatal > 2: // after a snapshot and events
			if data, _ := os.ReadFile(filepath.Join(dir, "a.db")); !isSealed(data) || !bytes.Contains(data, []byte("key/0059")) {
				c.t.Fatalf("killed at download %d, it has left a part of the snapshot", fatal)
			}
			refuses(c.t, c.on(in, "snapshot", "save", filepath.Join(dir, "a.db")), "already exists")
			return
		case len(files) > 0 || downloads.Load() < fatal:
			c.t.Fatalf("killed at download %d of %d: %v, with the files %v", fatal, downloads.Load(), err, files)
		}
	}
}

// isSealed reports whether a snapshot ends with its checksum.
func isSealed(snapshot []byte) bool {
	end := max(0, len(snapshot)-sha256.Size)
	sum := sha256.Sum256(snapshot[:end])
	return bytes.Equal(sum[:], snapshot[end:])
}
