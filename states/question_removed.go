package states

import (
	"slices"
	"time"
)

// memberListTimeout is how long a server that reported its removal is not restarted while the
// member list is being read. After that it is restarted: if there is no quorum, this server may be
// the missing member.
const memberListTimeout = 5 * time.Second

// removed reports whether the member list lacks the member on this disk. The list must have been
// read through quorum after the exit of the server. The exit reason is no proof: the server takes
// any answer with status 403 at the address of a peer for its removal (rafthttp/util.go
// checkPostResponse), also that of a proxy, or of another server at the address of a member that is
// down. The name is none either: the instance may have joined again since, as another member.
func (t *turn) removed() Fact {
	if t.Cluster.Known != Yes || !t.Cluster.At.After(t.Process.Exited) || t.Disk.Cluster != 0 && t.Disk.Cluster != t.Cluster.ID {
		return Unknown
	}
	if t.Disk.Member != 0 {
		_, listed := t.Cluster.Member(t.Disk.Member)
		return Is(!listed)
	}
	for i := range t.Cluster.Members {
		m := &t.Cluster.Members[i]
		if m.Name == t.Self.ID && (t.Disk.Joined || !m.Learner) || m.Address == t.Self.Address && !m.Ours() {
			return No
		}
	}
	return Yes
}

// removalProven reports whether the voters that this member knew confirm its removal: so many that
// one of them must have agreed to it. The list of one server is no proof. If somebody has started it
// with --force-new-cluster, it is its own quorum, and lists only itself. Voters that are terminated or
// have left the cluster cannot object. But they may have had writes, together with this member, that no
// other has: whole says that the others have all of them.
func (t *turn) removalProven() (proven, whole bool) {
	known := t.knownVoters()
	voting, confirm := 0, 0
	for _, name := range known {
		i := slices.IndexFunc(t.Peers, func(p Peer) bool { return p.InstanceID == name })
		switch {
		case name != t.Self.ID && i >= 0 && t.Peers[i].lacks(t.Cluster.ID, t.Disk.Member):
			voting++
			confirm++
		case t.Group.Terminated(name) != Yes && !t.hasLeft(name):
			voting++
		}
	}
	enough := func(of int) bool { return of < 2 || confirm > of-Quorum(of) }
	return t.claimRead() && (len(known) > 0 || t.Claim.Store == ClaimNowhere) && enough(voting), enough(len(known))
}

// claimRead reports whether the claim was read after the exit of the server. The record beside the data
// can lack a voter that was promoted right before.
func (t *turn) claimRead() bool {
	return t.Claim.Store == ClaimNowhere || t.Claim.At.After(t.Process.Exited)
}

// lacks reports whether a server of the cluster answers, and does not list the member (0: it is not known which).
func (p *Peer) lacks(cluster, member uint64) bool {
	return p.ClusterID == cluster && len(p.Members) > 0 && !slices.ContainsFunc(p.Members, func(m Member) bool { return m.ID == member })
}
