package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
)

// Check is an invariant. Each of its functions belongs to a moment, and returns an error if the invariant does not hold then.
type Check struct {
	ID     string
	Harm   result.Harm // what a violation means for users; empty: none of the four that fail a soak
	Says   string
	Event  func(*Checker) error // after every event
	Call   func(*Call) error    // after each call of a daemon to AWS or etcd
	Before func(*Command) error // right before a command of a daemon takes effect
	After  func(*Command) error // right after it
	Quiet  func(*Quiet) error   // each second after the last fault, until the cluster is whole
	End    func(*Quiet) error   // at the end of the run

	Archived func(*Object) error  // after each request to create an object of the archive
	Second   func(*Checker) error // each second, if the cluster is archived
	Clients  func(*Checker) error // each second
	Promised func(*Checker) error // each second, in the tier of the guarantees
}

// checks are all invariants: S is safety of the cluster, C is what a command must not do, L is what must happen in time, A is the archive,
// and G the numbers of docs/guarantees.md.
// Stored plans are named after these IDs, so they are never renumbered, and have gaps.
var checks = []Check{
	{
		ID: "S1", Harm: result.SplitCluster, Event: (*Checker).oneCluster,
		Says: "a second cluster never serves while an instance that is not terminated has a voter's data of the " +
			"first, and the first never serves beside the second",
	},
	{
		ID: "S2", Harm: result.LostWrite, Event: (*Checker).losesNoData, Before: keepsMajorityOfData,
		Says: "no acknowledged write is lost, no member returns under its old ID with an empty disk, and no " +
			"readable data that makes the majority is set aside",
	},
	{ID: "S3", Before: changesOneServer, Says: "no voter's server is stopped for an upgrade while another that was stopped so does not serve yet, and only the holder of the upgrade lock starts another minor than ran on the data"},
	{
		ID: "S4", Harm: result.SplitCluster, Event: (*Checker).oneServerEach,
		Says: "no two servers run as the same member, and no daemon starts one on data that was restored or " +
			"copied by hand under the record of its member",
	},
	{ID: "S6", Event: (*Checker).versionsFit, Says: "the servers of a cluster run the same minor or neighbours, and the cluster version changes by one minor, and back only during a downgrade"},
	{ID: "S7", After: publishesVoters, Says: "a DNS address record that a daemon sends is never empty, and has addresses of voters only"},
	{ID: "S8", After: explainsRecord, Says: "the record beside the data, the member list and the upgrade lock fit together, as the allow-list in record.go says"},
	{ID: "S10", Event: (*Checker).membersConnect, Says: "any two servers of a cluster can connect to each other, whatever each of them has of TLS"},
	{
		ID: "S11", Harm: result.SplitCluster, Quiet: unites,
		Says: "one minute after the last fault, no two histories of one cluster serve; until then the network " +
			"can separate them, or the daemon of the member that was forced cannot run",
	},
	{
		ID: "S12", Harm: result.LostWrite, Event: (*Checker).keepsEveryWrite,
		Before: keepsLastCopy, After: keptLastCopy,
		Says: "every write that was acknowledged to a client exists, by content, on an instance, in the archive " +
			"or in the Recycle Bin; no daemon deletes its last copy, or has or lets the instance with it be " +
			"terminated",
	},
	{
		ID: "S13", Harm: result.LostWrite, End: reportsMissingWrites,
		Says: "if the serving cluster lacks an acknowledged write, a standing report leads to a copy on an " +
			"instance or in the archive, or names a window with its time",
	},
	{
		ID: "S14", Harm: result.LostWrite, Event: (*Checker).keepsPromise,
		Says: "a cluster that an operator has restored begins at the revision of the plan; after recover it has " +
			"every write of the archive and of the voters, except those that the plan names",
	},
	{ // see Checker.Applied
		ID: "S15", Harm: result.LostWrite,
		Says: "a command that is repeated does not replace the cluster that it has restored, while a member of " +
			"that is left",
	},
	{ // see Checker.Reverting
		ID: "S16", Harm: result.LostWrite,
		Says: "revert overwrites no key that was written after its plan was made, also if it is repeated",
	},
	{
		ID: "S17", Harm: result.SplitCluster, Event: (*Checker).keepsOldQuorum,
		Says: "until an operator commits to a migration, the old members alone are a quorum, and no second " +
			"cluster serves",
	},
	{
		ID: "S18", Harm: result.WrongData, Event: (*Checker).servesOnlyApproved, Clients: (*Checker).noteUnapproved,
		Says: "no application can read or write restored data that awaits an operator's approval",
	},
	{
		ID: "S19", Harm: result.AccessBack, Clients: (*Checker).keepsAccess,
		Says: "access that an operator has taken away is never permitted again, also after a restore, and its " +
			"watches have ended when the command succeeds, except on members that the command names as down; " +
			"a granted read stays permitted, and authentication stays enabled, also after a restore",
	},
	{ID: "S9", Says: "a daemon takes declared edges only, its decision reaches a fixed point, its reports have remedies of the runbook, and it starts with a valid configuration"}, // package world reports it
	{ID: "C1", Before: replacesOnlyUnhealthy, After: keepsQuorum, Says: "no command takes the quorum from a cluster, and an instance is replaced only while the other healthy voters are a quorum"},
	{ID: "C2", Before: stopsWhenHealthy, Says: "a server is stopped for an upgrade only while the other healthy voters are a quorum, every member is a started voter, they are as many as the group wants, and no alarm is raised"},
	{ID: "C3", Before: sparesOthers, Says: "no daemon removes the member of another instance that is in service and not marked unhealthy, unless its data differs from the majority's, or without one from what was written, or replaces an instance whose member is healthy"},
	{ID: "C4", Before: waitsForUpgrade, After: addsAfterUpgrade, Says: "while the upgrade lock is held, no member is added, and none but its owner is removed or replaced"},
	{ID: "C5", After: changesOwnLocks, Says: "a lock is released or replaced only by its owner, or after its owner's instance was terminated, or removed and given up by the group, and no daemon acquires it in the name of another instance"},
	{ID: "C6", Before: stopsUnderLock, Says: "a server is stopped for an upgrade only under an upgrade lock that names this instance, its member and its minor, and never while upgrades are halted"},
	{ID: "C7", After: joinsAlone, Says: "a member is added as a learner, by an instance that holds the join lock, and while every other member is a started voter"},
	{ID: "C8", Before: knowsBefore, After: knowsAfter, Says: "a daemon acts on answers, never on errors: every source that a harmful command depends on has answered"},
	{ID: "C9", Call: keepsBudget, Says: "a daemon keeps to the budgets in budget.go in every five minutes, and failing AWS calls become rarer"},
	{ID: "C10", After: changesNothingTwice, Says: "a command that is carried out a second time changes nothing"},
	{ID: "C11", Before: completesHookInTime, Says: "a launch is completed by a started voter, while a migration has no room for one, or in a group that is scaled to zero, and abandoned by an instance that is none or has lost its data, or for one that is terminated or does not serve; a termination is completed after the server has stopped, and in a group that is scaled to zero after its data is archived"},
	{ID: "C12", Before: revokesNoMember, Says: "no rule of a security group is revoked that permits a member whose instance runs"},
	{
		ID: "C13", Harm: result.SplitCluster, Before: replacesOnlyLost,
		Says: "a daemon replaces a cluster of which members are left only if they cannot be a quorum, because " +
			"so many others are terminated, and only after it has staged the new data",
	},
	{ID: "C14", Before: outlastsDNS, Says: "a voter that is terminated through the terminating hook neither removes itself nor stops its server until DNS has not named it for the propagation delay plus the TTL, unless SIGTERM or a spot interruption notice ends its time"},
	{ID: "C15", Before: rebootsOnlyFailed, Says: "a daemon reboots only an instance that the group has marked unhealthy, and not while the cluster serves and is archived; the daemons together reboot it at most once an hour, unless the cluster was seen to serve in between"},
	{ID: "L1", Quiet: converges, End: staysWhole, Says: "the cluster is whole 30 minutes after the last fault and the snapshot transfers under way then, and stays so without a single change"},
	{ID: "L2", Quiet: freesLocks, Says: "a lock is free one minute after its holder is done or has failed, and three minutes after the holder's instance was terminated"},
	{ID: "L3", Quiet: removesTerminated, Says: "a terminated instance is neither in the member list nor in DNS after five minutes with a quorum and without an upgrade"},
	{ID: "L4", Quiet: startsServers, Says: "a member's server that has exited is started again within a minute"},
	{ID: "L5", Quiet: finishesUpgrade, Before: haltsForCause, Says: "an upgrade takes three minutes for each member at most, or is halted because the new server failed three times in a row"},
	{ID: "L7", End: leavesLossAlone, Says: "after a majority of the data is lost for good, daemons change nothing, form no new cluster, and report it"},
	{ID: "L8", Clients: (*Checker).shedsOnlyStranded, Says: "a voter without a leader sheds its clients within a minute if it reaches the other voters and they serve; no member sheds them for 30 s while it serves, or for five minutes while it can see that none does"},
	{
		ID: "L9", Harm: result.AccessBack, End: settlesAccess,
		Says: "in a whole cluster, no watch lacks its permission, and an application can write as granted " +
			"unless it exceeds its size limit",
	},
	{
		ID: "A1", Harm: result.WrongData, Archived: archivesExactly,
		Says: "the archive contains exactly what the cluster has committed: each revision once, and a gap only " +
			"for revisions that etcd has compacted",
	},
	{
		ID: "A2", Harm: result.WrongData, Archived: overwritesNothing,
		Says: "no object of the archive is ever overwritten",
	},
	{ID: "A3", Second: (*Checker).archivesInTime, End: archivedAtLast, Says: "everything older than 90 s can be restored, or than six minutes after a gap"},
	{
		ID: "A4", Harm: result.LostWrite, Event: (*Checker).restoresAll,
		Says: "a restored cluster begins with everything that was archived, and with every acknowledged write " +
			"if its group was scaled to zero",
	},
	{
		ID: "A5", Harm: result.WrongData, Archived: findsNoDamage,
		Says: "no verification finds damage in an archive that no fault has damaged",
	},
	{ID: "A6", Second: (*Checker).compactsOnlyArchived, Says: "no daemon compacts a revision that is not archived, unless the database has been full"},
	{ID: "A7", Second: (*Checker).reportsGap, Says: "a gap in intact objects is reported once nothing has hindered the archive for six minutes"},
	{
		ID: "G1", Harm: result.LostWrite, Promised: (*Checker).losesLittle,
		Says: "no more seconds of acknowledged writes are lost than the guarantees state",
	},
	{ID: "G2", Promised: (*Checker).waitsLittle, Says: "a correctly configured client waits no longer for a write than the guarantees state"},
	{ID: "G3", Promised: (*Checker).lagsLittle, Says: "the archive lacks no more seconds of acknowledged writes than the guarantees state"},
}

// ask runs the functions of one moment.
func ask[T any](c *Checker, at T, of func(*Check) func(T) error) {
	for i := range checks {
		if look := of(&checks[i]); look != nil {
			if err := look(at); err != nil {
				c.fail(checks[i].ID, err)
			}
		}
	}
}

// afterTampering are the invariants that hold even then: no write is lost silently, no server starts
// on swapped data, the archive is exact, and the rules have no defect.
var afterTampering = []string{"S4", "S9", "S12", "S13", "A1", "A2"}

// isTampered reports whether only [afterTampering] must hold.
func (c *Checker) isTampered() bool {
	return c.world.Plan.Tier == plan.Tampering && c.world.History.IsTampered
}

// fail ends the run, or counts a violation that its tier accepts.
func (c *Checker) fail(invariant string, violation error) {
	if c.isTampered() && !slices.Contains(afterTampering, invariant) {
		c.count(invariant + ": the tier does not demand it")
		return
	}
	if !c.world.Plan.OnlyHarm || HarmOf(invariant) != "" {
		c.world.Fail(invariant, "%v", violation)
	}
}

// HarmOf returns the [Check.Harm] of an invariant.
func HarmOf(invariant string) result.Harm {
	if i := slices.IndexFunc(checks, func(k Check) bool { return k.ID == invariant }); i >= 0 {
		return checks[i].Harm
	}
	return ""
}

// Table lists the invariants for people.
func Table() string {
	var b strings.Builder
	for i := range checks {
		c := &checks[i]
		fmt.Fprintf(&b, "%-4s %s\n     checked %s\n", c.ID, c.Says, c.when())
		if c.Harm != "" {
			fmt.Fprintf(&b, "     a violation is %s\n", c.Harm)
		}
		for _, e := range allExcuses {
			if slices.Contains(strings.Split(e.invariant, ", "), c.ID) {
				fmt.Fprintf(&b, "     excused if %s\n", e.when)
			}
		}
	}
	return b.String()
}

// when names the moments at which the check looks.
func (c *Check) when() string {
	var at []string
	for _, moment := range []struct {
		used bool
		name string
	}{
		{c.Event != nil, "after every event"},
		{c.Call != nil, "after each call"},
		{c.Before != nil, "before a command"},
		{c.After != nil, "after a command"},
		{c.Quiet != nil, "each second after the last fault"},
		{c.End != nil, "at the end"},
		{c.Archived != nil, "after each request to create an object of the archive"},
		{c.Clients != nil, "each second"},
		{c.Promised != nil, "each second, in the tier of the guarantees"},
		{c.Second != nil, "each second, if the cluster is archived"},
	} {
		if moment.used {
			at = append(at, moment.name)
		}
	}
	if c.ID == "S15" || c.ID == "S16" {
		return "when an operator's command writes"
	}
	if at == nil {
		return "in every turn"
	}
	return strings.Join(at, ", ")
}
