package check

import "github.com/etcd-appliance/etcd-appliance/sim/plan"

// excuse is a situation in which an invariant cannot hold, whatever the daemon does. A check asks
// for one only after it has found a violation, so each use is counted, and the summary prints it.
type excuse struct {
	invariant, when string
	// stated are the words with which docs/guarantees.md makes it an exception. Without them it does
	// not apply in the tier of the guarantees.
	stated string
}

func (e *excuse) String() string { return e.invariant + ": " + e.when }

// allExcuses lists the excuses in the order of docs/dev/rules.md.
var allExcuses []*excuse

func newExcuse(invariant, when string) *excuse {
	return newException(invariant, when, "")
}

func newException(invariant, when, stated string) *excuse {
	allExcuses = append(allExcuses, &excuse{invariant, when, stated})
	return allExcuses[len(allExcuses)-1]
}

var (
	pausedWithoutServer   = newExcuse("S1", "a paused daemon has left the old data without a server for two minutes")
	unreportedVoter       = newExcuse("S1", "the old data is on a voter that the claim lacked, whose status port is closed, and that has not served for two minutes")
	droppedByForce        = newExcuse("S1", "the old data is on a minority that an operator has dropped by forcing another member")
	neverServed           = newExcuse("S2", "the cluster has never served, so it has no write to lose")
	majorityDestroyed     = newExcuse("S2", "faults have destroyed the data of a majority of the voters")
	allHoldersEnd         = newExcuse("S2", "every instance with data of the cluster is being terminated, and the data is set aside to be archived")
	wipedWasRemoved       = newExcuse("S2", "the cluster had removed the member, so its ID has no vote: an open claim, or a peer that lags, has given it to the new server")
	recordNamesOtherMinor = newExcuse("S3", "a fault has damaged the record of the minor version, or replaced the data")
	removedWithLock       = newExcuse("S3", "the member was removed, which the leader does before it releases that member's upgrade lock")
	secondDaemon          = newExcuse("S3, C2, C6, C8, C9, C11, C14, L5", "a second daemon runs on the instance, which the lock on the data directory prevents")
	stopsReplacedData     = newExcuse("S3, C2, C6, C8, C14", "the stopped server runs on data that was replaced by hand")
	stopsDisowned         = newExcuse("S3, C2, C6, C8, C14", "a daemon or an operator has tried to name the cluster of the stopped server as replaced in the claim")
	removalNotPublished   = newException("S7", "the removal of the voter was requested less than 20 s ago", "can stay in DNS for 20 s")
	recordDamaged         = newExcuse("S8", "a fault has damaged the record")
	keepsNoVolumes        = newExcuse("S12", "the group does without the Recycle Bin, and no daemon has caused the termination")
	neverInService        = newException("S12", "only instances that never entered service had the write, and AWS does not keep their volumes", "never entered service")
	nowhereToReport       = newExcuse("S13", "no copy of the write is left on an instance, and there is no archive for a notice")
	neverPublished        = newExcuse("S13", "a first cluster was lost before DNS listed it, so nothing shows that it has served")
	nowhereToCopy         = newExcuse("S12", "the instance with the last copy is being terminated, and there is no archive")
	onRetiredMachine      = newException("S13", "the copy is on an old machine of a finished migration, which no daemon can read", "old machine of a finished migration")
	otherFailedJustNow    = newExcuse("C1, C2", "another server failed less than 4 s ago, or failed or left 30 s before a replacement")
	clusterEndsWithGroup  = newException("C1, C11, C14", "the group is scaled to zero", "The group scales to zero")
	noLearners            = newExcuse("C1, C8", "a cluster of one member without learners gets its second voter")
	recoveredJustNow      = newExcuse("C3", "the member has been healthy again for less than 30 s")
	clientPortCut         = newExcuse("C3, C11", "a partition has cut the daemon off from the client port of the member until less than 30 s ago")
	joinLockLost          = newExcuse("C4, C5, C10", "the join lock has expired, or an operator has deleted it")
	noLocksWhileFull      = newException("C7, C8", "etcd grants no lock while its database is full", "without the join lock")
	removedJustNow        = newExcuse("C11", "the healthy member was removed less than 30 s before the daemon completed its launch")
	nothingToArchive      = newException("C11", "a fault has made the data unreadable", "A corrupt member cannot archive")
	withdrawalHindered    = newExcuse("C14", "the address was published until less than 30 s ago, a minute after the wait would have ended, and AWS has failed meanwhile, or no healthy voter stays")
	publishedAgain        = newExcuse("C14", "the member has waited in full, but a daemon with a stale view of the group has published its address again")
	migrationCanceled     = newExcuse("C14", "only external members stay, so no address can replace those in DNS")
	restartsUnaware       = newExcuse("C14", "the server is stopped under the upgrade lock, which the daemon releases once it has learned of the termination")
	rebootedTogether      = newException("C15", "another daemon has asked for the reboot less than a minute ago", "at the same time")
	rebootUnrecorded      = newException("C15", "the earlier reboot is not in the archive: there is none, or a fault has struck the daemon that asked for it", "cannot be recorded")
	majorityOfDataLost    = newExcuse("L1", "faults have left less than a majority of the data, and recover cannot be used: etcd is older than 3.1")
	hungMayBeMember       = newExcuse("L1", "there is no quorum, an instance that may have newer data hangs while its group takes it for healthy, and recover cannot be used")
	lostAfterCommit       = newExcuse("L1", "a committed migration has lost its quorum, and an operator must repair or disable the old machines with etcd's own tools")
	noMajorityAgrees      = newExcuse("L1", "faults have left members with different data, and no majority")
	emptyOrDown           = newExcuse("L1", "a member was forced, and instances without readable data look like a majority that is down")
	lostBeforeForming     = newExcuse("L1", "faults have destroyed data, or made every instance hang, before the cluster had formed")
	removalUnconfirmed    = newExcuse("L1", "every member is lost, a removed voter cannot learn of its removal, and a daemon reports quorum_lost or bootstrap_blocked")
	foundersTerminated    = newExcuse("L1", "most founders of a claim that is still open are terminated or have lost their data, and a daemon reports bootstrap_stuck")
	foreignDataWaits      = newExcuse("L4", "the data belongs to another instance or was replaced or forced by hand, and there is no quorum")
	lastMemberTerminated  = newException("L7", "the last member was terminated too, so a new cluster may form", "All instances are terminated")
	recoveredUnasked      = newExcuse("L7", "automatic recovery has applied where L1 does not demand it, and C13 holds")
	rejectedByEtcd        = newExcuse("L8", "etcd has rejected the daemon in that minute, so it cannot ask for the leader, and it has reported that")
	writerHindered        = newExcuse("A3", "no daemon leads a quorum, a request has failed or was slow, or the database is large")
	planFellBack          = newExcuse("A4", "the archive has failed after the members stopped, so the restore has the revision that the operator's plan announced for that case")
	operatorChoseOlder    = newExcuse("A4", "an operator has confirmed a plan with this data")
	lastChangesDamaged    = newExcuse("A4", "a fault has damaged the archive that had the last changes")
	nothingLeads          = newException("A3", "the run ends without a majority of the data", "wait for you")
	sameOnBothSides       = newExcuse("A1", "the archive continues in another history that has exactly the same events up to there")
	forcedNeverServed     = newExcuse("S7", "the address belongs to a voter of the original history, and the forced one has never served")
	undescribed           = newException("L8", "EC2 does not tell the daemon that the silent members are terminated", "keeps resetting")
	archiveUnreachable    = newException("G1, G3", "no member can reach S3", "While no member can reach S3")
	awaitsOperator        = newException("G2, L1", "the daemons wait for an operator to follow a report; in the first tier only if corrupt data or dead hosts have taken the quorum", "wait for you")
	launchHeld            = newException("G2", "no daemon runs that could abandon the launch of a terminated or dead instance", "the launching hook's 15 minutes")
	diedLaunching         = newException("G2", "a dead voter is still in its launching hook, where the group has not marked it", "dies before its launch is complete")
	hungBehindPartition   = newException("G2, L1", "a majority hangs behind the partition during which it was rebooted", "that the reboot had helped")
	forcedShutdown        = newException("G2", "EC2 waits for a hung voter to shut down, which may serve until then", "takes about ten minutes for that")
	failsDuringRollout    = newException("G2", "a failure takes the quorum while a refresh has four voters, or an upgrade restarts one", "while an upgrade restarts")
	notShed               = newException("G2", "the client's member is cut off, and has no daemon that could shed it", "until that daemon returns")

	decidedBeforePause = newExcuse("C1, C2, C3, C4, C5, C7, C8, C11, C15, L5, S7",
		"the daemon was paused between its last check and the command")
	rebootMisdated = newExcuse("C15", "another daemon's reboot is too recent by no more than two clocks were wrong")

	clusterWasReplaced = newException("S1, S13, C1", "the cluster was replaced by a restore or a recovery",
		"sets its data aside when it learns")
	faultDestroyedVolume = newException("S12", "a fault has destroyed the only data directory that had the write",
		"destroys the last copy")
	operatorGaveUpWrites = newException("S12, S13",
		"an operator has confirmed a plan that lacks the write, and gives up the instance that has it",
		"Those that no survivor or archive has")
	operatorWentBack = newExcuse("S13",
		"an operator has replaced the write's cluster by older data without it, or has started over since")
	clockWasWrong = newExcuse("S13", "the window misses the write by no more than the clock of an instance was wrong")
	claimForgot   = newExcuse("S13",
		"after tampering, no claim has named the write's cluster as replaced, and data_kept names its archive")

	orderNotStored = newException("S19, L9",
		"the cluster was replaced, and neither the new data nor the archive had the change of access; "+
			"with an archive, this never applies to a removal that has succeeded",
		"Users and roles do not come back")
)

// hasRemedy reports whether an operator who follows the reports must repair the cluster.
func (e *excuse) hasRemedy() bool { return e == majorityOfDataLost || e == hungMayBeMember }

// excuses reports whether an excuse applies, and counts it if it does.
func (c *Checker) excuses(e *excuse, applies bool) bool {
	if !applies || c.world.Plan.Tier == plan.Guarantees && e.stated == "" {
		return false
	}
	c.count(e.String())
	return true
}

// count notes that a violation was accepted.
func (c *Checker) count(why string) {
	r := &c.world.Result
	if r.Excuses == nil {
		r.Excuses = map[string]uint64{}
	}
	r.Excuses[why]++
}

// excuses is [Checker.excuses].
func (d *daemon) excuses(e *excuse, applies bool) bool { return d.check.excuses(e, applies) }

// wasPaused reports whether the daemon is excused because of a pause in the current command.
func (d *daemon) wasPaused() bool { return d.excuses(decidedBeforePause, d.process.Slept > 0) }
