package states

// runRemoved handles a server that ended because its peers answered that its member was removed.
func (t *turn) runRemoved() verdict {
	needs := joinNeeds()
	exited, removed := t.Process.Exited, t.removed()
	proven, whole := t.removalProven()
	if !t.claimRead() {
		needs.Zone = medium
	}
	v := verdict{needs: needs}
	unconfirmed := "which the member list does not confirm: "
	if removed == Yes {
		unconfirmed = "which the other members do not confirm: "
	}
	switch {
	case removed == Yes && proven && whole:
		v.why = "member was removed from the cluster: joining again with an empty disk"
		v.commands = []Command{SetAsideData{Why: "member was removed"}}
		return v
	case removed == Yes && proven:
		v.why = "member was removed from the cluster, and may have later writes: joining again, and keeping the data"
		v.commands = []Command{SetAsideData{Why: OwnWrites, Keep: true}}
		return v
	case (!t.Cluster.At.After(exited) || removed == Yes && !(t.Polled.After(exited) && t.claimRead())) && t.Now.Sub(exited) < memberListTimeout:
		v.why = "etcd ended because it was told that its member was removed: checking the member list"
		return v
	}
	v = t.restart()
	v.needs = needs
	v.why = "etcd was told that its member was removed, " + unconfirmed + v.why
	if t.Process.Exits > 1 {
		v.report(RemovalNotConfirmed, "etcd ends because something answers with status 403 at the address of a peer: check for a proxy between the members, another server at the address of a member that is down, or a member that was started with --force-new-cluster")
	}
	return v
}
