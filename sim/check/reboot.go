package check

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// rebootPause is an hour, less the tenth by which the clock of an instance can be fast.
const rebootPause = time.Hour * 9 / 10

// reboot is a request that EC2 has accepted.
type reboot struct {
	at       time.Duration
	by       *daemon       // nil if there was no request
	recorded time.Duration // when the archive got an object that names the instance; 0: not yet
}

func (p checkedEC2) RebootInstances(ctx context.Context, in *ec2.RebootInstancesInput, opts ...func(*ec2.Options)) (*ec2.RebootInstancesOutput, error) {
	d := p.daemon
	if d.world.Repeating { // C10 compares nothing that a reboot changes immediately
		return &ec2.RebootInstancesOutput{}, nil
	}
	for _, id := range in.InstanceIds {
		ask(d.check, &Command{daemon: d, name: rebootInstance, instance: id}, func(k *Check) func(*Command) error { return k.Before })
	}
	out, err := p.EC2.RebootInstances(ctx, in, opts...)
	d.check.mutations++
	if err != nil {
		return nil, err
	}
	for _, id := range in.InstanceIds {
		if n := d.world.Node(id); n != nil {
			d.check.instance(n).reboot = reboot{at: d.world.Now, by: d}
			d.check.rebootedAt = d.world.Now
			d.world.Reached(result.InstanceRebooted)
		}
	}
	return out, nil
}

// rebootsOnlyFailed is C15.
func rebootsOnlyFailed(c *Command) error {
	if c.name != rebootInstance {
		return nil
	}
	d := c.daemon
	in, _ := d.world.Cloud.Instance(c.instance)
	switch {
	case in.Health != "Unhealthy" && in.Lifecycle != "":
		return fmt.Errorf("%s reboots %s, which the group has not marked unhealthy", d.node, c.instance)
	case d.check.archivesNow() && !d.wasPaused():
		return fmt.Errorf("%s reboots %s, although the cluster serves and is archived", d.node, c.instance)
	}
	if n := d.world.Node(c.instance); n != nil {
		return d.rebootsOnce(n)
	}
	return nil
}

// rebootsOnce returns an error if any daemon has had an instance rebooted within the hour, and
// nothing has shown this daemon since that the cluster serves.
func (d *daemon) rebootsOnce(n *world.Node) error {
	w, last := d.world, d.check.instance(n).reboot
	since := w.Now - last.at
	if last.by == nil || since >= rebootPause || max(d.seen.sawService, d.check.markedAt) > last.at {
		return nil
	}
	if last.by != d {
		isKnown := last.recorded > 0 && w.Now-last.recorded > time.Minute
		isStruck := last.by.process.ArchiveFailed >= last.at || (last.by.hasEnded() && last.by.seen.abandonedBy == nil)
		if d.excuses(rebootedTogether, since <= time.Minute) || d.wasPaused() ||
			d.excuses(rebootUnrecorded, !isKnown && (w.Plan.Archive == 0 || isStruck)) ||
			d.excuses(rebootMisdated, since+2*d.check.worstClockError() >= rebootPause) {
			return nil
		}
	}
	return fmt.Errorf("%s reboots %s %s after %s did, and has not seen the cluster serve since", d.node, n, since, last.by.node)
}

// hasEnded reports whether the process has exited, or its instance is off.
func (d *daemon) hasEnded() bool { return d.process.Agent == nil || d.check.daemons[d.process] != d }

// noteMark notes an object beside the archive's marks.
func (c *Checker) noteMark(name string) {
	for _, n := range c.world.Nodes {
		if strings.HasSuffix(name, n.ID) {
			c.instance(n).reboot.recorded = c.world.Now
			return
		}
	}
	c.markedAt = c.world.Now
}

// noteService notes which instances reach a member that serves, or an instance that does.
func (c *Checker) noteService() {
	if c.rebootedAt == 0 || c.world.Now-c.rebootedAt > time.Hour {
		return
	}
	running := c.world.Running()
	inSight := slices.DeleteFunc(slices.Clone(running), func(n *world.Node) bool { return !n.Serves() })
	for range 2 {
		near := inSight
		inSight = slices.DeleteFunc(slices.Clone(running), func(n *world.Node) bool {
			return !slices.ContainsFunc(near, func(other *world.Node) bool { return !n.Etcd.IsCutFrom(other.Etcd) })
		})
	}
	for _, n := range inSight {
		c.instance(n).sawService = c.world.Now
	}
}

// archivesNow reports whether a quorum has served for two minutes, and the archive shows that.
func (c *Checker) archivesNow() bool {
	cluster := c.world.Served()
	if cluster == nil || !cluster.HasQuorum() || c.world.Plan.Archive == 0 || !c.isArchived() {
		return false
	}
	return slices.ContainsFunc(c.world.Running(), func(n *world.Node) bool {
		seen := c.instance(n)
		leads := n.Daemon.Agent != nil && n.Daemon.Agent.State() == states.LeadingHousekeeping
		return leads && seen.healthy && c.world.Now-seen.since > 2*time.Minute
	})
}
