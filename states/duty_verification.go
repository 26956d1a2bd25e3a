package states

import (
	"fmt"
	"time"
)

const (
	verifyInterval = 6 * time.Hour
	// verifyPatience is how long a member waits for the verification of another one.
	verifyPatience = time.Hour
	verifyRetry    = 10 * time.Minute
	// verifyFailing is how long attempts may fail before that is reported. The alarm takes 10 minutes more.
	verifyFailing = 30 * time.Minute
	// verifyDelay is how old the last verification may be before that is reported.
	verifyDelay = 24 * time.Hour
)

// firstVerifiable is the first minor whose HashKV the archive can compute.
var firstVerifiable = MinorVersion{Major: 3, Minor: 5}

// verifyArchive verifies the archive every few hours, and soon after it begins.
func (t *turn) verifyArchive(v *verdict) {
	last, local := &t.Verification, &t.Cluster.Local
	if t.Process.Minor.Less(firstVerifiable) {
		return
	}
	if last.Damage != "" {
		v.report(ArchiveDamaged, last.Damage)
	}
	if why := t.whyUnverified(); why != "" {
		v.report(ArchiveUnverified, why)
	}
	if !last.Known {
		return
	}
	due := later(last.Time.Add(verifyInterval), t.entered).Add(time.Duration(t.verifiers()) * verifyPatience)
	due = later(due, last.Failed.Add(verifyRetry))
	canVerify := t.Cluster.Known == Yes && local.Serves() && !t.mayDifferFromArchive()
	if canVerify && !last.Running && !t.Now.Before(due) {
		v.commands = append(v.commands, VerifyArchive{})
	}
}

// whyUnverified returns the text of [ArchiveUnverified], or nothing. Only the instance that fails knows
// why, and the leader notices if none even tries.
func (t *turn) whyUnverified() string {
	last := &t.Verification
	if last.Failed.Sub(last.FailingSince) >= verifyFailing {
		return "this instance cannot verify the archive: " + last.Error
	}
	old := t.Now.Sub(later(last.Time, t.Archive.Started))
	if !last.Known || t.State != LeadingHousekeeping || !t.Archive.Running || old <= verifyDelay {
		return ""
	}
	text := fmt.Sprintf("the archive was not verified for %d hours", int(old.Hours()))
	if last.Error != "" {
		text += ": " + last.Error
	}
	return text
}

// mayDifferFromArchive reports whether this member may have another history than the archive, which
// would look like damage. If an operator continues with forced data, the writer begins a new folder first.
func (t *turn) mayDifferFromArchive() bool {
	return t.State == LeadingHousekeeping && (!t.Archive.Running || t.Archive.Complete.IsZero())
}

// verifiers returns how many members are to verify the archive before this one. The leader is the last: etcd reads its
// whole database to compute the hash, and writes wait meanwhile.
func (t *turn) verifiers() (before int) {
	local := &t.Cluster.Local
	leads := local.MemberID == local.Leader
	for i := range t.Cluster.Members {
		m := &t.Cluster.Members[i]
		isEarlier := leads || m.ID != local.Leader && m.ID < local.MemberID
		if !m.Learner && m.ID != local.MemberID && isEarlier {
			before++
		}
	}
	return before
}
