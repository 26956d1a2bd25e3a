package states

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// keepArchive runs the writer while this member is the leader. A leaving instance stops it itself, before it stops etcd.
func (t *turn) keepArchive(v *verdict) {
	a := &t.Archive
	switch leads := t.State == LeadingHousekeeping || t.leadsWhileLeaving(v); {
	case leads && !a.Running && (t.awaitsHistory() || t.isNewlyApproved() || t.awaitsAuth()):
	case leads && a.Configured && !a.Running && t.knowsOwnHistory():
		v.commands = append(v.commands, StartArchive{})
		if a.Error != "" && !a.Started.Before(t.Process.Started) { // an earlier writer had another server
			v.report(ArchiveBehind, "the cluster is not archived: "+a.Error)
		}
	case leads && a.Running:
		if a.Gaps != "" {
			v.report(ArchiveGap, a.Gaps)
		}
		if behind := a.behind(t.Now); behind > archiveDelay {
			var remedy Remedy
			if a.Error == "" { // the report names nothing to correct
				remedy = Remedy{Action: Investigate}
			}
			v.advise(ArchiveBehind, fmt.Sprintf("the archive is %s behind: %s", behind.Round(time.Minute), cmp.Or(a.Error, "it is still writing")), remedy)
		}
	case a.Running && t.drains() && !a.Started.Before(t.Process.Exited):
	case a.Running && (t.State != Leaving || t.followsWhileLeaving(v)):
		v.commands = append(v.commands, StopArchive{})
	}
}

// knowsOwnHistory reports whether the member list has shown that this server was not started with
// --force-new-cluster. That still holds while it does not respond, so that the writer reports the delay.
func (t *turn) knowsOwnHistory() bool {
	isOverdue := t.Now.Sub(t.entered) > slow // a new leader is about to read the list, and the claim
	return t.Cluster.isOwnList() || isOverdue && t.Cluster.ID == t.Disk.Cluster
}

// awaitsHistory reports whether a restored cluster is about to add itself to its history. Without that
// in its first snapshot, a restore from an old claim would take it for a rehearsal.
func (t *turn) awaitsHistory() bool {
	r := &t.Claim.Record
	isNew := r.Restore.Cluster != 0 && !r.Restore.Review && t.Now.Sub(t.entered) < 2*medium
	return isNew && !t.Cluster.History.EndsWith(t.Cluster.ID)
}

// leadsWhileLeaving reports whether a terminating member leads, and is not about to stop. That can
// last for hours, until new members have joined.
func (t *turn) leadsWhileLeaving(v *verdict) bool {
	keepsServing := t.Ending.Shutdown != Yes && t.Process.isUp() && !slices.ContainsFunc(v.commands, isStop)
	return t.State == Leaving && keepsServing && t.Local().leads()
}

// followsWhileLeaving reports whether a leaving member has handed over the leadership. The new
// leader's writer would yield to this one, and then rest for up to a minute after it has ended.
func (t *turn) followsWhileLeaving(v *verdict) bool {
	return t.Local().hasLeader() && !t.Local().leads() && !slices.ContainsFunc(v.commands, isStop)
}
