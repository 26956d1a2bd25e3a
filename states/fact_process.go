package states

import "time"

// ExitReason is why the etcd process ended, derived from its exit status and its last log lines.
type ExitReason uint8

// etcd exits with status 0 if its member was removed (server/etcdmain/etcd.go). That is not a
// crash, and a restart on the same data has the same result.
const (
	ExitNone         ExitReason = iota // it has not exited
	ExitCrash                          // killed, panicked, or any other reason
	ExitStopped                        // stopped by the daemon
	ExitRemoved                        // the cluster has removed this member
	ExitCorrupt                        // the data cannot be read back
	ExitStale                          // the given member list does not match that of the running cluster
	ExitUnstarted                      // no process was created: the server is missing or not executable
	ExitRefused                        // invalid flag, address in use, version rejected: the same start fails again
	ExitBootstrapped                   // started to form a cluster that is already running with this member
	ExitNewer                          // rejected its data, because a newer server has raised the version of the data
)

// Process is the etcd process of this instance.
type Process struct {
	Running  Fact
	Stopping bool // asked to stop, and still running
	PID      int
	Minor    MinorVersion // the server that is running, or ran last
	Started  time.Time
	Exited   time.Time // zero while running, or if it never ran under this daemon
	Reason   ExitReason
	Killed   bool   // the server did not stop in time, so its database may lack writes of its log
	Exits    int    // consecutive exits without a healthy period between them
	Detail   string // for display: exit status and last log lines
	Quota    int64  // see [Database]; servers before 3.6 do not report it
	Clients  string // the URLs at which it listens for clients, from its command line; empty if not known
	HTTP     string // the URLs at which it listens only for HTTP clients; empty if it has none
	Refused  string // why etcd does not start with the settings of the operator, in its own words
	Rejected Rejection
	Denied   *[]Denial // of the last minutes, by user. A pointer keeps the facts comparable
	// Thrashing is since when the running server has used up the memory, and keeps waiting for pages
	// that the kernel has dropped. It is zero otherwise.
	Thrashing time.Time
	Starved   Starvation
}

// Starvation is how often servers of this daemon have ended for lack of memory.
type Starvation struct {
	At    time.Time // the last time; zero if never
	Count int       // without a pause of [StarvationLasts]
}

// StarvationLasts is for how long a lack of memory is shown.
const StarvationLasts = time.Hour

// Again counts one more.
func (s Starvation) Again(now time.Time) Starvation {
	if now.Sub(s.At) > StarvationLasts {
		s.Count = 0
	}
	return Starvation{now, s.Count + 1}
}

// isUp reports whether a server runs, and was not asked to stop.
func (p *Process) isUp() bool { return p.Running == Yes && !p.Stopping }

// Rejection is the last client whose TLS handshake has failed because of a certificate. It is only
// displayed.
type Rejection struct {
	At   time.Time
	From string // its address
	Why  string // one of a few sentences
}

// RejectionLasts is how long a rejection is shown, and how often its cause becomes an event.
const RejectionLasts = 10 * time.Minute

// RejectedClient returns the last rejection; zero if it is old, or that of another daemon, whose
// certificates change at their own time during a key rotation.
func (o *Observation) RejectedClient() Rejection {
	r := o.Process.Rejected
	if _, isInstance := o.Group.Instance(r.From); isInstance || o.Now.Sub(r.At) > RejectionLasts {
		return Rejection{}
	}
	return r
}
