package states

import (
	"fmt"
	"slices"
	"time"
)

// A group without a claim may be new. It may also stand in for one whose region, account or zone is
// lost, and then only the archive shows that there is data (docs/backups.md).

// archiveTimeout is how long an archive may be unreadable before that is reported.
const archiveTimeout = 15 * time.Second

// copiesArchive reports whether the first cluster of this group is to start with archived data.
func (t *turn) copiesArchive() bool { return t.RestoreFrom != "" && t.RestoreFrom != RestoreNothing }

// ignoresArchive reports whether the data in the group's own archive is not wanted. An operator who
// deletes the claim and the A record says so, and leaves the SRV records. Without a zone, a deleted
// claim leaves no trace.
func (t *turn) ignoresArchive() bool {
	servedHere := slices.ContainsFunc(t.DNS.Records, func(r Record) bool { return r.Type == "SRV" })
	wantsEmpty := t.RestoreFrom == RestoreNothing || t.OnTotalLoss == NewOnTotalLoss
	return servedHere || !t.DNS.Configured || wantsEmpty
}

// firstClusterBlocked returns why the archive permits no first claim; empty if it does.
func (t *turn) firstClusterBlocked() string {
	switch e := &t.Earlier; {
	case t.Claim.Exists != No || !t.Archive.Configured:
	case t.ignoresArchive() && !t.copiesArchive():
	case e.Error != "":
		return "cannot tell whether there is data to restore: " + e.Error
	case !e.Known:
		return "checking whether the archive has data to restore"
	case e.Own != 0 && e.Own != e.Source && !t.ignoresArchive():
		return fmt.Sprintf("the archive has the data of cluster %016x, which this hosted zone does not know: set --restore-from "+
			"(RestoreFrom of the stack) to the location of this group's archive, or to none for an empty cluster", e.Own)
	case t.copiesArchive() && e.Source == 0:
		return "there is no snapshot in " + t.RestoreFrom + ": correct --restore-from (RestoreFrom of the stack)"
	}
	return ""
}

// isArchiveSettled reports whether the archive was read, or should have been by now.
func (t *turn) isArchiveSettled() bool {
	return t.Earlier.Known || t.Now.Sub(t.entered) > archiveTimeout
}
