package states

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// bootstrapDue returns whether this instance, with an empty disk and no running cluster found, may
// form a new one. Missing answers are never enough: a claim must list this instance, or the
// instance must be permitted to create one.
func (t *turn) bootstrapDue() reason {
	switch {
	case t.Group.Known != Yes: // the group also contains the name of the cluster
		return obstacle("waiting for the auto-scaling group to be read")
	case t.joinsExisting():
		return obstacle(t.existingMissing())
	case t.Claim.Known != Yes:
		return obstacle("waiting for the bootstrap claim to be read")
	case t.Claim.Foreign != "":
		return obstacle("cannot use the bootstrap claim: " + t.Claim.Foreign)
	case t.zoneLagsClaim() && t.Claim.Record.State == ClaimPending && !t.inPendingClaim():
		return obstacle("waiting for the hosted zone to be read: it shows whether an earlier cluster has served")
	case t.lacksClaim() && t.Archive.Configured:
		return obstacle(t.publishedName() + " is published but no claim exists: the cluster may be unreachable; if all its instances are terminated, run etcd-appliance restore --cluster")
	case t.lacksClaim():
		return obstacle(t.publishedName() + " is published but no claim exists: an older cluster may be unreachable; delete the record to allow a new cluster")
	case t.firstClusterBlocked() != "":
		return reason{archiveForbids, t.firstClusterBlocked()}
	case t.Claim.Exists == No:
		return unblockedIf(t.firstClaimDue())
	case t.inPendingClaim():
		if t.Disk.SetAside && !t.Claim.Record.restores() {
			return obstacle("the data of the first start was moved away: joining once the other members have formed the cluster")
		}
		if why := cmp.Or(t.awaitedPeer(), t.unconfirmedPeer()); why != "" {
			return obstacle(why)
		}
		return reason{unblocked, "listed in the bootstrap claim"}
	case t.totalLoss():
		return unblockedIf(t.afterTotalLoss())
	case t.Claim.Record.State == ClaimPending:
		return obstacle("waiting for the instances of the bootstrap claim to form the cluster")
	case t.hasLostMembers() && t.Now.Sub(t.entered) > reportAfter: // an operator may have to terminate the instance that this names
		why, _ := t.groupComplete()
		return obstacle("the existing cluster has lost all its instances: " + why)
	default:
		return reason{unreachableCluster, "the existing cluster is unreachable: waiting, because its members may still have their data"}
	}
}

// zoneLagsClaim reports whether only the claim was read. One in the hosted zone is read together with it.
func (t *turn) zoneLagsClaim() bool {
	return t.DNS.Configured && t.DNS.Known != Yes
}

// hasLostFirstStart reports whether the empty disk has had a server that may have voted in the claim's
// cluster. If this instance's record still exists, nothing was lost: the server ended before it had a log.
func (t *turn) hasLostFirstStart() bool {
	started, r := t.Process.Started, &t.Claim.Record
	switch {
	case t.Disk.Name == t.Self.ID:
		return false
	case r.Has(t.Disk.Name): // the volume is another founder's, and this daemon may have restarted since
		return true
	}
	wasInAnother := t.server.lastKnown.Equal(started) && r.Has(t.Self.ID) && !r.isOf(t.server.lastCluster, t.PeerPort)
	return !started.IsZero() && t.mayHaveVoted() && !wasInAnother
}

// blocksFounding reports whether this instance cannot start from the pending claim again, and the other
// founders that are not terminated are no majority. Then the claim cannot form a cluster.
func (t *turn) blocksFounding() bool {
	mayStart := func(v Voter) bool { return v.Instance != t.Self.ID && t.Group.Terminated(v.Instance) != Yes }
	cannotStart := t.hasLostFirstStart() || t.Disk.SetAside || t.foundsInVain()
	return t.inPendingClaim() && cannotStart && !t.Claim.Record.voters().IsQuorum(mayStart)
}

// foundsInVain reports whether a founder's server may never reach a quorum, and would prevent the
// restore of a cluster that has served without it. Whether it has, and whether missing founders are
// terminated, is read only after the claim.
func (t *turn) foundsInVain() bool {
	exists := func(v Voter) bool { return t.Group.Terminated(v.Instance) == No }
	wouldBlockRestore := t.OnTotalLoss == RestoreOnTotalLoss && len(t.runningClusters()) == 0
	return t.inPendingClaim() && wouldBlockRestore && !t.Claim.Record.voters().IsQuorum(exists)
}

// launchSpread is how far apart the instances of a new group usually start at most.
const launchSpread = 10 * time.Minute

// firstClaimDue reports whether this instance may create the claim. A much older instance can be the
// member of a cluster that has no claim yet, and whose servers are being restarted. If the older
// instance is empty, it creates the claim itself, so the wait delays no new group.
func (t *turn) firstClaimDue() (string, bool) {
	why, whole := t.groupComplete()
	self, _ := t.Group.Instance(t.Self.ID)
	isMuchOlder := func(in Instance) bool {
		return in.Up() && !in.Launched.IsZero() && self.Launched.Sub(in.Launched) > launchSpread
	}
	if whole && slices.ContainsFunc(t.Group.Instances, isMuchOlder) && !t.hasBeenQuietFor(totalLossWait) {
		return "no claim exists, but older instances may have a cluster: waiting 2m for a server", false
	}
	return why, whole
}

// groupComplete reports whether all instances of the group are up and no etcd serves on any of
// them.
func (t *turn) groupComplete() (string, bool) {
	up, wanted := t.countUp(), t.Group.Desired
	self, _ := t.Group.Instance(t.Self.ID)
	switch {
	case t.Now.Sub(t.Group.At) > staleGroup:
		return "waiting for the current state of the auto-scaling group", false
	case !self.InGroup || self.Address == "":
		return "waiting for the auto-scaling group to list this instance", false
	case wanted <= 0 || up < wanted && !t.restoresAfterLoss(): // one instance is enough for a restore
		return fmt.Sprintf("waiting for the group: %d of %d instances are up", up, wanted), false
	}
	if why := t.silentPeer(); why != "" {
		return why, false
	}
	return "all instances are up and no cluster exists", true
}

// countUp returns how many instances of the group are up.
func (t *turn) countUp() (up int) {
	for i := range t.Group.Instances {
		if in := &t.Group.Instances[i]; in.InGroup && in.Up() {
			up++
		}
	}
	return up
}
