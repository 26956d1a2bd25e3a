package states

import (
	"slices"
	"strings"
)

// hasLeft reports whether the server of an instance has itself answered that it is no member of the
// cluster any more. It can know that only from the log of the cluster. A server that was started
// with --force-new-cluster ends the others, but does not change their member lists.
func (t *turn) hasLeft(name string) bool {
	return slices.ContainsFunc(t.Peers, func(p Peer) bool { return p.InstanceID == name && p.Left && p.LastCluster == t.Cluster.ID })
}

// lacksHalf reports whether the member list lacks half of the remaining voters. They may be the
// cluster, because another voter may have joined them since, and whoever answers may be a server
// that somebody has made a cluster of its own.
func (t *turn) lacksHalf(known []string) bool {
	// In the outage of an availability zone, nothing proves a termination, but the group has
	// replaced its instances.
	left, missing := 0, 0
	for _, name := range known {
		if t.Group.gone(name) != "" || t.hasLeft(name) {
			continue
		}
		left++
		if name != t.Self.ID && !t.lists(name) {
			missing++
		}
	}
	return missing > 0 && 2*missing >= left
}

// lists reports whether the member list has an instance.
func (t *turn) lists(name string) bool {
	return slices.ContainsFunc(t.Cluster.Members, func(m Member) bool { return m.Name == name })
}

// lacksClaimed reports whether most members of the claim may be the cluster without the server
// that answers. An instance without data knows nobody else.
func (t *turn) lacksClaimed() bool { return t.lacksHalf(t.claimed()) }

// claimed returns the voters of the cluster that answers: those that formed it, or as its leader
// has last written them into the claim.
func (t *turn) claimed() (names []string) {
	if t.Claim.Exists != Yes || t.Claim.Record.Cluster(t.PeerTLS, t.PeerPort) != t.Cluster.ID {
		return nil
	}
	for _, m := range t.Claim.Record.Members {
		names = append(names, m.ID)
	}
	return names
}

// knownVoters returns the voters that this member knew, and those of the claim. The record beside
// the data can be lost, and lacks a voter that was promoted a moment ago; the claim can lack this
// member.
func (t *turn) knownVoters() []string {
	known := append(strings.Fields(t.Disk.Voters), t.claimed()...)
	if len(known) > 0 {
		known = append(known, t.Self.ID)
	}
	slices.Sort(known)
	return slices.Compact(known)
}

// seeksKnown reports whether most voters that this member knew may be the cluster without it. Until
// they are terminated or listed again, it neither publishes nor archives anything, and still knows
// them. A list without this member is that of another server.
func (t *turn) seeksKnown() bool {
	if t.seeks == Unknown {
		_, listed := t.Cluster.Member(t.Disk.Member)
		t.seeks = Is(listed && t.Process.Running == Yes && t.Cluster.Known == Yes && t.Cluster.ID == t.Disk.Cluster && t.lacksHalf(t.knownVoters()))
	}
	return t.seeks == Yes
}
