package states

import "time"

// Pulses is what etcd shows of the voters' daemons, each of which renews a lease.
type Pulses struct {
	At time.Time // when this daemon last renewed its own lease and read the others; zero if never
	Of []Pulse   // by member; it lacks daemons of earlier releases, which have no lease
}

// Pulse is the last sign of life of a member's daemon.
type Pulse struct {
	Member uint64
	Last   time.Time
}

// PulseEvery is the time between two renewals.
const PulseEvery = 10 * time.Second
