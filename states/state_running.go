package states

import "fmt"

// run keeps the server of a member running. A restart needs neither AWS nor the peers.
func (t *turn) run() verdict {
	switch {
	case t.holdsUpgradeLock():
		return move(UpgradeDue, "this member holds the upgrade lock")
	case t.Process.Running != Yes:
		return t.runStopped()
	}
	local := t.Local()
	v := verdict{needs: Needs{Cluster: restCluster}, commands: t.finishJoin()}
	t.reportExpelled(&v)
	missesRemoval := !t.Process.Stopping && t.missesRemoval()
	if missesRemoval {
		v.needs = joinNeeds()
		v.needs.Zone = slow // the claim can confirm it
		v.report(RemovalNotConfirmed, "the member list lacks this member, but it may still be a quorum with other voters that it knew: do not terminate this instance, because it may have newer data")
	}
	switch {
	case local.Protected:
		v.why = "etcd requires a user: authentication is enabled"
	case missesRemoval && t.isRemovalConfirmed():
		return t.stopRemoved()
	case local.Answers != Yes:
		v.why, v.needs.Cluster = "etcd is running but does not answer yet", fast
		t.lookForOthers(&v)
		if t.Process.Exits >= failedStarts && t.Now.Sub(t.Process.Started) < reportAfter { // else no report would stand between two exits
			v.report(EtcdCrashLoop, fmt.Sprintf("etcd exited %d times in a row, and does not answer yet", t.Process.Exits))
		}
	case local.Learner:
		return move(StillLearner, "the member is still a learner")
	case local.Leader == 0:
		v.why, v.needs.Cluster = "etcd reports no leader", fast
	case local.Leader == local.MemberID:
		return move(WonLeadership, "etcd is the leader")
	default:
		v.why = "following the leader"
		t.planUpgrade(&v)
	}
	return v
}
