package compat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/kept"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// TestRecord makes the daemon write everything that it stores, and packs that into [storedName].
func TestRecord(t *testing.T) {
	if recording() == "" {
		t.Skip("SKIPPED: only make baseline runs it")
	}
	program := rigtest.Daemon(t)
	c := &recorder{dir: t.TempDir()}
	c.cluster = openCluster(t, program, rig.Options{
		Args: []string{"--certificate-port=2382"}, EtcdArgs: []string{"--quota-backend-bytes=1073741824"},
	})
	stopClaims := c.watchClaim()
	must(t, c.Launch(c.ctx, 3))

	first := c.settle()
	member, _ := first.Follower()
	c.change(&member, "first/")
	c.run(program, &member, "archive", "verify", "--repair")
	c.run(program, &member, "restore", "--cluster", "--yes") // keeps the data of the first cluster
	second := c.replaced(first)
	member, _ = second.Follower()
	leader, _ := second.Leader()
	c.change(&member, "second/")
	stopKeys := c.watchKeys(&leader)
	c.changeAccess(program, &member)
	c.revert(program, &member)

	c.force(&member) // keeps data with writes that the cluster lacks
	member, _ = c.settle().Instance(member.ID)
	c.copyDisk(&member, "voter")
	c.endWithGroup(&member, second.ClusterIDs()[0])

	client := c.client(&leader)
	c.wait(func(*clusterview.View) error { // etcd refuses for 5 s after a member has joined
		_, err := client.MemberRemove(c.ctx, member.Etcd.MemberID)
		return err
	})
	c.waitForFile(c.disk(&member, "data", "set-aside", "*", "appliance.json"))
	c.copyDisk(&member, "removed")
	c.settle()

	c.upgrade()
	c.change(&leader, "upgraded/")
	c.save("keys", stopKeys())

	leader, _ = c.destroyAll().Leader() // leaves the notice of a loss
	c.change(&leader, "third/")
	c.waitForNotice(archive.Loss{Cluster: second.ClusterIDs()[0]}.Name())
	c.save("claims", stopClaims())
	c.copyArchive()
	// The logs of etcd are mostly holes. Private keys do not belong in a repository.
	output(t, exec.Command("tar", "--sparse", "--owner=0", "--group=0", "--exclude=*.tmp", "--exclude=etcd.log",
		"--exclude=*.pem", "--exclude=*.key", "-C", c.dir, "-czf", filepath.Join("testdata", recording(), storedName), "."))
}

type recorder struct {
	*cluster
	dir string
}

func (c *recorder) save(name string, content []byte) {
	file := filepath.Join(c.dir, name)
	must(c.t, os.MkdirAll(filepath.Dir(file), 0o700))
	must(c.t, os.WriteFile(file, content, 0o600))
}

// change writes each kind of event, in two objects of the archive.
func (c *recorder) change(in *clusterview.Instance, prefix string) {
	c.archived()
	client := c.client(in)
	lease, err := client.Grant(c.ctx, 3600)
	must(c.t, err)
	for _, ops := range [][]clientv3.Op{
		{clientv3.OpPut(prefix+"a", "1"), clientv3.OpPut(prefix+"b", "\x00\xff"), clientv3.OpPut(prefix+"c", "")},
		{clientv3.OpPut(prefix+"a", "2", clientv3.WithLease(lease.ID)), clientv3.OpDelete(prefix + "c")},
	} {
		_, err := client.Txn(c.ctx).Then(ops...).Commit()
		must(c.t, err)
		c.archived()
	}
}

// changeAccess admits two applications, takes a prefix from one, and dismisses the other.
func (c *recorder) changeAccess(program string, in *clusterview.Instance) {
	app := []string{"admit", "app", "--yes", "--prefix=/app/", "--role=" + iamRole("app")}
	c.run(program, in, append(app, "--prefix=/old/", "--max-size=1MiB", "--valid-for="+validFor.String())...)
	(&application{cluster: c.cluster, program: program}).renew(in, "app", c.t.TempDir())
	c.run(program, in, app...)
	for _, password := range []string{"--password", "--new-password"} {
		c.run(program, in, "admit", "web", "--yes", "--prefix=/web/", password, "--dir="+c.t.TempDir())
	}
	c.run(program, in, "dismiss", "web", "--yes")
}

// endWithGroup stores what remains of a member whose group has ended: its disk, and the archive's
// copy of that volume. It calls the product's writers, because the rig has no volumes to attach.
func (c *recorder) endWithGroup(in *clusterview.Instance, cluster uint64) {
	c.copyDisk(in, "ended")
	root := filepath.Join(c.dir, "disks", "ended")
	disk, err := datadir.New(root)
	must(c.t, err)
	must(c.t, disk.RecordStop(false, true))

	temp := func() (archive.File, error) { return archive.TempFile(c.t.TempDir()) }
	config := &archive.Config{Store: c.store(), Clock: archive.SystemClock{}, Temp: temp}
	description := archive.VolumeCopy{
		Cluster: archive.ClusterID(cluster), Instance: in.ID, Term: 2, Index: 3, Voters: []string{in.ID}, Size: 4,
	}
	pack := func(to io.Writer) error { return kept.Pack(filepath.Join(root, "etcd"), to) }
	must(c.t, archive.StoreVolumeCopy(c.ctx, config, description, copiedVolume, pack))
}

func (c *recorder) waitForNotice(name string) {
	c.wait(func(*clusterview.View) error {
		notices, err := archive.Notices(c.ctx, c.store())
		if !slices.Contains(notices, name) {
			return errors.Join(fmt.Errorf("the archive has the notices %q, want %s", notices, name), err)
		}
		return nil
	})
}

// force runs the server of a member with --force-new-cluster for a moment, and writes to it.
func (c *recorder) force(in *clusterview.Instance) {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", c.EtcdPID(in.ID)))
	must(c.t, errors.Join(err, os.WriteFile(c.disk(in, "hold"), nil, 0o600)))
	_, daemonErr := c.KillDaemon(c.ctx, in.ID)
	_, etcdErr := c.KillEtcd(c.ctx, in.ID)
	must(c.t, errors.Join(daemonErr, etcdErr))

	args := strings.Split(string(line)+"--force-new-cluster", "\x00")
	forced := exec.CommandContext(c.ctx, args[0], args[1:]...)
	must(c.t, forced.Start())
	_, err = c.client(in).Put(c.ctx, "only-here", "1")
	must(c.t, errors.Join(err, forced.Process.Signal(os.Interrupt)))
	_ = forced.Wait()

	must(c.t, os.Remove(c.disk(in, "hold")))
	c.waitForFile(c.disk(in, "data", "kept", "*-may-have-writes-of-its-own", "appliance.json"))
}

func (c *recorder) waitForFile(pattern string) {
	for found := []string(nil); len(found) == 0; time.Sleep(5 * time.Millisecond) {
		if c.ctx.Err() != nil {
			c.t.Fatalf("no file %s", pattern)
		}
		found, _ = filepath.Glob(pattern)
	}
}

func (c *recorder) copyDisk(in *clusterview.Instance, name string) {
	must(c.t, c.Freeze(in.ID))
	must(c.t, os.MkdirAll(filepath.Join(c.dir, "disks"), 0o700))
	output(c.t, exec.Command("cp", "-a", "--sparse=always", c.disk(in, "data"), filepath.Join(c.dir, "disks", name)))
	must(c.t, c.Thaw(in.ID))
}

func (c *recorder) copyArchive() {
	objects, err := c.store().List(c.ctx, "", "", "")
	must(c.t, err)
	for _, object := range objects {
		body, err := c.store().Get(c.ctx, object.Name)
		must(c.t, err)
		content, err := io.ReadAll(body)
		must(c.t, errors.Join(err, body.Close()))
		c.save(filepath.Join("archive", object.Name), content)
	}
}

// collect runs a function until stop is called, which returns the distinct lines that it has found.
func (c *recorder) collect(find func(ctx context.Context, found func(string))) (stop func() []byte) {
	ctx, cancel := context.WithCancel(c.ctx)
	var lines []string
	var running sync.WaitGroup
	running.Go(func() {
		find(ctx, func(line string) {
			if !slices.Contains(lines, line) {
				lines = append(lines, line)
			}
		})
	})
	return func() []byte {
		cancel()
		running.Wait()
		return []byte(strings.Join(lines, "\n") + "\n")
	}
}

func (c *recorder) watchClaim() (stop func() []byte) {
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, c.Cloud.DNS())
	}}
	return c.collect(func(ctx context.Context, found func(string)) {
		for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
			texts, _ := resolver.LookupTXT(ctx, "_etcd-bootstrap."+c.Name()+".")
			for _, text := range texts {
				found(text)
			}
		}
	})
}

func (c *recorder) watchKeys(in *clusterview.Instance) (stop func() []byte) {
	client := c.client(in)
	now, err := client.Get(c.ctx, effects.KeyPrefix, clientv3.WithPrefix())
	must(c.t, err)
	return c.collect(func(ctx context.Context, found func(string)) {
		for _, kv := range now.Kvs {
			found(fmt.Sprintf("%s %s", kv.Key, kv.Value))
		}
		since := clientv3.WithRev(now.Header.Revision + 1)
		for change := range client.Watch(ctx, effects.KeyPrefix, clientv3.WithPrefix(), since) {
			for _, event := range change.Events {
				if event.Type == clientv3.EventTypePut {
					found(fmt.Sprintf("%s %s", event.Kv.Key, event.Kv.Value))
				}
			}
		}
	})
}
