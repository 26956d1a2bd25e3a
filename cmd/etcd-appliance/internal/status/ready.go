package status

import (
	"cmp"
	"fmt"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// freshRead is the maximum age of the member list. The daemon reads it every 10 s while nothing changes, and one read can take 4 s.
const freshRead = 20 * time.Second

// Ready reports whether the member of this instance is a healthy voter that has caught up, and if not, the reason. A stalled control loop does not know.
func (s *Snapshot) Ready(now time.Time) (ready bool, why string) {
	if alive, why := s.Alive(now); !alive {
		return false, why
	}
	f := &s.Facts
	switch local, c := &f.Cluster.Local, &f.Cluster; {
	case f.Process.Running == states.Unknown:
		return false, "the state of etcd is not known yet"
	case f.Process.Running != states.Yes:
		return false, "etcd is not running" + after(f.Process.Detail)
	case local.Protected:
		return false, "etcd has authentication enabled, and this daemon has no user"
	case local.Answers != states.Yes:
		return false, "etcd is running but does not respond"
	case local.Learner:
		return false, "the member is still a learner"
	case local.Leader == 0: // also until it has answered a linearizable read, and after 10 s without one (effects probeServer)
		return false, "the member has no leader"
	case local.Alarm != "":
		return false, alarmed(local.Alarm)
	case c.Known != states.Yes:
		return false, "the member cannot reach a quorum"
	case f.Now.Sub(c.At) > freshRead:
		return false, fmt.Sprintf("the member has not reached a quorum for %s", f.Now.Sub(c.At).Round(time.Second))
	}
	return true, ""
}

// Unhealthy returns how long the member has not been ready. If it never was, this is the time since the daemon started.
func (s *Snapshot) Unhealthy(isReady bool, now time.Time) time.Duration {
	if isReady {
		return 0
	}
	return now.Sub(cmp.Or(s.Healthy, s.Started))
}

// Alive reports whether the control loop has completed a turn recently. The pause between two turns is at most a second.
func (s *Snapshot) Alive(now time.Time) (alive bool, why string) {
	const patience = 15 * time.Second
	if s == nil {
		return false, "the daemon is still starting"
	}
	if rested := now.Sub(s.Ended); rested > patience {
		return false, fmt.Sprintf("the daemon is stalled: it has made no progress for %s", rested.Round(time.Second))
	}
	return true, ""
}

func after(detail string) string {
	if detail == "" {
		return ""
	}
	return ": " + detail
}

// TakesClients reports whether a load balancer should send clients to the member of this instance.
// Unlike [Snapshot.Ready] it is true under load, and under an alarm, which all members have.
func (s *Snapshot) TakesClients(now time.Time) bool {
	if alive, _ := s.Alive(now); !alive {
		return false
	}
	f := &s.Facts
	serves := f.Local().Serves() || f.Local().Protected || f.Service.Here && f.Disk.Joined
	return serves && f.Service.Stuck.IsZero() && !f.Disk.Unapproved
}
