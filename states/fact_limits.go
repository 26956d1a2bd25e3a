package states

import "time"

// staleGroup is the maximum age of the group data with which the cluster is changed.
const staleGroup = time.Minute

// staleMembers is the maximum age of the facts about members on which the leader acts. The request
// is repeated every 2 seconds and has a deadline of 4 s, so only a daemon that was paused (SIGSTOP,
// a hypervisor) has older facts. It then queries the members first.
const staleMembers = 15 * time.Second

// drainGrace is how long a voter may be unhealthy before its DNS values are removed. It is longer
// than a restart takes.
const drainGrace = 30 * time.Second

// reportAfter is how long an upgrade may be blocked before that is reported. Waiting for the lock
// does not count.
const reportAfter = time.Minute

// startTimeout is how long a new server may take to serve before that is reported. It may have to
// read a snapshot.
const startTimeout = 5 * time.Minute

// failedStarts is the number of consecutive failed starts of the new server after which the old one
// is started again.
const failedStarts = 3

// leaveTimeout is how long heartbeats are sent for an instance that is being terminated while its
// server is not healthy, so that it can recover. If the server is healthy and the other members
// have no quorum without it, heartbeats are sent for as long as AWS permits, because the others may
// recover.
const leaveTimeout = 5 * time.Minute

// newLockPeriod is how long the upgrade lock is polled many times a second after its owner has
// changed: about as long as the change of a server takes. After that its member must stay healthy
// for a while.
const newLockPeriod = 10 * time.Second
