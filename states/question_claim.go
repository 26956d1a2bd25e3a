package states

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// inPendingClaim reports whether this instance is one of those that are to form the cluster. The
// record is empty if the claim was not read, does not exist or is not ours.
func (t *turn) inPendingClaim() bool {
	r := &t.Claim.Record
	return r.State == ClaimPending && r.Has(t.Self.ID)
}

// claimIsUnread reports whether there may be a claim that this daemon does not know.
func (t *turn) claimIsUnread() bool { return t.Claim.Known != Yes }

// claimIsOurs reports whether this cluster may change what is published under its name.
func (t *turn) claimIsOurs() bool {
	return t.Claim.Record.isOf(t.Cluster.ID, t.PeerPort)
}

func (t *turn) voterList() []ClaimMember {
	list := make([]ClaimMember, 0, len(t.Cluster.Members))
	for i := range t.Cluster.Members {
		if m := &t.Cluster.Members[i]; m.isVoter() {
			list = append(list, ClaimMember{ID: m.Key(), Address: m.Address})
		}
	}
	sortByID(list)
	return list
}

// isClaimedWithoutSelf reports whether the claim agrees with the member list, and lacks this instance.
// No daemon updates the claim from forced data.
func (t *turn) isClaimedWithoutSelf() bool {
	r := &t.Claim.Record
	return r.isFormedAs(t.Cluster.ID) && !r.Has(t.Self.ID) && slices.Equal(r.Members, t.voterList())
}

// claimIsOutdated reports whether the claim was that of this cluster, and is now damaged, or an old
// one that somebody has put back.
func (t *turn) claimIsOutdated() bool {
	c, h := &t.Claim, &t.Cluster.History
	old := slices.ContainsFunc(h.Clusters, func(id uint64) bool { return h.Replaces(id) && c.Record.isOf(id, t.PeerPort) })
	return h.EndsWith(t.Cluster.ID) && (c.Damaged || old)
}

// isNewlyApproved reports whether the claim shows that an operator has approved the data since its
// last server started. An unread claim, or that of another cluster, shows nothing.
func (t *turn) isNewlyApproved() bool {
	d, r := &t.Disk, &t.Claim.Record
	return d.Unapproved && d.Cluster != 0 && r.isOf(d.Cluster, t.PeerPort) && !r.Restore.Review
}

// awaitsAuth reports whether the cluster is new and empty, and must get authentication before it is
// published or archived. An old claim can be put back, so the history must be empty too.
func (t *turn) awaitsAuth() bool {
	c, r := &t.Cluster, &t.Claim.Record
	isNew := r.State == ClaimPending && !r.restores() && t.claimIsOurs() && len(c.History.Clusters) == 0
	mayEnforce := t.Enforces && !t.Disk.Encryption.PlainClients() && !t.Wanted.Less(MinorVersion{3, 5})
	return mayEnforce && isNew && t.AuthEnabledFor != c.ID
}

// lacksClaim reports whether somebody has deleted the claim of a cluster that served.
func (t *turn) lacksClaim() bool { return t.Claim.Exists == No && t.publishedName() != "" }

// neverFormed reports whether the cluster of the claim never served, as far as known: its leader
// would have closed the claim, published the cluster and archived it within seconds. A claim that
// replaces a cluster stands for the data of that one.
func (t *turn) neverFormed() bool {
	r := &t.Claim.Record
	first := r.State == ClaimPending && r.Restore.Cluster == 0 && len(r.Replaced) == 0
	return first && t.publishedName() == "" && !t.Verification.Known
}

// replacedClusters returns the clusters that this one has replaced. Its claim can name more than
// its data: clusters that were lost before they were archived, or that a release without this list
// has replaced.
func (t *turn) replacedClusters() []uint64 {
	list := slices.Clone(t.Cluster.History.Clusters)
	if t.claimIsOurs() {
		for _, id := range t.Claim.Record.Replaced {
			if !slices.Contains(list, id) {
				list = append(list, id)
			}
		}
	}
	return slices.DeleteFunc(list, func(id uint64) bool { return id == t.Cluster.ID })
}

// restoredFrom returns where the data of this cluster is in the archive. If an old claim was put
// back, the data comes from a later cluster, which its history lists and the claim does not.
func (t *turn) restoredFrom() Restore {
	r, history := &t.Claim.Record, t.Cluster.History.Clusters
	from := r.Restore
	from.Kept = false
	if i := slices.Index(history, from.Cluster); i >= 0 {
		for _, id := range history[i+1:] {
			if id != t.Cluster.ID && !r.replaces(id) {
				from.Cluster, from.Revision = id, 0
			}
		}
	}
	return from
}

// isRestorer reports whether this instance has restored the data of the claim's cluster.
func (t *turn) isRestorer() bool { return t.Disk.Restored && t.Disk.Token == t.Claim.Record.Token }

// dueLossCheck returns the check for the restore in the claim. An old claim does not know the
// cluster that the data comes from. The restoring daemon knows that cluster until it restarts, and
// the history knows it once the server runs.
func (t *turn) dueLossCheck() CheckLosses {
	r, a := &t.Claim.Record, &t.Archive
	c := CheckLosses{Cluster: r.Cluster(t.PeerTLS, t.PeerPort), Replaced: last(r.Replaced, r.continued())}
	if source := t.restoredFrom().Cluster; t.claimIsOurs() && source != r.Restore.Cluster {
		c.Replaced = []uint64{source}
	}
	if t.isRestorer() {
		c.Revision = a.Restored
		if a.HasOwnLog {
			c.Survivor = t.Self.ID
		}
		if a.Unclaimed != 0 {
			c.Replaced = []uint64{a.Unclaimed}
		}
	}
	return c
}

// hasCheckedLosses reports whether nothing is left to check for the restore in the claim.
func (t *turn) hasCheckedLosses() bool {
	if !t.Archive.Configured || t.Claim.Record.continued() == 0 {
		return true
	}
	check := &t.Aside.LossCheck
	return check.Done && check.Covers(new(t.dueLossCheck()))
}

// restoresAfterLoss reports whether a new cluster after a total loss starts with data from the
// archive. A restore that has begun is continued, whatever the setting is.
func (t *turn) restoresAfterLoss() bool {
	hasBegun := t.Archive.Configured && t.Claim.Record.restores()
	return hasBegun || t.OnTotalLoss == RestoreOnTotalLoss && !t.neverFormed()
}

// hasOnlyCopy reports whether the new cluster is to start with data that this instance has kept,
// and has not yet.
func (t *turn) hasOnlyCopy() bool {
	return t.restoresOwnData() && t.Disk.State == DiskEmpty
}

func (t *turn) restoresOwnData() bool { return t.inPendingClaim() && t.Claim.Record.Restore.Kept }

// hasLostRestoredData reports whether the empty disk has had the data of the claim's cluster. That may
// have served and archived writes, although its leader has not closed the claim.
func (t *turn) hasLostRestoredData() bool {
	r := &t.Claim.Record
	return t.server.lastToken == r.Token || slices.ContainsFunc(t.Aside.Directories, func(d AsideData) bool { return r.forms(d.Cluster, t.PeerPort) })
}

// reviewReason is why a restored member stays alone.
const reviewReason = "waiting for an operator to approve the restored data: run etcd-appliance restore --cluster"

const approvedReason = "the restored data is approved: restarting etcd, so that applications can connect"

// newToken returns a token that no other bootstrap has.
func (t *turn) newToken() string { return t.tokenAt(t.Now) }

func (t *turn) tokenAt(at time.Time) string {
	return t.Claim.Record.NextToken(t.Name, t.Self.ID, at, 0)
}

// isEarlierToken reports whether both tokens have a time, and the first is from before the second.
func isEarlierToken(a, b string) bool {
	secondOf := func(token string) int64 {
		for _, part := range slices.Backward(strings.Split(token, "-")) { // a suffix may follow the time
			if second, err := strconv.ParseInt(part, 10, 64); err == nil {
				return second
			}
		}
		return 0
	}
	return secondOf(a) > 0 && secondOf(a) < secondOf(b)
}
