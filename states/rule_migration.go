package states

import "slices"

// clearWayToJoin removes the member of a terminated instance while no daemon can lead. It would keep
// every new instance out.
func (t *turn) clearWayToJoin(v *verdict) {
	waits := t.Disk.State == DiskEmpty && t.Cluster.Known == Yes && t.hasFreshMembers() && t.ownMember() == nil
	if !waits || !slices.ContainsFunc(t.Cluster.Members, isExternal) || t.firstOwnVoter() != nil {
		return
	}
	if removing := t.removeTerminated(v); removing != "" {
		v.why = removing
	}
}
