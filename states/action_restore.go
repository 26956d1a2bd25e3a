package states

import (
	"cmp"
	"slices"
	"time"
)

// restoreData gets the data of the claim onto this instance. The server then restarts on it like on
// any other data.
func (t *turn) restoreData(needs Needs) verdict {
	r, a := &t.Claim.Record, &t.Archive
	v := verdict{needs: needs, why: "restoring the cluster from the archive"}
	if r.Restore.Kept {
		v.why = "restoring the cluster from the data of this instance"
	}
	waits := t.awaitedPeer()
	if server := t.replacedServer(); server != "" {
		waits = "waiting for " + server + " to stop the server of the cluster that is being replaced"
	}
	switch {
	case !a.Configured && !r.Restore.Kept:
		v.why = "the cluster must be restored, but this instance has no archive configured: set --archive"
		v.report(RestoreFailed, v.why)
	case a.Running && !r.Restore.Kept: // the writer of the lost member is being stopped, and may still store changes
		v.why = "archiving the last changes before the cluster is restored"
	case waits != "":
		v.why = waits
		if t.Now.Sub(t.entered) > restoreDelay {
			v.advise(RestoreFailed, waits+": start its daemon, or reboot it", t.remedyOfBlockedRestore())
		}
	case t.claimMayBeStale():
		v.why = "the claim still names the replaced cluster that this instance has just left: waiting for a newer claim"
	case t.hasLostRestoredData():
		v.why = "the restored cluster has lost its data: replacing it"
		v.commands = []Command{UpdateClaim{Old: *r, New: t.claimToRestoreAgain()}}
	case t.awaitsDrain():
		v.why = "waiting for the last changes to reach the archive"
		v.needs.Holders = fast
	default:
		if a.RestoreError != "" {
			v.why += ": " + a.RestoreError
		}
		t.reportRestore(&v)
		v.commands = []Command{t.restoreFor(r)}
	}
	return v
}

// staleClaim is how long a read may still return a claim that was replaced. Route53 applies a change
// to all its servers within about a minute.
const staleClaim = 2 * time.Minute

// claimMayBeStale reports whether an earlier read has shown the cluster of this claim as replaced. A
// newer claim probably exists then.
func (t *turn) claimMayBeStale() bool {
	return t.Now.Sub(t.Aside.Added) < staleClaim && slices.ContainsFunc(t.Aside.Directories, func(d AsideData) bool {
		return d.Replaced && t.Claim.Record.forms(d.Cluster, t.PeerPort)
	})
}

// mayRestoreAgain reports whether the archive may replace restored data on which no server starts, and
// which no member is known to have joined. The claim limits the attempts, because each takes disk space.
func (t *turn) mayRestoreAgain() bool {
	r := &t.Claim.Record
	switch {
	case !t.Disk.isNewlyRestored() || !t.inPendingClaim() || r.Token != t.Disk.Token:
		return false
	case r.Restore.Kept || r.Restore.Lost != 0:
		return false // the archive lacks the data, or was tried again already
	case t.Process.Exits < failedStarts || !t.Process.Started.After(t.entered):
		return false // earlier servers ran on the data before the restore
	case t.Group.Known != Yes || !t.Polled.After(t.Process.Exited):
		return false
	}
	return t.silentPeer() == "" && len(t.runningClusters()) == 0
}

// claimToRestoreAgain returns a claim that restores the lost cluster from its archive, or from its
// original source if it was never archived. The new token gives the result another cluster ID.
func (t *turn) claimToRestoreAgain() ClaimRecord {
	old := &t.Claim.Record
	lost, from := old.Cluster(t.PeerTLS, t.PeerPort), old.Restore
	if from.Cluster == 0 {
		from.Cluster = lost
	} else {
		from.Lost = min(from.Lost+1, maxReplaced)
	}
	return old.RestoredOn(ClaimMember{t.Self.ID, t.Self.Address}, t.newToken()+automatic, from, lost)
}

// remedyOfBlockedRestore names the instance that keeps a restore from starting.
func (t *turn) remedyOfBlockedRestore() Remedy {
	if blocker := cmp.Or(t.replacedServer(), t.hungPeer()); blocker != "" {
		return Remedy{Revive, blocker}
	}
	return Remedy{Action: Correct}
}

// restoreDelay is how long a restore waits for other instances before that is reported.
const restoreDelay = 2 * time.Minute

// reportRestore reports why the last attempt failed, also while the next one runs.
func (t *turn) reportRestore(v *verdict) {
	if t.Archive.RestoreError == "" {
		return
	}
	text := "cannot restore the cluster: " + t.Archive.RestoreError
	if t.Claim.Record.Restore.Kept {
		text += "; " + onlyCopy
	}
	remedy := Remedy{Action: Correct}
	if t.Archive.HasNoSource {
		remedy = Remedy{RestoreLatest, t.Self.ID} // which finds another cluster, or names the next remedy
	}
	v.advise(RestoreFailed, text, remedy)
}

const onlyCopy = "the data of the cluster is in kept/ or set-aside/ of this instance: do not delete it, and do not terminate the instance"
