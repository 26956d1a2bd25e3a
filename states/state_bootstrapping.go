package states

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// bootstrap forms a new cluster. Every instance starts with the member list of the claim, whatever it observes itself,
// so that all derive the same cluster ID. etcd's own quorum does the rest.
func (t *turn) bootstrap() verdict {
	pace := paceAfter(t.Now.Sub(t.entered))
	needs := Needs{Group: pace, Zone: pace, Peers: fast, Cluster: fast}
	clusters := t.runningClusters()
	switch {
	case t.Process.Running == Yes:
		return t.bootstrapRunning()
	case t.Archive.Restoring != "":
		v := verdict{why: "restoring the cluster: " + t.Archive.Restoring, needs: needs}
		t.reportRestore(&v)
		return v
	case t.Disk.State == DiskMember:
		return move(FoundData, "cluster formation has already started: continuing with the existing data")
	case t.Disk.State != DiskEmpty:
		return move(StartOver, "the data directory is no longer empty")
	case len(clusters) > 1 || len(clusters) == 1 && !t.startsLate(clusters[0]):
		return move(StartOver, "a cluster is running")
	}

	record, why, commands := t.claimToFollow()
	if record == nil {
		if len(commands) == 0 {
			return move(StartOver, why)
		}
		return verdict{why: why, commands: commands, needs: needs}
	}
	if record.restores() {
		return t.restoreData(needs)
	}
	v := verdict{why: fmt.Sprintf("forming the cluster with the %d members of the claim", len(record.Members)), needs: needs}
	minor := cmp.Or(record.Minor, t.Wanted)
	lost := t.hasLostFirstStart()
	switch {
	case lost && len(record.Members) > 1:
		// This member may have voted. The other instances can form the cluster without it, and then it joins.
		v.why = "the data of the first start is lost: joining once the other members have formed the cluster"
		v.report(DataLost, v.why)
		t.reportLostFounder(&v)
	case lost && (t.Group.At.Before(t.Process.Exited) || t.silentPeer() != ""):
		// The cluster may have grown while AWS did not answer, which also kept its claim open.
		v.why = "the data of the first start is lost: looking for instances that have joined since"
		v.report(DataLost, v.why)
	case t.foundsInVain():
		v.why = "most instances of the bootstrap claim are missing: not starting etcd, which would prevent a restore"
		t.reportLostFounder(&v)
	case !t.isInstalled(minor):
		v.why = fmt.Sprintf("cannot form the cluster: no etcd %s server is installed", minor)
		v.report(EtcdNotInstalled, v.why)
	case len(clusters) == 0 && t.claimIsTooOldToFound():
		v.why = "reading the bootstrap claim again before forming the cluster"
	case t.startDue():
		v.commands = []Command{StartEtcd{
			Minor: minor, Name: t.Self.ID, Address: t.Self.Address,
			State: ClusterNew, Token: record.Token, Cluster: record.Members, Encryption: t.newEncryption(minor),
			SeparatesPorts: t.separatesPorts(),
		}}
	}
	return v
}

// claimIsTooOldToFound reports whether the claim was read long before this founder's wait ended. An
// operator may have deleted it since, and the end of the same wait lets other instances write a new one.
func (t *turn) claimIsTooOldToFound() bool {
	return t.entered.Sub(t.Claim.At) > 2*medium || t.Now.Sub(t.Claim.At) > staleGroup
}

// foundingTimeout is how long a founder without data waits for the others, although they may be a majority.
const foundingTimeout = 10 * time.Minute

// reportLostFounder reports a founder that waits in vain. It cannot see whether others have lost their data
// too. Terminating it too early does no harm, because it cannot vote.
func (t *turn) reportLostFounder(v *verdict) {
	const advice = " without this one: terminate it, so that the group can start over"
	switch waited := t.Now.Sub(t.entered); {
	case t.blocksFounding() && waited > reportAfter:
		v.advise(BootstrapStuck, "the other instances of the bootstrap claim are not a majority"+advice, Remedy{Terminate, t.Self.ID})
	case waited > foundingTimeout:
		v.advise(BootstrapStuck, "the other instances of the bootstrap claim have not formed the cluster"+advice, Remedy{Terminate, t.Self.ID})
	}
}

// bootstrapRunning waits until the server serves, which needs a majority of the instances in the claim. AWS facts do
// not matter for that. A server that does not answer has member ID 0, which no member has.
func (t *turn) bootstrapRunning() verdict {
	if t.Cluster.Known == Yes {
		if m, ok := t.Cluster.Member(t.Local().MemberID); ok && m.Started() {
			return move(Serving, "the cluster is serving")
		}
	}
	if t.votesInLostCluster() {
		return move(Serving, "the cluster has served, and lost its quorum since")
	}
	v := verdict{why: "waiting for a majority of the new members", needs: Needs{Cluster: fast, Group: slow}}
	t.lookForOthers(&v)
	return v
}

// reportFailedClaim reports a founder whose claim cannot form a cluster. After a restart it is in Running.
func (t *turn) reportFailedClaim(v *verdict) {
	if t.Process.Running == Yes && t.claimFailed() {
		v.advise(BootstrapStuck, tooFewLeft+": terminate this instance as well, so that the group can start over", Remedy{Terminate, t.Self.ID})
	}
}

// claimToFollow returns the record to start with, or the command that creates one, or neither. The string is the
// reason.
func (t *turn) claimToFollow() (*ClaimRecord, string, []Command) {
	c := &t.Claim
	if t.inPendingClaim() {
		return &c.Record, "", nil
	}
	due := t.bootstrapDue()
	why := due.text
	switch {
	case due.cause != unblocked:
		return nil, why, nil
	case c.Exists == Yes:
		return nil, why, []Command{UpdateClaim{Old: c.Record, New: t.claimAfterLoss()}}
	case t.copiesArchive():
		self := ClaimMember{t.Self.ID, t.Self.Address}
		from := Restore{Cluster: t.Earlier.Source, Revision: t.Earlier.Revision}
		first := c.Record.RestoredOn(self, t.newToken(), from, t.Earlier.Own, from.Cluster)
		return nil, "no cluster exists: restoring the data in " + t.RestoreFrom, []Command{CreateClaim{Record: first}}
	}
	first := t.newClaim()
	if t.Earlier.HasRemains && !t.ignoresArchive() { // they cannot be restored, so the leader reports them
		first.Token += automatic
	}
	return nil, why, []Command{CreateClaim{Record: first}}
}

// newClaim returns a claim with the running instances of the group, and a token that no other bootstrap has. etcd
// derives the cluster ID from list and token, so members of an earlier cluster on the same addresses are never taken
// for members of this one.
//
// A group can have one instance more than it wants, because it launches a replacement first. Then one of them joins
// later: the group may wait for this cluster before it terminates the old instance.
func (t *turn) newClaim() ClaimRecord {
	r := ClaimRecord{State: ClaimPending, Token: t.newToken() + t.firstPortsMark() + StackMark(t.Group.Stack), Minor: t.Wanted}
	for i := range t.Group.Instances {
		if in := &t.Group.Instances[i]; in.InGroup && in.Up() {
			r.Members = append(r.Members, ClaimMember{ID: in.ID, Address: in.Address})
		}
	}
	for i := len(r.Members) - 1; i >= 0 && len(r.Members) > t.Group.Desired; i-- {
		if r.Members[i].ID != t.Self.ID {
			r.Members = slices.Delete(r.Members, i, i+1)
		}
	}
	return r
}

// A restore replaces a cluster by a new one, which starts with the data of an archived cluster. The
// claim of the new cluster lists one instance, which gets the data; the others join it. The claim
// also lists the clusters that were replaced: their members stop, wherever they still run, and keep
// their data aside.

// claimAfterLoss returns the claim that replaces that of a cluster whose instances are all
// terminated.
func (t *turn) claimAfterLoss() ClaimRecord {
	next := t.newClaim()
	next.Token += automatic
	if t.neverFormed() {
		return next
	}
	restored := t.claimToRestoreAgain()
	restored.Restore.Kept = false // the instance that had the data is terminated
	if t.restoresAfterLoss() {
		return restored
	}
	next.Replaced = restored.Replaced // its members may still have their data somewhere
	return next
}
