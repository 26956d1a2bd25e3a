package states

import (
	"slices"
	"time"
)

const (
	// shedLeaderlessAfter leaves a member time to hear of a leader that the others have just elected.
	shedLeaderlessAfter = 2 * time.Second
	// shedStuckAfter is how long a server may do nothing at all. Under load it still applies entries.
	shedStuckAfter = 10 * time.Second
)

// shedClients sends the clients of a member that cannot serve to the others. gRPC keeps a connection
// for as long as it is open, however many requests fail on it.
func (t *turn) shedClients(v *verdict) {
	s, patience := &t.Service, shedStuckAfter
	if s.Leaderless {
		patience = shedLeaderlessAfter
	}
	t.clientsStuck.advance(s.At, t.strandsClients())
	if !s.Unserved.IsZero() && t.Disk.Joined && t.Now.Sub(s.Unserved) < reportAfter && t.Served() == Unknown {
		atMost(&v.needs.Group, slow) // whether the silent members are terminated
	}
	if t.Shedding {
		patience = 0
	}
	shed := t.clientsStuck.hasLasted(s.At, patience)
	if shed {
		v.report(MemberIsolated, "this member cannot serve, while others may: disconnecting its clients")
	}
	// A stopping etcd waits 7 s for the watches of its clients, and the next cluster waits for it.
	shed = shed || t.Process.Running == Yes && t.Process.Stopping && t.isBeingReplaced()
	switch {
	case shed && !t.Shedding:
		v.commands = append(v.commands, ShedClients{})
	case !shed && t.Shedding:
		v.commands = append(v.commands, AdmitClients{})
	}
}

// strandsClients reports whether the clients of this member wait, and may be better off elsewhere. If
// the others are silent, that is assumed: no time proves that new clients avoid this member.
func (t *turn) strandsClients() bool {
	s, p := &t.Service, &t.Process
	if s.Stuck.IsZero() || !p.isUp() {
		return false
	}
	// A voter can lose its leader before the daemon has recorded it.
	if votes := t.Disk.Joined || s.Leaderless && votersIn(t.Cluster.Listed()).Has(t.Disk.Member); !votes {
		return false
	}
	mayHaveServed := t.server.lastLeaderAt.After(p.Started) || p.Started.Before(t.server.firstTurnAt)
	if !mayHaveServed && t.Now.Sub(p.Started) <= startTimeout && !s.Leaderless {
		return false // it has no clients
	}
	// With a stalled disk etcd never reports that it has lost its leader. If no member responds, all may be overloaded.
	return s.Elsewhere() || (s.Leaderless || s.Alone) && t.Served() == Unknown
}

// admitApplications restarts a server that listens only on loopback, once its data is approved.
func (t *turn) admitApplications(v *verdict) {
	if t.isNewlyApproved() && t.Process.isUp() && !slices.ContainsFunc(v.commands, isStop) {
		v.commands = append(v.commands, StopArchive{}, StopEtcd{Why: approvedReason})
	}
}
