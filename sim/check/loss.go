package check

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/ledger"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// The checks in this file follow the writes that a replaced cluster has taken with it.

// keepsVolumes is S12 for the writes that neither an instance nor the archive has. AWS decides the
// fate of a volume when its instance is terminated, so the check waits for that.
func (c *Checker) keepsVolumes() error {
	for len(c.onVolumes) > 0 {
		w := c.onVolumes[0]
		owners := c.volumesWith(w)
		if slices.ContainsFunc(owners, c.isShuttingDown) {
			return nil
		}
		c.onVolumes = c.onVolumes[1:]
		switch {
		case len(owners) == 0:
			return fmt.Errorf("the acknowledged write %d is on no disk and not in the archive", w)
		case slices.ContainsFunc(owners, c.hasVolume):
			c.reachedOnce(result.LastCopyInBin)
		case c.excuses(keepsNoVolumes, !c.world.Plan.Stack):
		case c.excuses(neverInService, !slices.ContainsFunc(owners, c.wasInService)):
		default:
			return fmt.Errorf("the volume of %s was deleted with the last copy of the acknowledged write %d", owners[0], w)
		}
	}
	return nil
}

// volumesWith returns the terminated instances whose volume has had a write.
func (c *Checker) volumesWith(w ledger.Write) (list []*world.Node) {
	for _, n := range c.world.Nodes {
		if c.isIn(n.Volume, w) {
			list = append(list, n)
		}
	}
	return list
}

// isIn reports whether any of some data has a write.
func (c *Checker) isIn(data []etcdfake.Content, w ledger.Write) bool {
	book := &c.world.Ledger
	return slices.ContainsFunc(data, func(content etcdfake.Content) bool {
		return book.Contains(ledger.Parse(content.V2), w) || book.Contains(ledger.Parse(content.V3), w)
	})
}

func (c *Checker) isShuttingDown(n *world.Node) bool {
	in, _ := c.world.Cloud.Instance(n.ID)
	return in.State == awsfake.ShuttingDown
}

func (c *Checker) hasVolume(n *world.Node) bool {
	_, exists := c.world.Cloud.DataVolume(n.ID)
	return exists
}

func (c *Checker) wasInService(n *world.Node) bool {
	in, _ := c.world.Cloud.Instance(n.ID)
	return in.HasServed()
}

// reportsLosses is S13 for the writes of replaced clusters, whether or not a copy is left. Each
// write that the serving cluster lacks must be in a reported copy, or in a reported window.
func (q *Quiet) reportsLosses(served etcdfake.Content, copies []dataCopy) error {
	c, book := q.check, &q.world.Ledger
	copies = slices.DeleteFunc(slices.Clone(copies), func(d dataCopy) bool { return !q.reports(d) })
	for w := ledger.Write(1); w < book.Next(); w++ {
		if c.isIn([]etcdfake.Content{served}, w) || book.Cluster(w) == q.world.Served().ID() { // S2 judges the latter
			continue
		}
		isInCopy := slices.ContainsFunc(copies, func(d dataCopy) bool { return book.Contains(d.head, w) })
		if isInCopy || q.isInWindow(w) {
			continue
		}
		if c.excuses(neverPublished, c.wasNeverPublished(book.Cluster(w))) {
			continue
		}
		if c.excuses(claimForgot, q.isOnlyNamedAsKept(book.Cluster(w))) {
			continue
		}
		if c.excuses(nowhereToReport, q.world.Plan.Archive == 0) || c.excuses(operatorWentBack, c.isLeftBehind(w)) {
			continue
		}
		return fmt.Errorf("the cluster lacks the write %d, which cluster %x has acknowledged at %s, and no report has its time",
			w, book.Cluster(w), book.Time(w))
	}
	return nil
}

// isOnlyNamedAsKept reports whether tampering has kept every claim from naming a cluster as replaced,
// and a report leads to that cluster's archive instead.
func (q *Quiet) isOnlyNamedAsKept(cluster uint64) bool {
	history := &q.world.History
	if !history.IsTampered || history.Replaced[cluster] || q.check.disowned[cluster] {
		return false
	}
	return q.reports(dataCopy{object: fmt.Sprintf("%016x", cluster)})
}

// window matches the times in a report as an operator reads them. It may have no start.
var window = regexp.MustCompile(`(?:between (\S+ \S+) and|before) (\S+ \S+) UTC.* lost-([0-9a-f]{16})`)

// isInWindow reports whether a report names the cluster of a write, and a window with its time.
func (q *Quiet) isInWindow(w ledger.Write) bool {
	c, book := q.check, &q.world.Ledger
	acked := q.world.Time().Add(book.Time(w) - q.world.Now)
	return slices.ContainsFunc(q.world.Running(), func(n *world.Node) bool {
		return slices.ContainsFunc(n.Daemon.Reported(), func(r states.Report) bool {
			m := window.FindStringSubmatch(r.Text)
			if r.Code != states.WritesMissing || m == nil || m[3] != fmt.Sprintf("%016x", book.Cluster(w)) {
				return false
			}
			from, _ := time.Parse(time.DateTime, m[1])
			until, _ := time.Parse(time.DateTime, m[2])
			miss := max(from.Sub(acked), acked.Sub(until))
			if miss <= 0 {
				c.reachedOnce(result.LossInWindow)
				return true
			}
			return c.excuses(clusterWasReplaced, acked.After(until) && c.followsSuccessor(w)) ||
				c.excuses(clockWasWrong, miss <= c.worstClockError())
		})
	})
}

// followsSuccessor reports whether a later cluster had acknowledged a write before this one. A member
// that is cut off can serve after its cluster was replaced.
func (c *Checker) followsSuccessor(w ledger.Write) bool {
	book := &c.world.Ledger
	for earlier := w - 1; earlier > 0; earlier-- {
		if c.isLater(book.Cluster(earlier), book.Cluster(w)) {
			return true
		}
	}
	return false
}

// worstClockError returns the most by which the clock of any instance has been wrong.
func (c *Checker) worstClockError() (worst time.Duration) {
	for _, n := range c.world.Nodes {
		worst = max(worst, n.Clock.WorstError(c.world.Now))
	}
	return worst
}

// wasNeverPublished reports whether a cluster was lost before DNS had listed any instance. The
// simulated client finds such a cluster only because it knows the addresses.
func (c *Checker) wasNeverPublished(cluster uint64) bool {
	book := &c.world.Ledger
	for w := c.firstPublished; w > 0 && w < book.Next(); w++ {
		if book.Cluster(w) == cluster {
			return false
		}
	}
	return true
}

// isLater reports whether one cluster has started after another.
func (c *Checker) isLater(cluster, other uint64) bool {
	index := func(id uint64) int {
		return slices.IndexFunc(c.world.Etcd.Clusters(), func(x *etcdfake.Cluster) bool { return x.ID() == id })
	}
	return index(cluster) > index(other)
}

// isLeftBehind reports whether an operator has chosen data without a write: in a plan with older data
// than the newest, or by starting over after the write.
func (c *Checker) isLeftBehind(w ledger.Write) bool {
	return w < c.world.History.StartedOver || c.isDroppedBy(w, (*world.Errand).GoesBack)
}

// isGivenUp reports whether an operator has confirmed a plan without a write, which gives up the
// instance that has the write. The instance may be nil.
func (c *Checker) isGivenUp(w ledger.Write, on *world.Node) bool {
	return on != nil && c.isDroppedBy(w, func(e *world.Errand) bool { return slices.Contains(e.GivesUp, on.ID) })
}

// isDroppedBy reports whether such a plan has replaced a cluster with a write by data without it.
func (c *Checker) isDroppedBy(w ledger.Write, such func(*world.Errand) bool) bool {
	book := &c.world.Ledger
	for _, e := range c.world.History.Plans { // in any order: one is enough
		if e.Replaces == nil || !such(e) || book.Contains(e.Head, w) {
			continue
		}
		if book.Cluster(w) == e.Replaces.ID() || c.isIn([]etcdfake.Content{e.Replaces.Content()}, w) {
			return true
		}
	}
	return false
}
