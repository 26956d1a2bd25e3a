package states

import "fmt"

// removeTerminated removes at most one member in a turn. Its instance must be provably terminated,
// or given up or condemned by its group, the member unhealthy, and the healthy voters must be a quorum of the
// remaining ones. A member that was added by hand for a running instance is removed too.
func (t *turn) removeTerminated(v *verdict) (why string) {
	n, healthy := t.Cluster.Voters()
	for i := range t.Cluster.Members {
		m := &t.Cluster.Members[i]
		if m.Health != No || m.ID == t.Local().MemberID {
			continue
		}
		twin, name, why := t.Cluster.twin(m), m.Key(), t.removalReason(m)
		if twin != nil {
			name = fmt.Sprintf("member %x", m.ID) // its address is that of the other
			why = fmt.Sprintf("it was added by hand with the address of %s, and has never started", twin.Key())
		}
		if twin == nil && (!m.Ours() || why == "") {
			continue
		}
		if !m.Learner && !t.Cluster.canRemove(m.ID) {
			v.report(RemovalBlocked, fmt.Sprintf("member %x (%s) cannot be removed (%s): only %d of %d voters are healthy, quorum needs %d", m.ID, m.Key(), why, healthy, n, Quorum(n-1)))
			continue
		}
		v.commands = append(v.commands, RemoveMember{ID: m.ID, Name: m.Name, Address: m.Address, Why: why})
		return fmt.Sprintf("removing %s: %s", name, why)
	}
	return ""
}

// releaseTerminatedLock releases the upgrade lock if its owner is terminated, and returns the reason for the verdict.
func (t *turn) releaseTerminatedLock(v *verdict) string {
	u := &t.Cluster.Upgrade
	if u.Known != Yes || u.Lock.Owner == "" || t.Group.Terminated(u.Lock.Owner) != Yes {
		return ""
	}
	v.commands = append(v.commands, ReleaseUpgradeLock{Lock: u.Lock, Why: "instance terminated"})
	return fmt.Sprintf("releasing the upgrade lock of %s: instance terminated", u.Lock.Owner)
}
