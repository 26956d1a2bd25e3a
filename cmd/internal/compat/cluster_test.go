package compat

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// cluster is the default stack with three instances, each of which has its own daemon program.
type cluster struct {
	*rig.Rig
	t   *testing.T
	ctx context.Context

	mu   sync.Mutex
	next string // the program of new instances
}

// starter runs in the disk of an instance. The file hold keeps the daemon from starting.
const starter = `#!/bin/sh
while [ -e hold ]; do sleep 0.05; done
exec ./daemon "$@"
`

// crash matches what the runtime of Go prints. The rig restarts a daemon that has crashed, and the
// race detector lets it continue, so only the log shows either.
var crash = regexp.MustCompile(`(?ms)^WARNING: DATA RACE.*?^=====|^(panic|fatal error): .*`)

// openCluster prepares a cluster of etcd 3.6 whose first instances all run one program.
func openCluster(t *testing.T, program string, o rig.Options) *cluster {
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	t.Cleanup(cancel)
	c := &cluster{t: t, ctx: ctx, next: program}
	o.EtcdDir, o.EtcdVersion, o.Daemon = rigtest.Etcd(t), "3.6", filepath.Join(t.TempDir(), "starter")
	o.Args = append(o.Args, "--archive-interval=1s")
	flags := o.Prepare
	o.Prepare = func(i localcloud.Instance, disk string) ([]string, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		link := filepath.Join(disk, "daemon")
		if err := os.Symlink(c.next, link); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
		if flags != nil {
			return flags(i, disk)
		}
		return nil, nil
	}
	must(t, os.WriteFile(o.Daemon, []byte(starter), 0o700))
	c.Rig = rigtest.Open(ctx, t, o.DefaultStack())
	t.Cleanup(c.readLogs)
	return c
}

func (c *cluster) readLogs() {
	logs, _ := filepath.Glob(c.LogFile("i-*"))
	for _, file := range logs {
		text, err := os.ReadFile(file)
		must(c.t, err)
		if found := crash.Find(text); found != nil {
			c.t.Errorf("%s:\n%.6000s", filepath.Base(file), found)
		}
	}
}

// launches sets the program of new instances, like a new launch template.
func (c *cluster) launches(program string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.next = program
}

// stepTimeout ends a failed test early. A step takes seconds, unless the machine is busy.
const stepTimeout = 4 * time.Minute

// wait returns the first view that passes a check.
func (c *cluster) wait(check func(*clusterview.View) error) *clusterview.View {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.ctx, stepTimeout)
	defer cancel()
	v, err := c.Wait(ctx, check)
	must(c.t, err)
	return v
}

// settle waits until the cluster is healthy and published, and every daemon is ready.
func (c *cluster) settle() *clusterview.View {
	c.t.Helper()
	return c.wait(func(v *clusterview.View) error {
		err := v.Settled(3)
		for _, in := range v.InService() {
			err = errors.Join(err, ready(&in))
		}
		return err
	})
}

func ready(in *clusterview.Instance) error {
	response, err := (&http.Client{Timeout: 10 * time.Second}).Get("http://" + rig.StatusAddress(in) + "/readyz")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("the daemon of %s is not ready", in.ID)
	}
	return nil
}

// disk returns a path on the disk of an instance.
func (c *cluster) disk(in *clusterview.Instance, name ...string) string {
	return filepath.Join(c.Dir(), in.ID, filepath.Join(name...))
}

// client returns a client of one member.
func (c *cluster) client(in *clusterview.Instance) *clientv3.Client {
	c.t.Helper()
	config := clientv3.Config{Endpoints: []string{in.Etcd.URL}, TLS: c.Options().TLS, Logger: zap.NewNop()}
	client, err := clientv3.New(config)
	must(c.t, err)
	c.t.Cleanup(func() { client.Close() })
	return client
}

// run runs a command as an operator does on an instance.
func (c *cluster) run(program string, in *clusterview.Instance, args ...string) string {
	c.t.Helper()
	o, cmd := c.Options(), exec.CommandContext(c.ctx, program, args...)
	cmd.Env = append(c.Cloud.Env("operator", ""), "AWS_EC2_METADATA_DISABLED=true",
		"ETCD_APPLIANCE_STATUS_ADDRESS="+rig.StatusAddress(in), "ETCD_APPLIANCE_HOSTED_ZONE="+o.Zone,
		"ETCD_APPLIANCE_ETCD_DIR="+o.EtcdDir, "ETCD_APPLIANCE_DATA_DIR="+c.disk(in, "data"),
		"ETCD_APPLIANCE_ARCHIVE=s3://backups/"+o.Group, "ETCD_APPLIANCE_AUTHORITY_KEY="+rig.AuthorityKey)
	return output(c.t, cmd)
}

// archived waits until the daemon of the leader has archived everything that was written so far.
func (c *cluster) archived() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.ctx, stepTimeout)
	defer cancel()
	must(c.t, c.Archived(ctx))
}

func (c *cluster) store() archive.Store {
	client := s3.NewFromConfig(c.AWS("operator"), func(o *s3.Options) { o.UsePathStyle = true })
	return &archive.Bucket{S3: client, Name: "backups", Prefix: c.Options().Group + "/"}
}

// replaced waits until the cluster of a view has been replaced by another one.
func (c *cluster) replaced(old *clusterview.View) *clusterview.View {
	c.t.Helper()
	c.wait(func(v *clusterview.View) error {
		if ids := v.ClusterIDs(); len(ids) != 1 || ids[0] == old.ClusterIDs()[0] {
			return fmt.Errorf("the clusters %x run, and not only a new one", ids)
		}
		return nil
	})
	return c.settle()
}

// destroyAll terminates all instances without warning, and returns the cluster that replaces them.
func (c *cluster) destroyAll() *clusterview.View {
	c.t.Helper()
	old := c.settle()
	var ids []string
	for _, in := range old.InService() {
		ids = append(ids, in.ID)
	}
	must(c.t, c.Destroy(c.ctx, ids...))
	return c.replaced(old)
}

// revert undoes a write with a program. It passes the words that another machine sends to an instance.
func (c *cluster) revert(program string, in *clusterview.Instance) {
	c.t.Helper()
	client := c.client(in)
	put, err := client.Put(c.ctx, "mistake", "1")
	must(c.t, err)
	c.archived()
	out := c.run(program, in, "revert", fmt.Sprint("--keep-after=", put.Header.Revision), "--prefix=mistake",
		fmt.Sprint("--revision=", put.Header.Revision-1), "--yes")
	got, err := client.Get(c.ctx, "mistake")
	must(c.t, err)
	if got.Count > 0 {
		c.t.Errorf("%s has not reverted the write:\n%s", program, out)
	}
}

// upgrade moves the cluster to etcd 3.7.
func (c *cluster) upgrade() {
	c.t.Helper()
	must(c.t, c.Want("3.7"))
	c.wait(func(v *clusterview.View) error { return v.Run("3.7") })
	c.settle()
}
