package states

import (
	"cmp"
	"time"
)

// memory is what the rules remember between turns. It is lost when the daemon restarts, so a rule
// must be safe with the zero value. Only the turn that ends a step changes it.
type memory struct {
	entered time.Time // when the current state was entered

	server    serverMemory
	restore   restoreMemory
	launches  launches
	revisions revisionSample

	nearlyFull, tooFull crowding // at quotaReported and at quotaShort
	growth              growth

	unjoinable   streak // a launching hook holds an instance that cannot become a voter
	groupEnding  streak // a terminating hook holds an instance whose cluster ends with the group
	quorumEnded  streak // the quorum cannot return
	followerFull streak // a follower could defragment its full database, and does not
	zoneShared   streak // one availability zone has too many voters, and no instance comes or goes
	clientsStuck streak // the clients of this member may be better off elsewhere
	formed       streak // the cluster is not waiting for its first authentication

	departure  departure
	withdrawal withdrawal
	release    lockRelease

	censusBlockedAt time.Time // when an instance that may have data last kept a cluster from being replaced
}

// crowding follows the databases while one is above a share of its quota. etcd reports only the
// sum of live data and history, so the way to tell them apart is to compact.
type crowding struct {
	since     time.Time
	revision  int64  // at that time
	compacted streak // the history before that revision is gone
}

// streak measures for how long a condition has held in every turn.
type streak struct {
	since time.Time // zero while the condition does not hold
}

func (s *streak) advance(now time.Time, holds bool) {
	switch {
	case !holds:
		s.since = time.Time{}
	case s.since.IsZero():
		s.since = now
	}
}

// began returns since when a condition has held that holds now.
func (s *streak) began(now time.Time) time.Time { return cmp.Or(s.since, now) }

// hasLasted reports whether the condition holds, and has for at least a duration.
func (s *streak) hasLasted(now time.Time, d time.Duration) bool {
	return !s.since.IsZero() && now.Sub(s.since) >= d
}

// lockRelease is whether the owner of the upgrade lock has requested its release.
type lockRelease struct{ isRequested bool }

func (r *lockRelease) advance(state State, commands []Command) {
	r.isRequested = state == Upgrading && (r.isRequested || hasCommand[ReleaseUpgradeLock](commands))
}

// hasCommand reports whether a list has a command of a type.
func hasCommand[C Command](commands []Command) bool {
	for _, c := range commands {
		if _, is := c.(C); is {
			return true
		}
	}
	return false
}

// revisionSample is the cluster's revision, noted once in every retention period.
type revisionSample struct {
	at               time.Time
	latest, previous int64
}

func (s *revisionSample) advance(now time.Time, period time.Duration, revision int64) {
	if revision > 0 && revision < s.latest { // the sample is of a replaced cluster
		*s = revisionSample{}
	}
	if now.Sub(s.at) >= period {
		*s = revisionSample{at: now, latest: revision, previous: s.latest}
	}
}
