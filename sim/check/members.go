package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// removesOther returns the member that the command removes, unless it is the daemon's own.
func (c *Command) removesOther() *states.Member {
	if c.name != removeMember {
		return nil
	}
	_, m := c.daemon.check.memberOf(c.member)
	if m == nil || m.Key() == c.daemon.node.ID || m.Address == c.daemon.node.Address {
		return nil
	}
	return m
}

// outvoted reports whether the data of a member differs from the majority's. It stays wrong
// if a member of that majority leaves.
func (c *Command) outvoted(m *states.Member) bool {
	return c.daemon.check.outvoted[m.ID] || c.served() != nil && c.served().Outvoted(m.ID)
}

func (c *Checker) noteOutvoted(cluster *etcdfake.Cluster) {
	if !cluster.Differs() {
		return
	}
	for _, m := range cluster.Members() {
		c.outvoted[m.ID] = c.outvoted[m.ID] || cluster.Outvoted(m.ID)
	}
}

// belongsTo reports whether a member runs on an instance. One that has never started has only an
// address, which EC2 gives to another instance after a termination.
func (c *Checker) belongsTo(m *states.Member, in *awsfake.Instance) bool {
	if m.Name != "" || in.PrivateIP != m.Address {
		return in.ID == m.Name
	}
	n := c.world.Node(in.ID)
	return n != nil && (c.instance(n).joins || n.Etcd.Running())
}

// probeTakes is the most time between the start of a health check and the command that follows it.
const probeTakes = 3 * time.Second

// sparesOthers is C3.
func sparesOthers(c *Command) error {
	d := c.daemon
	if m := c.removesOther(); m != nil && !c.outvoted(m) {
		if cluster := c.served(); cluster != nil && d.world.HoldsExternally(cluster, m.ID) {
			return fmt.Errorf("%s removes the external member %s", d.node, m.Name)
		}
		for _, in := range d.world.Cloud.Instances() {
			if d.check.belongsTo(m, &in) && in.State == awsfake.Running && strings.HasPrefix(in.Lifecycle, "InService") && in.Health == "Healthy" {
				return fmt.Errorf("%s removes member %x, whose instance %s runs in the group", d.node, m.ID, in.ID)
			}
		}
	}
	if c.replaces() {
		n := d.world.Node(c.instance)
		seen := d.check.instance(n)
		isVoter := slices.ContainsFunc(c.before.members, func(m states.Member) bool { return !m.Learner && m.Key() == c.instance })
		age, cut := d.world.Now-seen.since, d.world.Etcd.WasClientPortCut(d.node.Address, n.Address, healthAge)
		if !isVoter || !seen.healthy || age <= probeTakes {
			return nil
		}
		if !d.excuses(recoveredJustNow, age <= healthAge) && !d.excuses(clientPortCut, cut) && !d.wasPaused() {
			return fmt.Errorf("%s replaces %s, whose member has been healthy for %s", d.node, c.instance, age)
		}
	}
	return nil
}

// joinLock is what the checks remember of a joining daemon.
type joinLock struct {
	at       time.Duration // when it last got the join lock; 0: never
	ttl      time.Duration // for how long it can rely on that
	answered bool          // the last request for the lock was answered
}

// relies reports whether the daemon can believe that it holds the join lock. A pause can have outlasted the lease.
func (d *daemon) relies() bool {
	return d.join.at > 0 && d.world.Now-d.process.Slept-d.join.at < d.join.ttl
}

// added reports whether the command added a member to a cluster that serves.
func (c *Command) added() bool {
	return c.name == addMember && c.served() != nil && len(c.served().Members()) > len(c.before.members)
}

// joinsAlone is C7.
func joinsAlone(c *Command) error {
	if !c.added() {
		return nil
	}
	d := c.daemon
	cluster := c.served()
	if cluster.Version().HasLearners() && !c.learner {
		return fmt.Errorf("%s adds itself as a voter", d.node)
	}
	if d.join.at > 0 && d.join.answered && !d.relies() && !d.excuses(noLocksWhileFull, !cluster.GrantsLocks()) {
		return fmt.Errorf("%s adds itself, but last held the join lock at %s", d.node, d.join.at)
	}
	i := slices.IndexFunc(c.before.members, func(m states.Member) bool { return m.Learner || !m.Started() })
	if i >= 0 && !d.wasPaused() {
		return fmt.Errorf("%s adds itself while member %s is not a voter yet", d.node, c.before.members[i].Key())
	}
	return nil
}
