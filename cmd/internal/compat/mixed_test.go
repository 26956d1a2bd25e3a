package compat

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// TestMixedCluster_LosesNoWrite runs the daemons of the previous release and of this commit in one
// cluster.
func TestMixedCluster_LosesNoWrite(t *testing.T) {
	released, current := previousDaemon(t), rigtest.Daemon(t)
	output(t, exec.Command(current, "version")) // EA_BIN may name no program
	c := &mixed{cluster: openCluster(t, released, rig.Options{})}
	must(t, c.Launch(c.ctx, 3))
	c.settle()
	c.write()

	t.Log("the release leads, and a current daemon replaces a follower")
	follower, _ := c.settle().Follower()
	c.replace(&follower, current)

	t.Log("the current daemon leads, and replaces a member of the release")
	c.lead(current)
	c.replace(c.running(released), current)

	t.Log("both versions upgrade etcd under one lock")
	c.upgrade()

	t.Log("the current daemon leads, and the release replaces the leader")
	c.replace(c.lead(current), released)

	t.Log("the release leads, and each version takes over the disk of the other")
	c.lead(released)
	forwards, back := c.running(released), c.running(current)
	c.install(forwards, current)
	c.install(back, released)

	t.Log("the daemon of the leader changes in place, back and forwards")
	leader := c.lead(current)
	c.install(leader, released)
	c.install(leader, current)

	t.Log("each version reverts a write")
	for _, program := range []string{released, current} {
		c.revert(program, c.running(program))
	}

	t.Log("each version verifies the archive that both wrote")
	c.stopWriting()
	c.archiveIsOneChain()
	for _, program := range []string{released, current} {
		c.run(program, c.running(program), "archive", "verify")
	}

	t.Log("the current daemon restores that archive after the loss of all instances")
	c.loseAll(current)

	t.Log("the release restores what the current daemon has restored and archived")
	c.write()
	c.stopWriting()
	c.loseAll(released)

	t.Log("the current daemon restores what the release has restored")
	c.write()
	c.stopWriting()
	c.loseAll(current)
}

// mixed is a cluster with clients that write.
type mixed struct {
	*cluster
	writers []*rig.Writer // only the last one can be running
}

func (c *mixed) write() {
	c.t.Helper()
	w := c.Write(fmt.Sprintf("writer%d/", len(c.writers)))
	c.t.Cleanup(w.Stop)
	c.writers = append(c.writers, w)
	c.archivesNewWrites()
}

// archivesNewWrites waits until the client has written more, and the leader has archived that.
func (c *mixed) archivesNewWrites() {
	c.t.Helper()
	w := c.writers[len(c.writers)-1]
	want := w.Progress().Acked + 10
	c.wait(func(*clusterview.View) error {
		if p := w.Progress(); p.Acked < want {
			return errors.Join(errors.New("the client cannot write"), p.Err)
		}
		return nil
	})
	c.archived()
}

func (c *mixed) stopWriting() {
	c.t.Helper()
	c.writers[len(c.writers)-1].Stop()
	c.hasEveryWrite(c.settle())
	c.archived()
}

func (c *mixed) hasEveryWrite(v *clusterview.View) {
	c.t.Helper()
	for _, w := range c.writers {
		for _, in := range v.InService() {
			must(c.t, w.Verify(c.ctx, in.Address))
		}
		c.t.Logf("every member has the %d acknowledged writes of a client", w.Progress().Acked)
	}
}

// runs reports whether the daemon process of an instance is a program.
func (c *mixed) runs(in *clusterview.Instance, program string) bool {
	process, _ := os.Stat(fmt.Sprintf("/proc/%d/exe", c.DaemonPID(in.ID)))
	file, _ := os.Stat(program)
	return os.SameFile(process, file)
}

// running returns an instance that runs a program: a follower, if there is one.
func (c *mixed) running(program string) *clusterview.Instance {
	c.t.Helper()
	var found *clusterview.Instance
	for _, in := range c.settle().InService() {
		if c.runs(&in, program) && (found == nil || in.Etcd.MemberID != in.Etcd.Leader) {
			found = &in
		}
	}
	if found == nil {
		c.t.Fatalf("no instance runs %s", program)
	}
	return found
}

// lead makes an instance that runs a program the leader, and waits until its daemon archives.
func (c *mixed) lead(program string) *clusterview.Instance {
	c.t.Helper()
	leader, _ := c.settle().Leader()
	if !c.runs(&leader, program) {
		next := c.running(program)
		_, err := c.client(&leader).MoveLeader(c.ctx, next.Etcd.MemberID)
		must(c.t, err)
		leader = *next
	}
	c.wait(func(v *clusterview.View) error {
		if now, _ := v.Leader(); now.ID != leader.ID {
			return fmt.Errorf("%s leads, and not %s", now.ID, leader.ID)
		}
		return nil
	})
	c.archivesNewWrites()
	return &leader
}

// replace terminates an instance, and waits until one with a program has taken its place.
func (c *mixed) replace(old *clusterview.Instance, program string) {
	c.t.Helper()
	before := c.settle()
	c.launches(program)
	must(c.t, c.Terminate(c.ctx, old.ID))
	c.wait(func(v *clusterview.View) error {
		if in, found := v.Instance(old.ID); found && in.State == "running" {
			return fmt.Errorf("%s is not terminated", old.ID)
		}
		return nil
	})
	if !slices.ContainsFunc(c.settle().InService(), func(in clusterview.Instance) bool {
		_, known := before.Instance(in.ID)
		return !known && c.runs(&in, program)
	}) {
		c.t.Fatalf("no new instance runs %s", program)
	}
	c.archivesNewWrites()
}

// install changes the daemon of an instance in place. The new one must adopt etcd, and then restart
// the same member from the files of the other version.
func (c *mixed) install(in *clusterview.Instance, program string) {
	c.t.Helper()
	etcd := c.EtcdPID(in.ID)
	must(c.t, os.Remove(c.disk(in, "daemon")))
	must(c.t, os.Symlink(program, c.disk(in, "daemon")))
	_, err := c.KillDaemon(c.ctx, in.ID)
	must(c.t, err)
	c.settle()
	if !c.runs(in, program) || c.EtcdPID(in.ID) != etcd {
		c.t.Fatalf("%s does not run %s beside the same etcd process", in.ID, program)
	}
	c.archivesNewWrites()

	_, err = c.KillEtcd(c.ctx, in.ID)
	must(c.t, err)
	if now, _ := c.settle().Instance(in.ID); now.Etcd.MemberID != in.Etcd.MemberID {
		c.t.Fatalf("%s has joined again with an empty disk", in.ID)
	}
}

// archiveIsOneChain checks that each version has continued the events of the other. A new folder,
// or a snapshot after a gap, would hide that it cannot.
func (c *mixed) archiveIsOneChain() {
	c.t.Helper()
	histories, err := archive.Histories(c.ctx, c.store())
	must(c.t, err)
	if len(histories) != 1 || len(histories[0].Runs) != 1 {
		for _, h := range histories {
			c.t.Errorf("the archive is not one chain: folder %s has the runs %+v", h.Folder, h.Runs)
		}
		c.t.FailNow()
	}
}

// loseAll terminates all instances without warning. Their replacements run a program.
func (c *mixed) loseAll(program string) {
	c.t.Helper()
	before := c.revision(c.settle())
	c.launches(program)
	next := c.destroyAll()
	c.hasEveryWrite(next)
	const unarchived = 10_000 // writes that clients could have seen beyond the restored data
	if after := c.revision(next); after < before+unarchived {
		c.t.Errorf("the revision was %d, and is %d after the restore", before, after)
	}
}

func (c *mixed) revision(v *clusterview.View) int64 {
	c.t.Helper()
	got, err := c.client(&v.InService()[0]).Get(c.ctx, "any")
	must(c.t, err)
	c.t.Logf("the cluster is at revision %d", got.Header.Revision)
	return got.Header.Revision
}
