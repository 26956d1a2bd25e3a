package states

import (
	"slices"
	"strings"
	"time"
)

// When does the group get to terminate a majority? A group that launches before it terminates keeps
// a dead host until its replacement is in service, and that needs a quorum. So the daemons end the
// hooks, and the termination is then the usual proof for a new cluster. If this is wrong, running
// members are terminated, and their unarchived writes are lost. No second cluster can result.

// deadHostWait is how long the hosts must fail. One that reboots is back sooner, with its data.
const deadHostWait = 5 * time.Minute

// markSlack is how much older than the failure the last mark of a current archive may be. The group
// takes minutes to notice a failed status check, and up to the launching hook's 15 more to launch
// the instance that reads the mark.
const markSlack = 20 * time.Minute

// deadHosts returns the voters that the group has marked unhealthy, that EC2 lists as running, and
// that respond on no port. The group never takes its mark back, so only the silence shows that the
// host has not recovered.
func (t *turn) deadHosts() (ids []string) {
	for i := range t.Group.Instances {
		in := &t.Group.Instances[i]
		if !in.Unhealthy || in.State != InstanceRunning || !t.isSilent(in.ID) {
			continue
		}
		m := memberOf(t.Cluster.Remaining, in.ID)
		if isVoter := t.Claim.Record.Has(in.ID) || m.ID != 0 && !m.Learner; isVoter && m.Applied == 0 {
			ids = append(ids, in.ID)
		}
	}
	return ids
}

// hungLaunches returns the replacements that are silent, and not known to vote. The group checks no
// status before an instance is in service, so each takes its room until the hook times out.
func (t *turn) hungLaunches() (ids []string) {
	for i := range t.Group.Instances {
		in := &t.Group.Instances[i]
		if !in.Launching || in.OtherRegion || t.silentFor(in.ID) < totalLossWait {
			continue
		}
		if m := memberOf(t.Cluster.Remaining, in.ID); !t.Claim.Record.Has(in.ID) && (m.ID == 0 || m.Learner) {
			ids = append(ids, in.ID)
		}
	}
	return ids
}

// after returns the facts as they will be once the group has terminated the dead hosts, and the
// replacements that hang.
func (t *turn) after(dead []string) *turn {
	terminated := slices.Concat(dead, t.hungLaunches())
	later, seen := *t, *t.Observation
	seen.Group.Instances, later.Observation = slices.Clone(seen.Group.Instances), &seen
	for i := range seen.Group.Instances {
		if in := &seen.Group.Instances[i]; slices.Contains(terminated, in.ID) {
			in.State, in.InGroup, in.Leaving = InstanceTerminated, false, false
		}
	}
	return &later
}

// deadMajority returns the dead hosts if the quorum cannot return without them, and the cluster is
// to be recovered automatically.
func (t *turn) deadMajority() []string {
	if t.recoveryIsOff() != "" || t.Cluster.Known == Yes && t.State != Discovering || t.Served() == Yes {
		return nil
	}
	dead := t.deadHosts()
	if len(dead) == 0 {
		return nil
	}
	if later := t.after(dead); later.quorumTerminated() || later.hasLostAllVoters() {
		return dead
	}
	return nil
}

// hasOnlyHungLaunches reports whether a hung launch is left after all voters are terminated. The group
// may terminate dead hosts without waiting for the daemons, and a restore then waits for that launch.
func (t *turn) hasOnlyHungLaunches() bool {
	return t.recoveryIsOff() == "" && t.State == Discovering && len(t.hungLaunches()) > 0 && t.hasLostAllVoters()
}

// releaseAt returns when the dead hosts have failed for long enough.
func (t *turn) releaseAt(dead []string) time.Time {
	since := t.hostsDead.began(t.Now)
	for _, id := range dead {
		since = later(since, t.peer(id).Silent)
	}
	return since.Add(deadHostWait)
}

// decidesOnRelease reports whether this daemon would replace the cluster after the termination.
// Only such a daemon knows that a recovery would follow.
func (t *turn) decidesOnRelease(dead []string) bool {
	later := t.after(dead)
	if later.hasLostAllVoters() {
		return (t.State == Discovering || t.State == Joining) && !t.wasVoter()
	}
	return later.mayRecover() && !later.defersRecovery()
}

// releaseBlocked returns why the dead hosts must keep their disks; empty if they need not.
func (t *turn) releaseBlocked(dead []string) string {
	later, m := t.after(dead), &t.Mark
	isElsewhere := func(id string) bool { in, _ := t.Group.Instance(id); return in.OtherRegion }
	hasSurvivor := !later.hasLostAllVoters()
	blocked := later.restoreBlocked()
	if hasSurvivor {
		blocked = later.recoveryBlocked(later.takeCensus(t.Cluster.Remaining))
	}
	// A leader withdraws a member from DNS that it does not reach, so that one lacks the later writes.
	isBehind := t.DNS.Configured && !t.published(t.Self.Address)
	switch {
	case blocked != "":
		return blocked
	case slices.ContainsFunc(dead, isElsewhere):
		return "this daemon cannot complete the hooks of another region"
	case t.Archive.Configured && t.Now.Sub(m.ReadAt) > staleGroup:
		return strings.TrimSuffix("waiting for the archive, which shows whether they still serve: "+m.Error, ": ")
	case t.Archive.Configured && m.Time.After(t.hostsDead.began(t.Now).Add(MarkEvery)) && t.Now.Sub(m.Time) < deadHostWait:
		return "a leader still writes to the archive, so they serve clients"
	case (!hasSurvivor || isBehind) && !t.hasCurrentArchive():
		return "only they may have the latest writes, because there is no current archive"
	}
	return ""
}

// hasCurrentArchive reports whether the archive was complete shortly before the hosts died.
func (t *turn) hasCurrentArchive() bool {
	m, r := &t.Mark, &t.Claim.Record
	if r.restores() && !r.Restore.Kept { // the dead host was still restoring that very archive
		return true
	}
	isOfClaim := r.isOf(m.Cluster, t.PeerPort) || r.replaces(m.Cluster) // a new cluster has no mark before its first snapshot
	return m.Cluster != 0 && isOfClaim && t.hostsDead.began(t.Now).Sub(m.Time) <= markSlack
}
