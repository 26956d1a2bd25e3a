package states

import (
	"slices"
	"strings"
)

// newPeerPace is how often a daemon that maintains ingress rules looks for new instances. The leader queries the group
// more often only while a member is unhealthy, and it may be in another region.
const newPeerPace = restGroup / 2

// updateIngress allows the instances of the cluster that the security group of this region must know by address, from
// before they join until after they are removed. Each daemon maintains the rules of its own region, because the rules
// must exist before an instance of another region can connect.
func (t *turn) updateIngress(v *verdict) {
	if !t.Ingress.Configured || v.done {
		return
	}
	atMost(&v.needs.Group, newPeerPace)
	if n, _ := t.Cluster.Voters(); n != t.Group.Desired {
		atMost(&v.needs.Group, slow)
	}
	atMost(&v.needs.Ingress, restGroup)
	if t.Group.Known != Yes || t.Ingress.Known != Yes {
		atMost(&v.needs.Ingress, medium)
		return
	}
	peers := t.peersByAddress()
	obsolete, disputed := t.obsoletePeers(peers)
	if disputed {
		atMost(&v.needs.Zone, restZone) // a follower's claim may be old
	}
	if len(obsolete) > 0 { // revoked first, because a security group that is full accepts no other rule
		v.commands = append(v.commands, RevokePeers{obsolete})
	}
	if missing := slices.DeleteFunc(slices.Clone(peers), t.Ingress.allows); len(missing) > 0 {
		v.commands = append(v.commands, AuthorizePeers{missing})
	}
}

// peersByAddress returns the addresses that must be allowed, sorted.
func (t *turn) peersByAddress() []string {
	var peers []string
	for i := range t.Group.Instances {
		if in := &t.Group.Instances[i]; in.InGroup && in.Up() && (in.OtherRegion || t.Public) {
			peers = append(peers, in.Address)
		}
	}
	slices.Sort(peers)
	return peers
}

// obsoletePeers returns the allowed addresses that are no longer in use: AWS has proven that no instance has them, and
// a fresh member list does not contain them. disputed is set if only the record or the claim keeps another one in use.
func (t *turn) obsoletePeers(peers []string) (obsolete []string, disputed bool) {
	if t.Cluster.Known != Yes || t.Now.Sub(t.Cluster.At) > staleMembers {
		return nil, false
	}
	for _, address := range t.Ingress.Own() {
		member := slices.ContainsFunc(t.Cluster.Members, func(m Member) bool { return m.Address == address })
		switch {
		case member || slices.Contains(peers, address) || t.Group.Terminated(address) != Yes:
		case t.isKnownVoterAt(address):
			disputed = true
		default:
			obsolete = append(obsolete, address)
		}
	}
	return obsolete, disputed
}

// isKnownVoterAt reports whether the record or the claim lists the instance at an address as a
// voter. AWS does not tell a detached member from another instance that has got its address, and a
// member list can come from a forced server.
func (t *turn) isKnownVoterAt(address string) bool {
	return slices.ContainsFunc(t.Group.Instances, func(in Instance) bool {
		isVoter := t.Claim.Record.Has(in.ID) || slices.Contains(strings.Fields(t.Disk.Voters), in.ID)
		return in.Address == address && in.Up() && isVoter
	})
}
