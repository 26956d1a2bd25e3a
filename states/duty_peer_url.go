package states

// updatePeerURL has the member list agree with the running server, after a change of its
// certificates, or after somebody has written a wrong address into the list. The others connect to
// the URL in the list, and etcd does not change it at a start. Until then they cannot connect to
// this member, but it can connect to them, which is enough for both directions. With two such
// members a cluster of three would have no quorum, so the upgrade lock is held until the list is
// right.
func (t *turn) updatePeerURL(v *verdict) {
	me, listed := t.Cluster.localMember()
	if !listed || !t.Process.isUp() || t.Cluster.At.Before(t.Process.Started) {
		return
	}
	plain := !t.PeerTLS
	if t.Authority {
		plain = t.Disk.Encryption.PlainPeers()
	}
	hasOtherScheme := t.Authority && me.Address == t.Self.Address && plain != me.Encryption.PlainPeers()
	if hasOtherScheme || t.isListedElsewhere() {
		v.commands = append(v.commands, UpdateMember{ID: me.ID, Address: t.Self.Address, Plain: plain})
	}
}
