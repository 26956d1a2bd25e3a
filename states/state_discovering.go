package states

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// claimTimeout is how long an instance without data waits for the claim to be read before it joins a
// running cluster: the claim may list this instance, or name another cluster than the server that
// answers. But members must also be replaced in an outage of Route53 or S3.
const claimTimeout = 30 * time.Second

// discover finds out what this instance must do. It is the first state after every start of the daemon.
func (t *turn) discover() verdict {
	pace := paceAfter(t.Now.Sub(t.entered))
	needs := Needs{Group: pace, Zone: pace, Peers: fast}
	wait := func(why string) verdict { return verdict{why: why, needs: needs} }

	switch early, earlyNeeds := t.firstStartWaits(needs); {
	case t.Process.Running == Unknown || t.Disk.State == DiskUnknown:
		return wait(cmp.Or(t.Disk.Error, "checking the etcd process and the data directory"))
	case t.origin() != continues:
		return t.discoverStray(t.origin())
	case t.Process.Running == Yes:
		return move(FoundData, "adopting the running etcd")
	case early != "":
		return verdict{why: early, needs: earlyNeeds}
	case t.Disk.State == DiskMember:
		return move(FoundData, "found the data of a member: restarting it")
	case t.Disk.State == DiskBroken && t.Disk.Joined:
		return move(FoundData, "found the data of a voter that cannot be read")
	case t.Disk.State == DiskBroken:
		return verdict{needs: needs, why: "the data directory contains files, but no usable etcd data", commands: []Command{SetAsideData{Why: "no usable member: " + t.Disk.Error}}}
	case t.Self.ID == "":
		return wait("waiting for the instance ID from the metadata service")
	}

	if t.Group.Known == Yes && t.Polled.Before(t.entered) {
		return wait("checking the peers")
	}
	clusters := t.runningClusters()
	switch {
	case len(clusters) > 1:
		return verdict{needs: needs, why: "found two clusters in this group: joining neither", reports: []Report{{Code: TwoClusters, Text: splitBrain(clusters)}}}
	case len(clusters) == 1 && t.claimIsUnread() && t.Now.Sub(t.entered) < claimTimeout:
		return wait("found a running cluster: reading the bootstrap claim before joining it")
	case len(clusters) == 1 && t.startsLate(clusters[0]):
		return move(BootstrapDue, "listed in the claim of a cluster that is forming")
	case len(clusters) == 1 && t.Claim.Record.Restore.Review:
		return wait(reviewReason)
	case len(clusters) == 1:
		return move(FoundCluster, fmt.Sprintf("found running cluster %x", clusters[0].ClusterID))
	}

	// A stopped instance refuses connections until its server has started, also without a claim.
	if c := t.takeCensus(nil); c.standing == stopped || c.isBlocked() && t.Claim.Exists == Yes {
		t.censusBlockedAt = t.Now
	}
	due := t.bootstrapDue()
	why := due.text
	v := wait(why)
	if t.Claim.Exists == Yes {
		v.needs.Holders = min(pace, slow)
	}
	switch {
	case due.cause == unblocked:
		return move(BootstrapDue, why)
	case t.totalLoss():
		v.advise(AllLost, why, t.remedyOfTotalLoss())
		if t.buildsEarly() {
			next := t.claimToRestoreAgain()
			v.commands = []Command{BuildEarly{Clusters: next.sources(), Revision: next.Restore.Revision}}
		}
	case t.joinsExisting() && t.Now.Sub(t.entered) > reportAfter && t.hasLostJoinedGroup():
		text := "the instances that had joined are terminated, and no old member listens: start the old members, unless migrate finish has removed them"
		v.advise(JoinBlocked, text, Remedy{RestoreLatest, t.Self.ID})
	case t.joinsExisting() && t.Now.Sub(t.entered) > reportAfter:
		v.report(JoinBlocked, why)
	case (due.cause == unreachableCluster || len(t.hungVoters()) > 0) && t.Now.Sub(t.entered) > reportAfter:
		next := t.outlook()
		remedy := cmp.Or(next.remedy, t.remedyOfMissingCluster())
		if next.willAct {
			remedy = Remedy{Action: Wait}
		}
		v.advise(BootstrapBlocked, "the existing cluster is unreachable; "+next.text, remedy)
	case (t.Claim.Exists == Yes || t.lacksClaim()) && t.Now.Sub(t.entered) > reportAfter: // a cluster should exist
		v.advise(BootstrapBlocked, why, t.remedyOfMissingCluster())
	case due.cause == archiveForbids && t.hasUnclaimedArchive():
		v.advise(BootstrapBlocked, why, Remedy{RestoreLatest, t.Self.ID})
	case due.cause == archiveForbids && t.isArchiveSettled():
		v.report(BootstrapBlocked, why)
	case t.hungPeer() != "": // without a leader, no daemon replaces it
		advice := t.hungPeer() + " neither accepts nor refuses connections: open the peer port between the instances, or reboot it if it hangs"
		v.advise(BootstrapBlocked, advice, Remedy{Revive, t.hungPeer()})
	}
	return v
}

// remedyOfTotalLoss returns the remedy for what [turn.afterTotalLoss] waits for.
func (t *turn) remedyOfTotalLoss() Remedy {
	switch c := t.takeCensus(nil); {
	case t.haltsAfterLoss():
	case c.standing == holding: // a restore keeps its data, and a termination may not
	case c.standing == shuttingDown:
		return t.remedyAfter(t.Now.Sub(t.entered))
	case c.isBlocked():
		return Remedy{Revive, c.instance}
	default:
		return Remedy{Action: Wait}
	}
	if t.Archive.Configured {
		return Remedy{RestoreLatest, t.Self.ID}
	}
	return Remedy{RestoreBackup, t.Self.ID}
}

// remedyOfMissingCluster returns the remedy if a cluster should exist, and no server shows it.
func (t *turn) remedyOfMissingCluster() Remedy {
	switch {
	case slices.ContainsFunc(t.Failures, func(f Failure) bool { return f.Code == PeersFailing && !f.IsTransient }):
		return Remedy{Action: Correct} // the members reject this instance, and may be healthy
	case t.hungPeer() != "":
		return Remedy{Revive, t.hungPeer()}
	case t.lacksClaim() && t.Archive.Configured:
		return Remedy{RestoreLatest, t.Self.ID}
	case t.Claim.Foreign != "", t.Claim.Record.restores():
		return Remedy{Action: Investigate}
	}
	return Remedy{Action: CheckOthers}
}

func splitBrain(clusters []*Peer) string {
	parts := make([]string, len(clusters))
	for i, p := range clusters {
		parts[i] = fmt.Sprintf("%x (at %s)", p.ClusterID, p.InstanceID)
	}
	return "more than one cluster is running in this group: " + strings.Join(parts, ", ") + "; decide which one to keep and stop etcd on the others"
}
