package states

import (
	"slices"
	"time"
)

// readClaim lets the members of a replaced cluster learn that from the claim. Its leader reads the
// claim at all times, and stops first. The others read it while they have no leader, or their server
// keeps ending or stays down, or their data waits for a quorum.
func (t *turn) readClaim(v *verdict) {
	isStuck := t.Disk.State == DiskBroken || slices.Contains([]origin{ofAnother, swapped, forced}, t.origin()) // no server is started, so none ends
	switch {
	case t.Claim.Store == ClaimNowhere:
	case isStuck && (t.Cluster.Known != Yes || t.Disk.State == DiskBroken): // unreadable data does not show whose cluster answers
		atMost(&v.needs.Zone, slow)
	case t.State == Joining && t.isAwaitedInVain(): // a leader may have listed this instance since: see unlistSelfInClaim
		atMost(&v.needs.Zone, slow)
	case t.Process.Running != Yes && t.Process.Exits < failedStarts && !t.staysDown():
	case t.State == LeadingHousekeeping && t.Archive.Configured: // only an archived cluster can be replaced while it has a leader
		atMost(&v.needs.Zone, restZone/2)
	case t.Local().Leader == 0:
		atMost(&v.needs.Zone, slow)
	}
}

// staysDown reports whether a member's server was not restarted. A start that fails before a process
// exists, as on a full disk, counts as no exit.
func (t *turn) staysDown() bool {
	return t.Disk.State == DiskMember && t.Now.Sub(later(t.entered, t.Process.Exited)) > slow
}

// listSelfInClaim adds a voter without a leader to a claim whose members may all be lost. A leader
// lists a voter only after the promotion, and can be terminated before that. Empty instances would then
// conclude a total loss as soon as the server of this voter is down.
func (t *turn) listSelfInClaim(v *verdict) {
	old := &t.Claim.Record
	hasNoQuorum := t.Cluster.Known == No || t.Cluster.Known == Unknown && t.Process.Running == No // it may know no server to query
	leaderless := t.Disk.State == DiskMember && t.wasVoter() && hasNoQuorum && !t.Local().hasLeader()
	if !leaderless || t.Self.Address == "" || t.Claim.Exists != Yes || old.Has(t.Self.ID) {
		return
	}
	recovers := slices.ContainsFunc(v.commands, func(c Command) bool { _, is := c.(UpdateClaim); return is })
	isOwn := t.origin() != ofAnother && !t.hasObsoleteData()
	if recovers || !isOwn || t.Disk.Cluster == 0 || !old.isOf(t.Disk.Cluster, t.PeerPort) {
		return
	}
	atMost(&v.needs.Group, slow)
	atMost(&v.needs.Peers, slow)
	// Forced data must not start beside successors, and only a claim without this instance shows them.
	if t.claimedServerMayRun() || t.hasSuccessors() {
		return
	}
	want := *old
	want.State, want.ClusterID, want.Minor, want.Restore.Kept = ClaimFormed, t.Disk.Cluster, MinorVersion{}, false
	want.Members = append(slices.Clone(old.Members), ClaimMember{t.Self.ID, t.Self.Address})
	sortByID(want.Members)
	v.commands = append(v.commands, UpdateClaim{Old: *old, New: want})
}

// claimedServerMayRun reports whether a member of the claim is neither lost nor refuses connections.
// One that refuses may have lost its disk, which only it can see.
func (t *turn) claimedServerMayRun() bool {
	members := t.Claim.Record.Members
	return len(members) == 0 || slices.ContainsFunc(members, func(m ClaimMember) bool {
		refuses := slices.ContainsFunc(t.Peers, func(p Peer) bool { return p.InstanceID == m.ID && p.Answers == No })
		return !t.isLost(m) && (!refuses || t.Now.Sub(t.Polled) > 2*slow)
	})
}

// unlistSelfInClaim takes an instance without data off the claim. No other instance can see that its
// disk is empty, so they would wait for it forever, instead of restoring or recovering the cluster.
// That closes a claim which the leader has left open.
func (t *turn) unlistSelfInClaim(v *verdict) {
	old := &t.Claim.Record
	listed := t.Claim.Exists == Yes && (old.State == ClaimFormed || t.blocksFounding() || t.hasFormedUnrecorded()) && old.Has(t.Self.ID)
	if !listed || t.Disk.State != DiskEmpty || t.Process.Running != No || !t.isAwaitedInVain() {
		return
	}
	want := *old
	if want.Members = t.membersWithoutSelf(); len(want.Members) == 0 {
		return
	}
	if t.State == Discovering && old.State == ClaimFormed {
		atMost(&v.needs.Holders, slow)
		// No restore starts beside a holder, whichever instances the claim lists, and a change could only fail an operator's command.
		if t.Now.Sub(t.Holders.At) > 2*slow || t.holder() != "" {
			return
		}
	}
	want.State, want.ClusterID, want.Minor = ClaimFormed, old.Cluster(t.PeerTLS, t.PeerPort), MinorVersion{}
	v.commands = append(v.commands, UpdateClaim{Old: *old, New: want})
}

// membersWithoutSelf returns the members that the claim lists once this instance has left it. The last
// member names the older instance to which it leaves the restore, because each would wait for the other.
func (t *turn) membersWithoutSelf() []ClaimMember {
	r := &t.Claim.Record
	others := slices.DeleteFunc(slices.Clone(r.Members), func(m ClaimMember) bool { return m.ID == t.Self.ID })
	if len(others) > 0 || t.State != Discovering || !t.totalLoss() {
		return others
	}
	if older, _ := t.Group.Instance(t.olderInstance()); older.InGroup && older.Address != "" {
		return []ClaimMember{{older.ID, older.Address}}
	}
	return nil
}

// hasFormedUnrecorded reports whether a peer shows that the cluster of the pending claim has had a
// quorum. Its leader may have been terminated before it could record that.
func (t *turn) hasFormedUnrecorded() bool {
	return t.State == Joining && t.inPendingClaim() && slices.ContainsFunc(t.Peers, func(p Peer) bool {
		return anyStarted(p.Members) && p.ClusterID == t.Claim.Record.Cluster(t.PeerTLS, t.PeerPort)
	})
}

// isAwaitedInVain reports whether the daemons would replace the cluster, if they knew that this
// instance has no data. Survivors that list it as a voter wait for it, whatever the claim says.
func (t *turn) isAwaitedInVain() bool {
	if t.State == Joining {
		isLost := t.Cluster.Known == No && t.Now.Sub(t.Cluster.Lost) >= reportAfter
		votes := slices.ContainsFunc(t.Peers, func(p Peer) bool { return hasVoter(p.Members, Voter{Instance: t.Self.ID}) })
		return t.RecoverAfter != 0 && isLost && t.quorumTerminated() && !votes
	}
	return t.restoresAfterLoss() && t.Now.Sub(later(t.entered, t.LastServer)) >= reportAfter && t.silentPeer() == ""
}

// reviewDelay is how long restored data waits for its approval before that is reported.
const reviewDelay = 10 * time.Minute

// reportReview reports restored data that stays unapproved: the operator may have been disconnected, and
// the cluster has one member. Every daemon reports it, because the member's daemon may be leaving or down.
// An instance that could not read the claim has joined all the same, and may outlive the one that restored.
func (t *turn) reportReview(v *verdict) {
	if !t.Claim.Record.Restore.Review || t.Now.Sub(t.entered) <= reviewDelay {
		return
	}
	switch {
	case t.Local().Serves() && t.claimIsOurs():
		v.advise(RestoreFailed, reviewReason, Remedy{Approve, t.Self.ID})
	case t.State == Discovering && len(t.runningClusters()) == 1 && t.Restorer() != "":
		v.advise(RestoreFailed, reviewReason, Remedy{Approve, t.Restorer()})
	}
}
