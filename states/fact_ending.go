package states

import (
	"cmp"
	"time"
)

// Ending is whether the daemon is being stopped, or its instance terminated.
type Ending struct {
	Shutdown    Fact // the daemon was asked to stop (SIGTERM, SIGINT)
	Terminating Fact // the instance is being terminated: announced by the metadata and confirmed by Auto Scaling, or by a spot notice
	Announced   Fact // the metadata announces the termination, which is not yet a proof
	Reason      string
	Requested   time.Time // when the daemon was asked to stop
	Asked       time.Time // when the metadata service last answered
	Warned      string    // announcement of AWS: a rebalance recommendation or scheduled maintenance; empty if there is none
	Yielded     string    // the announcement for which this daemon last tried to move the leadership

	// Hooked is whether the terminating hook of this daemon holds the instance, or will. It is
	// Unknown until Auto Scaling has listed the instance as terminating and has described the hook.
	Hooked Fact
	// Interrupted is when this daemon first saw a spot interruption notice; zero if there is none.
	Interrupted time.Time
}

// due reports whether the daemon must stop, and why.
func (e *Ending) due() (string, bool) {
	switch {
	case e.Terminating == Yes:
		return cmp.Or(e.Reason, "instance is being terminated"), true
	case e.Shutdown == Yes:
		return cmp.Or(e.Reason, "the daemon was asked to stop"), true
	}
	return "", false
}

// stopTimeout is how long a daemon that was asked to stop waits to learn whether its instance is
// being terminated.
const stopTimeout = 5 * time.Second

// hasTime reports whether there is time left before etcd must be stopped. A daemon that was asked
// to stop is killed if it takes too long.
func (e *Ending) hasTime(now time.Time) bool {
	return e.Shutdown != Yes || now.Sub(e.Requested) < stopTimeout
}

// awaitsTermination reports whether the instance is being terminated, and the daemon was not asked to stop yet.
func (e *Ending) awaitsTermination() bool { return e.Terminating == Yes && e.Shutdown != Yes }
