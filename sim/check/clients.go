package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// shedding counts for how many seconds in a row something has been so for the clients of a member.
type shedding struct {
	needless int // they are shed, and it serves
	futile   int // they are shed, and the daemon can see that no member serves
	stranded int // they are not shed, it has no leader, and another member serves

	isBlind  bool // EC2 has failed to describe a terminated member while it was futile
	rejected bool // the daemon has reported etcd_failing while they were stranded
}

// count returns one more, or 0 if the condition has ended.
func count(seconds int, holds bool) int {
	if holds {
		return seconds + 1
	}
	return 0
}

// lookAtClients asks the checks of clients once a second.
func (c *Checker) lookAtClients() {
	if c.world.Now-c.clientsSeen >= time.Second {
		c.clientsSeen = c.world.Now
		c.noteLeaving()
		c.lookAtGuarantees()
		ask(c, c, func(k *Check) func(*Checker) error { return k.Clients })
	}
}

// shedsOnlyStranded is L8. Seconds in which a daemon does not run do not count.
func (c *Checker) shedsOnlyStranded() error {
	served := slices.ContainsFunc(c.world.Nodes, (*world.Node).Serves) || slices.ContainsFunc(c.world.External, (*etcdfake.Node).Serves)
	for _, n := range c.world.Nodes {
		if n.Daemon.Agent == nil || n.Daemon.Paused {
			continue
		}
		s, sheds := &c.daemons[n.Daemon].shedding, n.Etcd.Sheds()
		s.needless = count(s.needless, sheds && n.Serves())
		isFutile := sheds && !served && c.seesOutage(n, true)
		s.futile = count(s.futile, isFutile)
		s.isBlind = isFutile && (s.isBlind || !c.seesOutage(n, false))
		s.stranded = count(s.stranded, !sheds && served && n.Etcd.IsLeaderless() && c.reachesService(n))
		isRejection := func(r states.Report) bool { return r.Code == states.EtcdFailing }
		s.rejected = s.stranded > 0 && (s.rejected || slices.ContainsFunc(n.Daemon.Reported(), isRejection))
		switch {
		case s.needless > 30:
			return fmt.Errorf("%s has shed its clients for 30 s, although it serves", n)
		case s.futile > 300 && c.excuses(undescribed, s.isBlind):
			s.futile, s.isBlind = 0, false
		case s.futile > 300:
			return fmt.Errorf("%s has shed its clients for five minutes, although no member serves", n)
		case s.stranded > 60 && c.excuses(rejectedByEtcd, s.rejected):
			s.stranded, s.rejected = 0, false
		case s.stranded > 60:
			return fmt.Errorf("%s has kept its clients for a minute without a leader, although another member serves", n)
		}
	}
	return nil
}

// reachesService reports whether an instance is a voter of a cluster whose other voters serve, and can be reached.
func (c *Checker) reachesService(n *world.Node) bool {
	cluster := c.world.Served()
	return voterOf(n, cluster) != nil && cluster.HasQuorum() && !slices.ContainsFunc(c.world.Nodes, func(other *world.Node) bool {
		return other != n && voterOf(other, cluster) != nil && (!other.Serves() || !n.Etcd.Reaches(other.Etcd))
	})
}

// seesOutage reports whether every other instance is terminated, or shows this one that it does not
// serve. Otherwise a partition would look the same.
func (c *Checker) seesOutage(n *world.Node, assumesEC2 bool) bool {
	d := c.daemons[n.Daemon]
	return !slices.ContainsFunc(c.world.Nodes, func(other *world.Node) bool {
		// Only EC2 shows that an instance is terminated, and it can fail while Auto Scaling responds.
		isRead := d.answers.failed&theGroup == 0 && !d.calls.failsToDescribe(other.Region)
		isDescribed := isRead && !c.world.Cloud.IsDisrupted(other.ID)
		isKnown := other.Terminated && (isDescribed || assumesEC2) || n.Etcd.SeesDown(other.Etcd)
		return other != n && !isKnown
	})
}
