package states

import "fmt"

// run decides in the state Running, which keeps the member's etcd server running. A restart of the
// server needs neither AWS nor the peers.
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
		v.needs.Zone = slow // the claim can confirm the removal
		v.report(RemovalNotConfirmed, "the member list lacks this member, "+
			"but it may still be a quorum with other voters that it knew: "+
			"do not terminate this instance, because it may have newer data")
	}
	switch {
	case local.Protected:
		v.why = "etcd requires a user: authentication is enabled"
	case missesRemoval && t.isRemovalConfirmed():
		return t.stopRemoved()
	case local.Answers != Yes:
		v.why = "etcd is running but does not answer yet"
		v.needs.Cluster = fast
		t.lookForOthers(&v)
		// Without this report, a crash loop would go unreported between two exits.
		if t.Process.Exits >= failedStarts && t.Now.Sub(t.Process.Started) < reportAfter {
			text := fmt.Sprintf("etcd exited %d times in a row, and does not answer yet", t.Process.Exits)
			v.report(EtcdCrashLoop, text)
		}
	case local.Learner:
		return move(StillLearner, "the member is still a learner")
	case local.Leader == 0:
		v.why = "etcd reports no leader"
		v.needs.Cluster = fast
	case local.Leader == local.MemberID:
		return move(WonLeadership, "etcd is the leader")
	default:
		v.why = "following the leader"
		t.planUpgrade(&v)
	}
	return v
}
