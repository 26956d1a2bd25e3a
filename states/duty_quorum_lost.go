package states

import (
	"slices"
	"time"
)

// recoverCluster replaces a cluster whose quorum cannot return, once that has been so for
// [Config.RecoverAfter].
func (t *turn) recoverCluster(v *verdict) {
	applies := t.mayRecover()
	if applies {
		atMost(&v.needs.Group, slow)
	}
	// The time also runs while a leaving member reads its hook. In other states it ends, because the
	// next server may be another cluster's.
	mayApplySoon := t.State == Leaving && t.RecoverAfter > 0 && t.Cluster.Known == No
	t.quorumEnded.advance(t.Now, (applies || mayApplySoon) && t.quorumTerminated())
	if !applies || t.quorumEnded.since.IsZero() {
		return
	}
	atMost(&v.needs.Peers, medium)
	atMost(&v.needs.Holders, slow)
	why, at, isDue := t.afterQuorumLoss()
	v.recoversAt = at
	v.why = "too many members are terminated for a quorum: " + why
	switch replace := t.replaceCluster(t.quorumEnded.since); {
	case !isDue:
	case t.Archive.Staging.Token != replace.New.Token:
		t.stageRecovery(v, &replace.New)
	default:
		v.why += "replacing the cluster, with the data of this instance"
		v.commands = append(v.commands, replace)
	}
}

// stageRecovery prepares the data for a claim. No member stops before that has succeeded.
func (t *turn) stageRecovery(v *verdict, next *ClaimRecord) {
	v.why += "preparing the data of a new cluster"
	if problem := t.Archive.Staging.Error; problem != "" {
		v.report(RestoreFailed, "cannot prepare the data of a new cluster, so the old one is unchanged: "+problem)
	}
	stage := t.restoreFor(next)
	stage.Stage = true
	v.commands = append(v.commands, stage)
}

// replaceCluster returns the change of the claim with which the other members learn that their
// cluster was replaced. The claim can be changed only once from the same content, so only one
// daemon succeeds. The token stays the same while the loss lasts, because it is in the staged data.
func (t *turn) replaceCluster(lost time.Time) UpdateClaim {
	old := t.Claim.Record
	from := Restore{Cluster: t.Disk.Cluster, Kept: true}
	c := UpdateClaim{Old: old, New: old.RestoredOn(ClaimMember{t.Self.ID, t.Self.Address}, t.tokenAt(lost)+automatic, from, t.Disk.Cluster)}
	for i := range t.Cluster.Remaining {
		if m := &t.Cluster.Remaining[i]; m.Applied > 0 && !m.Learner {
			c.Same = append(c.Same, m.Address)
		}
	}
	return c
}

// reportQuorumLoss reports that a cluster has had no quorum for some time, and what follows.
func (t *turn) reportQuorumLoss(v *verdict) {
	c := &t.Cluster
	switch {
	case c.Local.Protected: // it answers, but rejects requests without a user
	case c.Known != No || t.Now.Sub(c.Lost) <= reportAfter:
	case t.Process.Running == No && t.endsWithGroup(): // its hook can hold it for hours, and no quorum is wanted
	case t.State == Bootstrapping && t.Claim.Record.restores(): // the members that it last asked are replaced
	case t.State == Bootstrapping:
		v.report(ClusterNotFormed, "the cluster has not formed: too few of the claimed instances serve, or they cannot reach each other")
	default:
		text, remedy := t.describeQuorumLoss()
		v.advise(QuorumLost, text, remedy)
		atMost(&v.needs.Group, restGroup) // which members are terminated
		atMost(&v.needs.Peers, slow)      // the cluster may have removed this member, and replaced all that it knew
	}
}

// describeQuorumLoss names the instance that must not be terminated. If the other members do not come
// back, its disk has the only data.
func (t *turn) describeQuorumLoss() (string, Remedy) {
	who, remedy := "this instance has a copy of the data", Remedy{Recover, t.Self.ID}
	// The record can be lost. But a member that is starting on restored data must not ask for another recovery.
	restoring := t.Claim.Record.restores()
	isListed := !restoring && !t.claimFailed() && votersIn(t.Cluster.Remaining).Has(t.Disk.Member)
	votes := t.Disk.Joined || isListed
	isOutdated := t.State == Discovering && t.Now.Sub(t.Cluster.At) > reportAfter // it last asked the members while it was joining
	plan := PlanRecovery(t.remnants(), "")
	mayStillWrite := func(m Member) bool { return t.standingOf(m.Key(), t.Cluster.Remaining) == shuttingDown }
	mayBeBehind := len(plan.Unknown) > 0 || slices.ContainsFunc(t.Cluster.Remaining, mayStillWrite)
	switch newest := plan.On; {
	case restoring && t.Claim.Record.Restore.Review && !t.inPendingClaim() && len(t.runningClusters()) > 0:
		on := t.Claim.Record.Members[0].ID
		return "the restored data on " + on + " is not approved yet: run etcd-appliance restore --cluster there", Remedy{Approve, on}
	case newest.IsRanked() && !isOutdated && mayBeBehind:
		who, remedy.Instance = newest.ID+" has a copy of the data (it may be behind)", newest.ID
	case newest.IsRanked() && !isOutdated:
		who, remedy.Instance = newest.ID+" has the newest data", newest.ID
	case t.Disk.State != DiskMember || !votes:
		who, remedy = "no member answers", Remedy{Action: CheckOthers}
	}
	next := t.outlook()
	if remedy.Action == Recover {
		who += ", do not terminate it"
	}
	finding := "quorum lost: " + who + "; " + next.text
	if t.mayBeCutOff() {
		finding = "this instance reaches no quorum: " + who + "; " + next.text
	}
	switch {
	case next.remedy.Action == CheckOthers:
		return "this instance reaches no quorum, but " + next.text + ", and do not terminate an instance", next.remedy
	case next.remedy.Action != "":
		return finding, next.remedy
	case next.willAct && !t.quorumTerminated():
		return finding, Remedy{Wait, remedy.Instance}
	case remedy.Action == CheckOthers:
		return finding, remedy
	case t.mayBeCutOff():
		return cutOffText + "; " + next.text, Remedy{CheckOthers, remedy.Instance}
	case t.isUnreadable() && remedy.Instance == t.Self.ID:
		return "quorum lost: no member answers, and the data of this instance cannot be read, so no automatic recovery; " +
			"if no member can be started, run etcd-appliance restore --cluster", Remedy{RestoreLatest, t.Self.ID}
	case t.isMigrating():
		return "quorum lost during a migration, so no automatic recovery: start the failed members; if they are lost, keep either the old machines or the group, " +
			"as the runbook says", Remedy{Action: CheckOthers}
	case next.willAct:
		return terminatedText + who + "; " + next.text, remedy
	case t.quorumTerminated():
		return terminatedText + who + "; " + next.text + "; run etcd-appliance recover", remedy
	}
	return finding + "; start the other members, or run etcd-appliance recover if they are lost", remedy
}

const terminatedText = "quorum lost: too many members are terminated, so it cannot come back; "

// cutOffText does not name the command recover, because the data of this instance may be far behind.
const cutOffText = "this instance reaches no quorum, but the other members may have one: " +
	"do not terminate an instance; check them from another machine"

// mayBeCutOff reports whether the probes leave open that the other members serve clients.
func (t *turn) mayBeCutOff() bool { return !t.Service.At.IsZero() && t.Served() != No }
