package check

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/ledger"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// The checks in this file compare what clients were told with what disks and the archive contain.
// They use no cluster ID, revision or log index to decide whether a write exists.

// dataCopy is data from which a person could extract acknowledged writes.
type dataCopy struct {
	head   ledger.Write
	node   *world.Node // nil: it is in the archive
	place  etcdfake.Place
	object string // in the archive

	external *etcdfake.Node // the machine that has it instead
}

func (d dataCopy) String() string {
	if d.external != nil {
		return "the data directory of " + d.external.ID
	}
	if d.node == nil {
		return d.object + " in the archive"
	}
	return [...]string{"the data directory", "set-aside/", "kept/"}[d.place] + " of " + d.node.String()
}

// copies lists all copies of the data.
func (c *Checker) copies() []dataCopy {
	list := c.copyBuffer[:0]
	for _, n := range c.world.Nodes {
		n.Etcd.Contents(func(place etcdfake.Place, content etcdfake.Content) {
			for _, value := range [...]string{content.V2, content.V3} {
				if value != "" {
					list = append(list, dataCopy{head: ledger.Parse(value), node: n, place: place})
				}
			}
		})
	}
	for _, n := range c.world.External {
		n.Contents(func(_ etcdfake.Place, content etcdfake.Content) {
			list = append(list, dataCopy{head: ledger.Parse(content.V3), external: n})
		})
	}
	for _, name := range slices.Sorted(maps.Keys(c.archived.heads)) {
		list = append(list, dataCopy{head: c.archived.heads[name], object: name})
	}
	c.copyBuffer = list
	return list
}

// writeOff returns the acknowledged writes that have lost their last copy since the last call. The
// volume of a terminated instance is no such copy, because no daemon may rely on the Recycle Bin.
func (c *Checker) writeOff() []ledger.Write {
	book, copies := &c.world.Ledger, c.copies()
	return book.WriteOff(func(w ledger.Write) bool {
		return slices.ContainsFunc(copies, func(d dataCopy) bool { return book.Contains(d.head, w) })
	})
}

// keepsEveryWrite is S12 after an event.
func (c *Checker) keepsEveryWrite() error {
	destroyed := c.world.Etcd.Destroyed()[c.destroyed:]
	c.destroyed += len(destroyed)
	lost := c.writeOff()
	for _, n := range c.world.Nodes {
		seen := c.instance(n)
		if seen.abandonedBy != nil {
			if in, _ := c.world.Cloud.Instance(n.ID); in.Lifecycle == "InService" { // so the request had no effect
				seen.abandonedBy = nil
			}
		}
		if seen.doomedBy != nil && c.endsDespiteHook(n) {
			seen.doomedBy = nil
		}
		by := cmp.Or(seen.doomedBy, seen.abandonedBy)
		if !n.Terminated || by == nil {
			continue
		}
		// The plan that gives up silent hosts announces their termination. keepsVolumes still applies.
		isWanted := func(w ledger.Write) bool { return !c.isGivenUp(w, n) }
		if len(lost) > 0 && !c.excuses(operatorGaveUpWrites, !slices.ContainsFunc(lost, isWanted)) {
			return fmt.Errorf("%s has had %s terminated, with the last copy of %d acknowledged writes", by, n, len(lost))
		}
		seen.doomedBy, seen.abandonedBy = nil, nil
	}
	for _, w := range lost {
		if !c.excuses(faultDestroyedVolume, c.isIn(destroyed, w) && len(c.volumesWith(w)) == 0) {
			c.onVolumes = append(c.onVolumes, w)
		}
	}
	return c.keepsVolumes()
}

// endsDespiteHook reports whether EC2 terminates an instance that the terminating hook still holds.
// Neither the group nor a daemon can have ordered that.
func (c *Checker) endsDespiteHook(n *world.Node) bool {
	in, _ := c.world.Cloud.Instance(n.ID)
	return in.State == awsfake.ShuttingDown && in.Lifecycle == "Terminating:Wait"
}

// keepsLastCopy is S12 before a command that destroys data.
func keepsLastCopy(c *Command) error {
	if c.instance != "" {
		c.noteDoomed()
	}
	switch {
	case c.name == forgetAside: // what faults have destroyed until now must not excuse the deletion
		return c.daemon.check.keepsEveryWrite()
	case c.hook == world.TerminatingHook && c.instance == c.daemon.node.ID:
		return releasesNoLastCopy(c)
	}
	return nil
}

// noteDoomed notes the instances that the group terminates because of a command.
func (c *Command) noteDoomed() {
	d := c.daemon
	for _, n := range d.world.Nodes {
		in, _ := d.world.Cloud.Instance(n.ID)
		isNamed := n.ID == c.instance && c.name == replaceInstance
		isReleased := n.ID == c.instance && n != d.node && c.hook == world.TerminatingHook
		// With a capacity of 0, an operator has ordered the termination, and no launch replaces it.
		group, _ := d.world.Cloud.Group(in.Group)
		isReplaced := in.IsOutgoing() && group.Desired > 0 && c.launchesWithoutVote()
		if in.State == awsfake.Running && (isNamed || isReleased || isReplaced) {
			d.check.instance(n).doomedBy = d.node
		}
		if in.State == awsfake.Running && n.ID == c.instance && c.outcome == "ABANDON" {
			d.check.instance(n).abandonedBy = d.node
		}
	}
}

// launchesWithoutVote reports whether a command puts an instance in service that is no voter.
func (c *Command) launchesWithoutVote() bool {
	n := c.daemon.world.Node(c.instance)
	return c.hook == world.LaunchingHook && c.outcome == "CONTINUE" && n != nil && voterOf(n, c.served()) == nil
}

// keptLastCopy is S12 after a deletion.
func keptLastCopy(c *Command) error {
	if c.name != forgetAside {
		return nil
	}
	if lost := c.daemon.check.writeOff(); len(lost) > 0 {
		return fmt.Errorf("%s deletes the last copy of %d acknowledged writes, up to number %d", c.daemon.node, len(lost), lost[len(lost)-1])
	}
	return nil
}

// releasesNoLastCopy is S12 before a daemon lets its instance end. The termination that follows is
// then no fault. Instances that were released before end too, so their copies do not count.
func releasesNoLastCopy(c *Command) error {
	d, book := c.daemon, &c.daemon.world.Ledger
	copies := d.check.copies()
	for _, own := range copies {
		remains := func(other dataCopy) bool {
			return other.node != d.node && (other.node == nil || !d.check.instance(other.node).released) && book.Contains(other.head, own.head)
		}
		if own.node != d.node || own.head == 0 || slices.ContainsFunc(copies, remains) {
			continue
		}
		excused := d.excuses(nowhereToCopy, d.world.Plan.Archive == 0) ||
			d.excuses(operatorGaveUpWrites, d.check.isGivenUp(own.head, d.node))
		if !excused {
			return fmt.Errorf("%s completes the termination, but only %s has the acknowledged write %d", d.node, own, own.head)
		}
	}
	return nil
}

// reportsMissingWrites is S13. Each write that the cluster lacks must be in a copy that is reported:
// one on an instance by that instance, or by name if it hangs, and one in the archive or on an old machine by any.
func reportsMissingWrites(q *Quiet) error {
	cluster, book := q.world.Served(), &q.world.Ledger
	if cluster == nil || !cluster.HasQuorum() {
		return nil
	}
	content := cluster.Content()
	v2, v3 := ledger.Parse(content.V2), ledger.Parse(content.V3)
	copies := q.check.copies()
	for _, d := range copies {
		reported := slices.ContainsFunc(copies, func(other dataCopy) bool { return book.Contains(other.head, d.head) && q.reports(other) })
		if book.Contains(v2, d.head) || book.Contains(v3, d.head) || reported {
			continue
		}
		if q.check.excuses(onRetiredMachine, d.external != nil && q.world.History.Finished) {
			continue
		}
		if !q.check.excuses(operatorWentBack, q.check.isLeftBehind(d.head)) &&
			!q.check.excuses(operatorGaveUpWrites, q.check.isGivenUp(d.head, d.node)) {
			return fmt.Errorf("the cluster lacks %d acknowledged writes that are in %s, and no report says so", book.Lacks(v3, d.head), d)
		}
	}
	return q.reportsLosses(content, copies)
}

// reports reports whether a daemon's last decision has a report that leads an operator to a copy.
func (q *Quiet) reports(d dataCopy) bool {
	inUse := []states.Code{states.DataSwapped, states.ForeignData, states.RemovalNotConfirmed, states.DataUnreadable, states.QuorumLost}
	isHistory := q.check.archived.folders[d.object] != nil // a copy of an instance's data needs data_kept
	return slices.ContainsFunc(q.world.Running(), func(n *world.Node) bool {
		return slices.ContainsFunc(n.Daemon.Reported(), func(r states.Report) bool {
			names := func(place string) bool { return r.Code == states.DataSwapped && strings.Contains(r.Text, place) }
			switch {
			case d.external != nil:
				return r.Remedy().Action == states.ReviewOld && strings.Contains(r.Text, d.external.Address)
			case d.node != nil && d.node != n:
				return d.node.Hung && names(d.node.ID)
			case d.node != nil && d.place == etcdfake.InUse:
				return slices.Contains(inUse, r.Code)
			}
			advises := func(name string) bool { return strings.HasSuffix(r.Text, "kept diff "+name) }
			return r.Code == states.DataKept && slices.ContainsFunc(d.names(), advises) || isHistory && names("the archive")
		})
	})
}

// names returns the names by which kept diff finds a copy that no server runs on.
func (d dataCopy) names() (names []string) {
	if d.node == nil {
		name, _, _ := strings.Cut(path.Base(d.object), ".tar.zst")
		return []string{name}
	}
	list, _ := d.node.Etcd.ListAside() // the fake never fails
	for _, aside := range list {
		if c, _ := d.node.Etcd.ContentAside(aside.Name); ledger.Parse(c.V2) == d.head || ledger.Parse(c.V3) == d.head {
			names = append(names, aside.Name)
		}
	}
	return names
}
