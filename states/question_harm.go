package states

import (
	"cmp"
	"fmt"
	"slices"
)

// harmsCluster returns how the settings of this instance would harm the cluster if it joined; empty
// if they would not. Even a learner raises NOSPACE for all members once its own quota is reached.
func (t *turn) harmsCluster() string { return cmp.Or(t.Harm, t.exceedsQuota()) }

// exceedsQuota returns why the existing data does not fit on this instance; empty if it does. The
// smallest quota binds the cluster, so an instance does harm only if it lowers that. With the same
// quota it joins even a full cluster, which must heal too.
func (t *turn) exceedsQuota() string {
	members := t.Cluster.Members
	isBound := !t.isMigrating() && slices.ContainsFunc(members, t.bindsAsMuch)
	if t.Quota == 0 || isBound || !slices.ContainsFunc(members, t.needsLargerQuota) {
		return ""
	}
	return fmt.Sprintf("the existing database is too large for this instance's quota of %d MiB: "+
		"defragment it, or raise --quota-backend-bytes", t.Quota>>20)
}

// bindsAsMuch reports whether a member is known to have no more room than this instance would have.
func (t *turn) bindsAsMuch(m Member) bool { return 0 < m.Database.Quota && m.Database.Quota <= t.Quota }

// needsLargerQuota reports whether a member's database would be full here, or nearly.
func (t *turn) needsLargerQuota(m Member) bool {
	switch d := &m.Database; {
	case t.isMigrating():
		return !d.FitsQuota(t.Quota)
	case d.Quota == 0: // before 3.6 etcd does not report it, but a database beyond it raises the alarm
		return d.Size > t.Quota && m.Alarm == ""
	default:
		return percent(d.Size, t.Quota) >= quotaSpent
	}
}
