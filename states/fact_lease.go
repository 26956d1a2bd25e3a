package states

import "time"

// DaemonLeases is what etcd shows of the voters' daemons, each of which renews a lease.
type DaemonLeases struct {
	At time.Time     // when this daemon last renewed its own lease and read the others; zero if never
	Of []DaemonLease // by member
	// CutOff is the leader's last sign that it cannot reach the archive; zero if there is none.
	CutOff DaemonLease
}

// DaemonLease is the last sign of life of a member's daemon.
type DaemonLease struct {
	Member uint64
	Last   time.Time
	// NeverSeen says that Last is only when the lease was first found missing. The member's daemon may
	// have died before its first renewal, or another supervisor may run that member.
	NeverSeen bool
}

// RenewEvery is the time between two renewals.
const RenewEvery = 10 * time.Second
