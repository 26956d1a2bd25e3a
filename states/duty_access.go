package states

import (
	"slices"
)

// lockOut ends the watches that may have lost their permission, and then confirms that.
func (t *turn) lockOut(v *verdict) {
	a, claim := &t.Access, &t.Claim.Record
	t.formed.advance(t.Now, !t.Enforces || claim.State != ClaimPending || claim.restores())
	// A new cluster gets authentication before it has clients, and that is no removal.
	awaitsAuth := a.Epoch.IsEnforced == No && (t.formed.since.IsZero() || a.At.Before(t.formed.since))
	switch {
	case !t.knowsAccess() || awaitsAuth:
	case a.Handled != a.Epoch:
		v.commands = append(v.commands, EndWatches{Epoch: a.Epoch, Resets: a.mayHaveLostWatch(), Spared: t.daemonAddresses()})
	case a.Epoch.IsEnforced == Yes && t.ownsCluster():
		own, isFull := a.receiptOf(t.Local().MemberID), t.Local().Alarm == noSpace
		isNeeded := own.Epoch != a.Epoch || (own.InRole && !isFull)
		if isNeeded && (t.Local().Alarm == "" || isFull) {
			v.commands = append(v.commands, ConfirmEpoch{Epoch: a.Epoch, InRole: isFull})
		}
	}
}

// mayHaveLostWatch reports whether a watch that was opened since the handled epoch can lack its permission.
func (a *Access) mayHaveLostWatch() bool {
	switch from, until := a.Handled.Removals, a.Epoch.Removals; {
	case a.Epoch.IsEnforced != Yes:
		return false
	case a.Handled.IsEnforced == Unknown: // the server may have had clients before its first daemon has read the users
		return until > noRemovals
	default:
		isHarmless := a.HarmlessFrom <= from && from < until && until == a.HarmlessUntil
		return a.Handled.IsEnforced == No || !isHarmless
	}
}

func (a *Access) receiptOf(member uint64) Receipt {
	if i := slices.IndexFunc(a.Receipts, func(r Receipt) bool { return r.Member == member }); i >= 0 {
		return a.Receipts[i]
	}
	return Receipt{}
}

func (t *turn) daemonAddresses() []string {
	addresses := []string{t.Self.Address}
	for i := range t.Cluster.Members {
		if m := &t.Cluster.Members[i]; m.Ours() && m.Address != t.Self.Address {
			addresses = append(addresses, m.Address)
		}
	}
	return addresses
}

// repairAccess keeps etcd and the archive at the same removals, and completes interrupted changes.
func (t *turn) repairAccess(v *verdict) {
	a := &t.Access
	if !t.mayChangeAccess() {
		return
	}
	if a.Unarchived > 0 {
		v.commands = append(v.commands, ArchiveRemovals{})
	}
	// A daemon without a receipt may be of a release whose dismiss would miss the new users.
	separates := a.SharesUsers && !slices.ContainsFunc(t.Cluster.Members, func(m Member) bool { return a.receiptOf(m.ID).Member == 0 })
	if (a.NeedsRepair && (t.Authority || a.Epoch.IsEnforced == Yes)) || separates {
		v.commands = append(v.commands, RepairAccess{Revision: a.Revision, Separates: separates})
	}
}

// recordCertificates waits while the database is full. The daemon remembers the records meanwhile.
func (t *turn) recordCertificates(v *verdict) {
	a := &t.Access
	repairs := t.State == LeadingHousekeeping && a.Outdated > 0
	if t.knowsAccess() && t.Local().Alarm == "" && (a.Unrecorded > 0 || repairs) {
		v.commands = append(v.commands, RecordCertificates{Repairs: repairs})
	}
}

// anchorLocks begins with the server, because the request must be the first one.
func (t *turn) anchorLocks(v *verdict) {
	holds := t.Process.isUp() && t.Access.Handled.IsEnforced == Yes && !slices.ContainsFunc(v.commands, isStop)
	if holds != t.Access.AnchorsLocks && !v.done {
		v.commands = append(v.commands, AnchorLocks{Holds: holds})
	}
}
