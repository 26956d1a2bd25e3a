package effects

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Timing is how often something has happened, and how long that took in all.
type Timing struct{ Count, Seconds float64 }

func (t Timing) since(before Timing) Timing {
	return Timing{t.Count - before.Count, t.Seconds - before.Seconds}
}

// mean returns 0 if too little has happened to say so.
func (t Timing) mean(least float64) time.Duration {
	if t.Count < least {
		return 0
	}
	return time.Duration(t.Seconds / t.Count * float64(time.Second))
}

// EtcdMetrics is what a server has counted since its start.
type EtcdMetrics struct {
	Compacted     time.Time         // when it last compacted its database; zero: not since its start, or it is older than 3.5
	Quota         int64             // of its database, in bytes
	AuthRevision  uint64            // it grows with each change of a user or a role
	Writes        Timing            // of its log to the disk: every change waits for one
	Commits       Timing            // of its database to the disk
	RoundTrips    map[uint64]Timing // to the other members, by ID: one every 30 s
	Applied       float64           // changes
	Slow          float64           // those of them that took more than 0.1 s
	Reads         float64           // requests for keys
	DeniedReads   float64           // the reads that lacked a permission
	PutBytes      float64           // keys and values that were written
	ClientReads   float64           // the same, less those of the daemons
	Requests      float64           // all others for keys and leases
	Streams       float64           // open now, of watches and lease renewals
	Sent          float64           // bytes, to clients
	LeaderChanges float64
	Defragmented  float64 // more than before: it does, or has done so
	Snapshots     float64 // more than before: it sends one, or has done so
}

// leastWrites is how many writes say how fast a disk is.
const leastWrites = 5

// Speed returns how fast the server has worked since an earlier look at its metrics. leader is the ID of its leader.
func (m *EtcdMetrics) Speed(before *EtcdMetrics, over time.Duration, leader uint64) states.Speed {
	rate := func(now, then float64) float64 { return (now - then) / over.Seconds() }
	s := states.Speed{
		Over:         over,
		Write:        m.Writes.since(before.Writes).mean(leastWrites),
		Commit:       m.Commits.since(before.Commits).mean(leastWrites),
		RoundTrip:    m.RoundTrips[leader].since(before.RoundTrips[leader]).mean(1),
		Reads:        rate(m.Reads, before.Reads),
		Sent:         rate(m.Sent, before.Sent),
		Defragmented: m.Defragmented > before.Defragmented,
		Snapshot:     m.Snapshots > before.Snapshots,
	}
	if changes := m.Applied - before.Applied; changes > 0 {
		s.Slow = min(1, (m.Slow-before.Slow)/changes) // etcd also counts slow requests that change nothing
	}
	return s
}

const (
	// measureEvery is the time between two looks at the metrics of a server, for which it computes all of them.
	measureEvery = 5 * time.Second
	// measured is over how many of these times the speed is known.
	measured = 60
)

// look is the metrics of a server at a time.
type look struct {
	at time.Time
	EtcdMetrics
}

// looks are the last ones at one server, the oldest first.
type looks []look

func (l looks) add(next look) looks {
	if n := len(l); n > 0 && (next.Writes.Count < l[n-1].Writes.Count || next.at.Sub(l[n-1].at) > 3*measureEvery) {
		l = nil // another server, or this daemon did not lead in the meantime
	}
	return append(l[max(0, len(l)-measured):], next)
}

// speed returns how fast the server was, and the fastest and the slowest writes of the last intervals.
func (l looks) speed(member, leader uint64) states.Speed {
	last := &l[len(l)-1]
	if len(l) == 1 {
		return states.Speed{Member: member}
	}
	s := last.Speed(&l[0].EtcdMetrics, last.at.Sub(l[0].at), leader)
	s.Member = member
	for i := len(l) - 1; i > 0 && i >= len(l)-states.LastingIntervals && len(l) > states.LastingIntervals; i-- {
		write := l[i].Writes.since(l[i-1].Writes).mean(leastWrites)
		if write == 0 {
			s.Fastest, s.Slowest = 0, 0
			break
		}
		if s.Fastest == 0 || write < s.Fastest {
			s.Fastest = write
		}
		s.Slowest = max(s.Slowest, write)
	}
	return s
}

// askMetrics looks at the metrics of the local server and, if the decision needs the health of every member, of all that are healthy. A server
// that does not answer is not measured.
func (e *Effects) askMetrics() task {
	at, c := e.Now(), &e.facts.Cluster
	ids, urls := []uint64{c.Local.MemberID}, []string{e.clientURL(e.facts.Self.Address)}
	for i := range c.Members {
		if m := &c.Members[i]; e.wide && m.ID != c.Local.MemberID && m.Health == states.Yes {
			ids, urls = append(ids, m.ID), append(urls, m.ClientURL)
		}
	}
	return func(ctx context.Context) (func(), error) {
		seen, failed := make([]look, len(ids)), make([]error, len(ids))
		e.Parallel(len(ids), func(i int) {
			seen[i].at = at
			seen[i].EtcdMetrics, failed[i] = e.V3.Metrics(ctx, urls[i])
		})
		return func() {
			speeds := make([]states.Speed, 0, len(ids))
			for i, id := range ids {
				if failed[i] == nil {
					e.looks[id] = e.looks[id].add(seen[i])
					speeds = append(speeds, e.looks[id].speed(id, e.facts.Cluster.Local.Leader))
				}
			}
			maps.DeleteFunc(e.looks, func(id uint64, _ looks) bool { return !slices.Contains(ids, id) })
			if failed[0] == nil && !seen[0].Compacted.IsZero() { // else the last known time remains true
				e.compacted = compaction{ids[0], seen[0].Compacted}
			}
			e.access.counted = seen[0].AuthRevision
			if failed[0] == nil {
				e.access.isDenied = e.access.isDenied || (len(e.looks[ids[0]]) > 1 && seen[0].DeniedReads > e.access.denials)
				e.access.denials, e.usage.putBytes = seen[0].DeniedReads, seen[0].PutBytes
			}
			e.facts.Speeds = speeds
		}, nil
	}
}

// addMeasuredQuotas completes the databases of external members, whose status has no quota before 3.6.
func (e *Effects) addMeasuredQuotas(members []states.Member) {
	for i := range members {
		if m, l := &members[i], e.looks[members[i].ID]; !m.Ours() && len(l) > 0 {
			m.Database = withQuota(m.Database, l[len(l)-1].Quota)
		}
	}
}

// compaction is when a member last compacted its database.
type compaction struct {
	member uint64
	at     time.Time
}
