package states

import (
	"slices"
	"time"
)

const (
	// takeoverPause is the time between two requests for the leadership. The cluster accepts no writes
	// during one that fails.
	takeoverPause = 30 * time.Second
	// silentAfter is how long a daemon may be silent: longer than its restart takes.
	silentAfter = 3 * RenewEvery
	// accessOverlap is for how long a follower must have reached the archive when the leader shows that
	// it cannot. The leader's probe has then begun after the follower's first had succeeded, so the end
	// of an outage of S3 moves nothing. The rest allows for a lease's TTL, which has whole seconds.
	accessOverlap = ProbeTimeout + ProbePause + 4*time.Second
)

// takeLeadership moves the leadership away from a member whose daemon is missing or cannot archive,
// because only the leader's daemon archives, publishes and repairs the cluster.
func (t *turn) takeLeadership(v *verdict) {
	local := t.Local()
	leader, listed := t.Cluster.Member(local.Leader)
	if !listed || !t.Process.Minor.MovesLeader() {
		return
	}
	var why string
	switch {
	case !leader.Ours():
		v.needs.Wide = true
		atMost(&v.needs.Group, slow)
		if first := t.firstOwnVoter(); t.hasMemberFacts() && first != nil && first.ID == local.MemberID {
			why = "taking the leadership from the external member at " + leader.Address
		}
	case t.hasLapsed(t.leaseOf(leader)) && local.Serves() && t.canLease(leader):
		why = "taking the leadership from " + leader.Name + ", whose daemon does not respond"
	case t.archivesBetter() && local.Serves():
		why = "taking the leadership from " + leader.Name + ", which cannot reach the archive"
	}
	if why != "" && t.Now.Sub(t.Upkeep.YieldedAt) >= takeoverPause {
		v.why = why
		v.commands = append(v.commands, MoveLeader{To: local.MemberID, From: leader.ClientURL})
	}
}

// archivesBetter reports whether this instance has reached the archive before and after the leader
// has failed to. Both make the same probe, so the leadership stays if it fails for all, and moves
// once if it works for some.
func (t *turn) archivesBetter() bool {
	a, failed := &t.ArchiveAccess, t.DaemonLeases.CutOff.Last
	return t.leaderIsCutOff() && a.Works == Yes && failed.Sub(a.Since) >= accessOverlap && a.At.After(failed)
}

// reportSilentDaemons reports members that serve without a daemon. Nothing restarts their servers.
func (t *turn) reportSilentDaemons(v *verdict) {
	for i := range t.Cluster.Members {
		m := &t.Cluster.Members[i]
		serves := m.ID == t.Local().Leader || t.State == LeadingHousekeeping && m.Health == Yes
		if lease := t.leaseOf(m); serves && t.hasLapsed(lease) && !lease.NeverSeen {
			v.reports = append(v.reports, Silence(m.Key()))
		}
	}
}

// leaseOf returns the last sign of life of a member's daemon; zero if no current reading shows one.
func (t *turn) leaseOf(m *Member) DaemonLease {
	p := &t.DaemonLeases
	i := slices.IndexFunc(p.Of, func(of DaemonLease) bool { return of.Member == m.ID })
	if i < 0 || t.Now.Sub(p.At) > 2*RenewEvery || p.At.Before(t.Local().Since) {
		return DaemonLease{}
	}
	return p.Of[i]
}

func (t *turn) hasLapsed(lease DaemonLease) bool {
	return !lease.Last.IsZero() && t.DaemonLeases.At.Sub(lease.Last) >= silentAfter
}

// canLease reports whether a running daemon of a member would have a lease. A full database grants
// none, and a daemon takes none beside a server that cannot move the leadership.
func (t *turn) canLease(m *Member) bool {
	return !t.leaseOf(m).NeverSeen || (t.Local().Alarm == "" && movesLeaderFrom.Less(t.Process.Minor))
}
