package states

import "time"

// Speed is how fast a member works, by its own metrics. Zero stands for unknown, also where too little has happened.
type Speed struct {
	Member    uint64
	Over      time.Duration // which time it was measured: up to five minutes
	Write     time.Duration // mean time of a write of its log to the disk
	Commit    time.Duration // the same of its database
	RoundTrip time.Duration // mean, to the leader
	Slow      float64       // part of the changes that took more than 0.1 s
	Reads     float64       // per second, as the next one
	Sent      float64       // bytes, to clients

	Defragmented bool // it has defragmented its database in that time, and answered no client then
	Snapshot     bool // it has sent its database to another member

	// Fastest and Slowest are the same as Write, in the best and in the worst of the last intervals
	// ([LastingIntervals]): one slow moment is no slow disk.
	Fastest, Slowest time.Duration
}

// LastingIntervals is how many intervals of 5 s a disk is slow or fast before a leader acts on it.
const LastingIntervals = 3

const (
	// SlowWrite is the limit that etcd gives for a disk: 99 of 100 writes should be faster. So a mean
	// beyond it is far too slow.
	SlowWrite = 10 * time.Millisecond
	// FarAway is a long round trip to the leader.
	FarAway = 5 * time.Millisecond
	// muchSlower is how many times slower the disk of a leader is than that of the next one. Under
	// load all disks are slower, and a move gains nothing.
	muchSlower = 5
	// yieldPause is the minimum time between two moves of the leadership away from the same disk, and
	// leadsFor how long a member leads at least. So leadership does not wander.
	yieldPause = 10 * time.Minute
	leadsFor   = time.Minute
)

// SpeedOf returns what is known about the speed of a member.
func (o *Observation) SpeedOf(member uint64) Speed {
	for _, s := range o.Speeds {
		if s.Member == member {
			return s
		}
	}
	return Speed{}
}
