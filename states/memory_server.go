package states

import (
	"cmp"
	"slices"
	"time"
)

// serverMemory is what the daemon has seen of the servers on this instance. The start time of its
// process identifies a server.
type serverMemory struct {
	firstTurnAt  time.Time // of this daemon
	lastLeaderAt time.Time // when the server last had a leader

	lastAnswering  time.Time // the last server that has responded
	lastKnown      time.Time // the last server that ran on the data of a known cluster
	lastCluster    uint64    // that cluster
	lastToken      string    // of the last restored data on which a server ran
	listedExternal time.Time // the last server that listed external members
	stoppedRemoved time.Time // the last server that was stopped because its member was removed

	isExpelled bool // the last turn has reported a removal that is not confirmed
}

func (s *serverMemory) advance(o *Observation, commands []Command, isExpelled bool) {
	p := &o.Process
	s.firstTurnAt = cmp.Or(s.firstTurnAt, o.Now)
	if o.Local().hasLeader() {
		s.lastLeaderAt = o.Now
	}
	if p.Running == Yes && o.Local().Answers == Yes {
		s.lastAnswering = p.Started
	}
	if p.Running == Yes && o.Disk.Cluster != 0 {
		s.lastKnown, s.lastCluster = p.Started, o.Disk.Cluster
		s.lastToken = cmp.Or(o.Disk.Token, s.lastToken)
	}
	if o.listsExternal() {
		s.listedExternal = p.Started
	}
	for _, c := range commands {
		if stop, is := c.(StopEtcd); is && stop.IsRemoved {
			s.stoppedRemoved = p.Started
		}
	}
	s.isExpelled = isExpelled
}

// isServer reports whether the current or last server is the one that started at a time.
func (p *Process) isServer(started time.Time) bool {
	return !started.IsZero() && started.Equal(p.Started)
}

// listsExternal reports whether the running server has listed an external member.
func (o *Observation) listsExternal() bool {
	isCurrent := o.Process.Running == Yes && o.Cluster.isReadAfter(o.Process.Started)
	return isCurrent && o.Cluster.isOwnList() && slices.ContainsFunc(o.Cluster.Members, isExternal)
}

// restoreMemory is what the daemon has seen of restores.
type restoreMemory struct {
	predecessors [maxReplaced]uint64 // the clusters that this daemon's last restore replaces
}

func (r *restoreMemory) advance(o *Observation, commands []Command) {
	if o.Archive.Restoring != "" { // a command starts nothing then
		return
	}
	for _, c := range commands {
		if restore, is := c.(RestoreData); is && !restore.Stage {
			clear(r.predecessors[:])
			copy(r.predecessors[:], last(restore.Replaced, maxReplaced))
		}
	}
}
