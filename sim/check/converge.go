package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/operator"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// ConvergeWithin is how long the cluster can take to become whole after the last fault: the longest restart delay, the rest of an AWS
// source, the proof of an absence, and several joins, one after the other.
const ConvergeWithin = 30 * time.Minute

// lossWatch is how long a cluster is watched that has lost its data for good.
const lossWatch = 5 * time.Minute

// Quiet is the time after the last fault.
type Quiet struct {
	check   *Checker
	world   *world.World
	begun   time.Duration
	lingers time.Duration         // how long the fault "large data" still acts then, on a transfer that has started
	pending string                // what the cluster still lacks; empty: it is whole
	since   map[due]time.Duration // when something became due that is not done yet
	upgrade time.Duration         // when nothing but the upgrade was left to do; 0: not yet
	lost    *etcdfake.Cluster     // whose data is lost for good
	// mayRecover is set if automatic recovery may apply, and need not.
	mayRecover bool
	before     past // when nothing more had to change
}

// past is what had happened before the last phase of a run.
type past struct {
	mutations int
	changes   int
	clusters  int
	unclosed  int
	members   *states.Member
}

func (q *Quiet) ask(of func(*Check) func(*Quiet) error) { ask(q.check, q, of) }

func (q *Quiet) remember() {
	q.before = past{mutations: q.check.mutations, changes: q.check.changes, clusters: len(q.check.serving), unclosed: q.check.unclosed}
	if q.lost != nil {
		q.before.members = &q.lost.Members()[0]
	}
}

// Converge demands a whole cluster, which then does not change any more. It returns how long that took, or why the run is excused.
func (c *Checker) Converge() (took time.Duration, excused string) {
	w := c.world
	q := &Quiet{check: c, world: w, begun: w.Now, since: map[due]time.Duration{}}
	for _, n := range w.Nodes {
		q.lingers = max(q.lingers, n.Etcd.TransferLeft())
	}
	ended := w.Now
	w.Trace.Say("", "all faults end: the cluster must become whole")
	if excused := q.awaitWhole(); excused != "" || w.Result.Violation != nil {
		return 0, excused
	}
	took = w.Now - ended
	w.Trace.Say("", "converged after %s", took)
	w.Run(w.Now + 3*time.Minute) // an instance that leaves serves for a TTL first
	q.remember()
	w.Run(w.Now + time.Duration(w.Plan.Quiet))
	q.pending = c.Pending()
	q.ask(func(k *Check) func(*Quiet) error { return k.End })
	return took, ""
}

// operatorTime is how long an operator has for a cluster that the daemons cannot repair.
const operatorTime = 45 * time.Minute

// awaitWhole runs the world until the cluster is whole. If the daemons cannot achieve that, an operator
// is paged. It returns why the run is excused, if he cannot either.
func (q *Quiet) awaitWhole() (excused string) {
	c, w := q.check, q.world
	ended := w.Now
	var onCall *operator.OnCall
	var paged time.Duration // when the daemons alone were given up
	defer func() {
		if onCall != nil {
			onCall.Dismiss()
		}
	}()
	for q.pending = c.Pending(); w.Result.Violation == nil; q.pending = c.Pending() {
		if onCall == nil && (paged != 0 || (w.History.Operated && w.Plan.Tier != plan.Guarantees)) {
			onCall = operator.Page(w)
		}
		if q.pending == "" && (w.Typed > 0 || onCall != nil && onCall.IsBusy()) {
			q.pending = "an operator's command has not ended"
		}
		switch e, why := c.beyondRecovery(); {
		case q.pending == "":
			return ""
		case c.isTampered() && w.Now-ended > operatorTime:
			return q.stopsWithReport()
		case w.Plan.OnlyHarm && converges(q) != nil:
			if err := reportsMissingWrites(q); err != nil {
				w.Fail("S13", "%v", err)
			}
			return "the plan does not demand a whole cluster"
		case e == nil && w.History.Operated && w.AwaitsApproval(): // until then it is neither joined nor published
			if paged = cmp.Or(paged, w.Now); w.Now-paged > operatorTime {
				w.Fail("L1", "no report has led the operator to approve the restored data")
				return ""
			}
			q.restart()
		case e == nil, paged == 0 && w.Now-q.begun <= 2*time.Minute:
			q.ask(func(k *Check) func(*Quiet) error { return k.Quiet })
		case paged == 0:
			w.Trace.Say("", "an operator is needed: %s", why)
			if onCall == nil { // else a restore may be under way
				q.watchLoss()
			}
			if q.lost == nil || !c.mustRecover(q.lost) { // an operator would hide a recovery that fails
				paged = w.Now
				c.excuses(awaitsOperator, true)
			}
			q.lost = nil
			q.restart()
		case w.Now-paged <= operatorTime:
			q.restart()
		case w.Plan.Tier == plan.Guarantees, e.hasRemedy() && !w.Plan.Old: // the commands need etcd 3.1
			w.Fail("L1", "%s, and the remedies of the reports have not helped in %s: %s", why, operatorTime, q.pending)
			return ""
		default:
			c.excuses(e, true)
			w.Trace.Say("", "excused: %s", why)
			return why
		}
		w.Run(w.Now + time.Second)
	}
	return ""
}

// stopsWithReport ends a run whose cluster has not recovered from tampering. That is right if a
// daemon reports it, and every write that a serving cluster lacks.
func (q *Quiet) stopsWithReport() (excused string) {
	if err := reportsMissingWrites(q); err != nil {
		q.world.Fail("S13", "%v", err)
	} else if !q.reported() {
		q.world.Fail("L1", "not whole %s after tampering, and no daemon reports it: %s", operatorTime, q.pending)
	}
	const why = "stopped with a report after tampering"
	q.check.count("L1: " + why)
	return why
}

// restart lets the deadlines of the daemons begin now.
func (q *Quiet) restart() {
	q.begun, q.upgrade = q.world.Now, 0
	clear(q.since)
}

// converges is L1 until the cluster is whole, and staysWhole after that.
func converges(q *Quiet) error {
	if q.world.Now-q.begun-q.lingers > ConvergeWithin {
		return fmt.Errorf("not whole %s after the last fault: %s", ConvergeWithin, q.pending)
	}
	return nil
}

func staysWhole(q *Quiet) error {
	changes := q.check.mutations - q.before.mutations
	switch {
	case q.lost != nil:
		return nil
	case q.pending != "":
		return fmt.Errorf("whole, but did not stay so: %s", q.pending)
	case changes > 0:
		return fmt.Errorf("whole, but %d more changes were made in %s", changes, q.world.Plan.Quiet)
	}
	return nil
}

// BeyondRecovery says why a run is excused from converging: faults have destroyed so much data that no daemon can continue without an
// operator. It looks at data, not at what daemons make of it.
func (c *Checker) BeyondRecovery() string {
	_, why := c.beyondRecovery()
	return why
}

// remains is what faults have left of a cluster.
type remains struct {
	voters   int
	left     int // voters that have their data
	standing int // voters whose instances are not terminated
	alive    int // members whose instances are not terminated
	empty    int // alive members with an empty disk
	learners int // alive members without a vote
}

func (c *Checker) remainsOf(cluster *etcdfake.Cluster) (r remains) {
	w := c.world
	for _, m := range cluster.Members() {
		if w.HoldsExternally(cluster, m.ID) {
			r.voters, r.left, r.standing, r.alive = r.voters+1, r.left+1, r.standing+1, r.alive+1
			continue
		}
		n := w.Node(m.Key())
		if n != nil && !n.Terminated || !m.Started() && c.nodeAt(m.Address) != nil { // a member has no name before it has started
			r.alive++
			if m.Learner {
				r.learners++
			} else {
				r.standing++
			}
		}
		if m.Learner {
			continue
		}
		if n != nil && !n.Terminated && !n.Hung && n.Etcd.DiskState() == states.DiskEmpty {
			r.empty++
		}
		r.voters++
		if n != nil && (n.HoldsMember(cluster, m.ID) || n.Keeps(cluster) || holdsForced(n, cluster, m.ID)) {
			r.left++
		} else if n := c.nodeAt(m.Address); n != nil && (n.HoldsMember(cluster, m.ID) || c.mustStart(n, &m, cluster)) {
			r.left++
		}
	}
	return r
}

func (c *Checker) beyondRecovery() (*excuse, string) {
	switch {
	case c.world.Plan.Tier != plan.Guarantees:
		return c.beyondSettings()
	case c.isLostToDamage():
		return awaitsOperator, "corrupt data has taken the quorum for good"
	case c.isLostToDeadHosts():
		return awaitsOperator, "dead hosts have taken the quorum for good"
	case c.promises.open.hangsUnseen && !c.world.Served().HasQuorum():
		return hungBehindPartition, "the majority hangs behind a partition, after its reboot"
	}
	return nil, ""
}

// beyondSettings is beyondRecovery outside the first tier, where no page states the limits, and they
// depend on the settings of the run.
func (c *Checker) beyondSettings() (*excuse, string) {
	w := c.world
	cluster := w.Served()
	if cluster == nil {
		return c.claimLost()
	}
	r := c.remainsOf(cluster)
	voters, left, alive := r.voters, r.left, r.alive
	// The daemons must form a new cluster, restore this one, or continue with what is left.
	restores := w.Plan.Loss == states.RestoreOnTotalLoss && c.restorable(cluster.ID()) && w.HasClaim() && !w.ClaimsExternal()
	renews := w.Plan.Loss == states.NewOnTotalLoss || restores
	// The census counts a daemon's report of an empty disk.
	if c.reportsDisks() || r.empty == 1 && left == 0 { // each daemon knows its own disk
		alive -= r.empty
	}
	_, recovers := c.recoversByItself(cluster, r)
	replaces := left == 0 && alive == 0 && renews || left == alive-r.learners && recovers
	switch {
	case replaces && left == 0 && c.awaitsRemoval(cluster) && c.isReported(states.QuorumLost, states.BootstrapBlocked):
		return removalUnconfirmed, "no member is left to tell a removed voter that its data is not the last copy"
	case replaces && left == 0 && c.isReported(states.BootstrapStuck):
		return foundersTerminated, "most founders of an open claim are terminated, or have lost their data"
	case replaces && !slices.ContainsFunc(w.Nodes, c.hangsUnnoticed):
		return nil, ""
	case replaces && left < states.Quorum(voters):
		return hungMayBeMember, "the quorum is lost, and an instance hangs that its group takes for healthy"
	case left < states.Quorum(voters) && w.History.Committed && (w.IsMigrating() || w.ClaimsExternal()):
		return lostAfterCommit, fmt.Sprintf("faults left the data of %d of %d voters of a committed migration", left, voters)
	case left < states.Quorum(voters) && !cluster.Undecided():
		return majorityOfDataLost, fmt.Sprintf("faults left the data of %d of %d voters", left, voters)
	case !cluster.HasQuorum() && slices.ContainsFunc(w.Running(), restsForced):
		return majorityOfDataLost, "an operator has forced a member, whose server has ended while its former voters may return"
	case cluster.Undecided():
		return noMajorityAgrees, "faults left members with different data, and no majority"
	case c.forcedAmongEmpty(cluster):
		return emptyOrDown, "a member was forced, and instances without readable data look like a majority that is down"
	}
	return nil, ""
}

// reportsDisks reports whether the daemons reach each other's status ports.
func (c *Checker) reportsDisks() bool { return c.world.Plan.Stack }

// recoversByItself reports whether automatic recovery may and must apply. It cannot compare several survivors
// unless all respond on their client port, which a server does not that was started without a quorum.
// A silent server without a vote delays it too, unless the survivors know that it has no later changes.
func (c *Checker) recoversByItself(cluster *etcdfake.Cluster, r remains) (may, must bool) {
	voters, others := 0, 0 // that are silent
	for _, n := range c.world.Running() {
		owner := n.Etcd.Disk().Inspect().Name
		switch id, member := n.Etcd.MemberID(); {
		case id != cluster.ID() || n.Etcd.IsLeaderless():
		case owner != "" && owner != n.ID && !n.Etcd.Running(): // no server starts on the volume of another instance
		case cluster.IsVoter(member) && !n.Etcd.AwaitsFounders(): // else it would replace the cluster by an empty one
			voters++
		default:
			others++
		}
	}
	isLost := r.left > 0 && r.standing < states.Quorum(r.voters)
	may = c.world.Plan.Recover > 0 && !c.world.ClaimsExternal() && isLost && (voters == 0 || r.left == 1 && voters == 1)
	may = may && !slices.ContainsFunc(c.world.Nodes, c.hangsUnnoticed)
	return may, may && others == 0 && !c.hasUnreportedEmptyMember() && !c.world.Plan.Old // a restore needs etcd 3.1
}

// hasUnreportedEmptyMember reports whether an instance has lost its disk, its status port is closed,
// and the claim or a server lists it, or it is older than a voter. The others may take it for a member
// with later changes. It has none, so a recovery without it loses nothing.
func (c *Checker) hasUnreportedEmptyMember() bool {
	running := c.world.Running()
	return !c.reportsDisks() && slices.ContainsFunc(running, func(n *world.Node) bool {
		lists := func(other *world.Node) bool {
			isSelf := func(m states.Member) bool { return m.Name == n.ID }
			return voterOf(other, c.world.Served()) != nil && (n.Number < other.Number || slices.ContainsFunc(other.Etcd.Listed(), isSelf))
		}
		return n.Etcd.DiskState() == states.DiskEmpty && (c.world.Claims(n) || slices.ContainsFunc(running, lists))
	})
}

// awaitsRemoval reports whether an instance still has a voter that the cluster has dropped: its server
// runs, or its data cannot be read. If no member is left to confirm the removal, its daemon must take
// that data for the last copy.
func (c *Checker) awaitsRemoval(cluster *etcdfake.Cluster) bool {
	return slices.ContainsFunc(c.world.Nodes, func(n *world.Node) bool {
		id, member := n.Etcd.MemberID()
		runs, disk := id == cluster.ID() && n.Etcd.Running(), n.Etcd.Disk().Inspect()
		return !n.Terminated && disk.Joined && (runs || disk.State == states.DiskBroken) && !cluster.IsVoter(member)
	})
}

// mustStart reports whether a voter has never started, and the daemon of its instance can do that: it is the second
// voter, or the daemon knows that it was added. Before etcd 3.4 a new member votes at once, so the quorum can depend on it.
func (c *Checker) mustStart(n *world.Node, m *states.Member, cluster *etcdfake.Cluster) bool {
	d := c.daemons[n.Daemon]
	if d == nil || n.Hung || n.Daemon.Agent == nil || m.Started() || n.Etcd.DiskState() != states.DiskEmpty {
		return false
	}
	voters, _, _ := cluster.Voters()
	return voters == 2 || d.added == m.ID
}

// hangsUnnoticed reports whether an instance hangs, and its group takes it for healthy.
func (c *Checker) hangsUnnoticed(n *world.Node) bool {
	if !n.Hung || n.Terminated {
		return false
	}
	in, _ := c.world.Cloud.Instance(n.ID)
	return in.Health == "Healthy"
}

func isForcedMember(n *world.Node, cluster *etcdfake.Cluster) bool {
	return !n.Terminated && !n.Hung && n.Etcd.WasForcedInto(cluster)
}

// holdsForced reports whether the disk has this member of a forced history. A wrong volume has another one.
func holdsForced(n *world.Node, cluster *etcdfake.Cluster, member uint64) bool {
	_, own := n.Etcd.MemberID()
	return own == member && isForcedMember(n, cluster)
}

// restsForced reports whether no server runs on forced data, and a voter that it has dropped is not terminated.
func restsForced(n *world.Node) bool {
	isLeft := func(v states.Voter) bool {
		other := n.World.Node(v.Instance)
		return other != nil && other != n && !other.Terminated
	}
	return !n.Etcd.Running() && n.Etcd.HasDroppedVoters() && slices.ContainsFunc(states.ParseVoters(n.Etcd.Disk().Inspect().KnownVoters), isLeft)
}

// forcedAmongEmpty reports whether the instances outside a forced history look like a quorum of
// another one, although some have no readable data. One with an empty disk does not count itself.
func (c *Checker) forcedAmongEmpty(cluster *etcdfake.Cluster) bool {
	forced, outside, empty, damaged := false, 0, false, false
	present := slices.DeleteFunc(slices.Clone(c.world.Nodes), func(n *world.Node) bool { return n.Terminated || !n.On && !n.Hung })
	for _, n := range present {
		forced = forced || isForcedMember(n, cluster)
		if !slices.ContainsFunc(cluster.Members(), func(m states.Member) bool { return m.Key() == n.ID }) {
			outside++
			empty = empty || n.Etcd.DiskState() != states.DiskMember
			damaged = damaged || n.Hung || n.DataDamaged && !n.Etcd.IsForced()
		}
	}
	all := len(present)
	return forced && (empty && outside-1 >= states.Quorum(all-1) || damaged && outside >= states.Quorum(all))
}

// claimLost says why no cluster may ever form: before the first one served, an instance ended that the claim can name, or lost its data.
// Whether the others are a majority of the claim is not checked: such runs are few, and are counted.
func (c *Checker) claimLost() (*excuse, string) {
	nodes := c.world.Nodes
	if len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n *world.Node) bool { return !n.Hung }) {
		return lostBeforeForming, "every instance hangs, so no daemon runs"
	}
	for _, n := range c.world.Nodes {
		if c.hangsUnnoticed(n) && !c.world.Plan.Hook && c.isReported(states.BootstrapBlocked, states.QuorumLost) { // the launching hook would end it
			return hungMayBeMember, "no cluster has formed, and an instance hangs that its group takes for healthy"
		}
		if n.Terminated || n.DataDamaged || n.DiskLost || n.Etcd.SetAsideCopies() > 0 {
			return lostBeforeForming, "faults terminated instances or destroyed their data before the cluster had formed"
		}
	}
	return nil, ""
}

// isReported reports whether a daemon's last decision has a report with one of these codes.
func (c *Checker) isReported(codes ...states.Code) bool {
	return slices.ContainsFunc(c.world.Running(), func(n *world.Node) bool {
		return slices.ContainsFunc(n.Daemon.Reported(), func(r states.Report) bool { return slices.Contains(codes, r.Code) })
	})
}

// watchLoss watches daemons whose cluster has lost its data.
func (q *Quiet) watchLoss() {
	cluster := q.world.Served()
	if cluster == nil {
		return
	}
	if cluster.HasQuorum() {
		q.world.Run(q.world.Now + lossWatch)
		if err := reportsMissingWrites(q); err != nil {
			q.world.Fail("S13", "%v", err)
		}
		return
	}
	r := q.check.remainsOf(cluster)
	mayRecover, _ := q.check.recoversByItself(cluster, r)
	q.mayRecover = mayRecover && r.left == r.alive-r.learners
	unclosed := q.check.unclosed
	q.world.Run(q.world.Now + time.Minute) // for commands that were sent before
	if q.world.Served() != cluster {
		return // it was terminated before its claim was closed, so another one may replace it, and S1 checks that
	}
	q.lost = cluster
	q.remember()
	q.before.unclosed = unclosed // a claim that was replaced in that minute may not have a cluster yet
	for end := q.world.Now + lossWatch; q.world.Now < end && q.world.Result.Violation == nil && !q.check.mustRecover(cluster); {
		q.world.Run(q.world.Now + time.Second)
	}
	q.ask(func(k *Check) func(*Quiet) error { return k.End })
}

// mustRecover reports whether L1 demands the automatic recovery of a cluster. That can begin after
// the last fault, when the hook releases a member that was being terminated.
func (c *Checker) mustRecover(cluster *etcdfake.Cluster) bool {
	_, must := c.recoversByItself(cluster, c.remainsOf(cluster))
	e, _ := c.beyondRecovery()
	return must && e == nil
}

// leavesLossAlone is L7.
func leavesLossAlone(q *Quiet) error {
	if q.lost == nil || q.lost.HasQuorum() { // then a server was only slow to come back
		return nil
	}
	survives := func(n *world.Node) bool {
		id, _ := n.Etcd.MemberID()
		return id == q.lost.ID() && !n.Terminated && voterOf(n, q.lost) != nil
	}
	halts := q.world.Plan.Loss == states.HaltOnTotalLoss && q.check.unclosed == q.before.unclosed // no daemon can know that the cluster of an open claim has served
	replaceable := !halts && !slices.ContainsFunc(q.world.Nodes, survives)
	if err := q.changedAfterLoss(); err != nil && !q.check.excuses(lastMemberTerminated, replaceable) && !q.check.excuses(recoveredUnasked, q.mayRecover) {
		return err
	}
	return nil
}

func (q *Quiet) changedAfterLoss() error {
	const lost = "a majority of the data is lost for good, but "
	switch changes := q.check.changes - q.before.changes; {
	case q.before.members != &q.lost.Members()[0] || changes > 0:
		return fmt.Errorf(lost+"%d changes were made in %s", changes, lossWatch)
	case len(q.check.serving) != q.before.clusters:
		return fmt.Errorf(lost + "a new cluster was formed")
	case !q.reported():
		return fmt.Errorf(lost + "no daemon reports it")
	}
	return nil
}

// reportTime is how long a new instance may take to tell a lost cluster from a slow one.
const reportTime = 2 * time.Minute

// reported reports whether a daemon reports something, if any has had the time for that.
func (q *Quiet) reported() bool {
	runs := false
	for _, n := range q.world.Nodes {
		if n.Daemon.Agent != nil && n.Daemon.Agent.State() != states.Leaving {
			in, _ := q.world.Cloud.Instance(n.ID)
			runs = runs || q.world.Time().Sub(in.LaunchedAt) >= reportTime
			if n.Daemon.HasReports {
				return true
			}
		}
	}
	return !runs
}
