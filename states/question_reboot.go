package states

import (
	"slices"
	"time"
)

// When is a majority rebooted? Silence does not show whether members hang or serve behind a
// partition, so no daemon has them terminated. A reboot is harmless in both cases: it keeps the
// disks and the cluster's ID. The conditions only spare clients an interruption.

const (
	// hangTimeout is how long the voters must be silent, and the archive without a new [Mark].
	hangTimeout = MarkOverdue
	// rebootTimeout is for EC2 to force a reboot, which takes about four minutes, and for the boot.
	rebootTimeout = 6 * time.Minute
	// rebootPause is the least time between two reboots of an instance in one outage.
	rebootPause = time.Hour
)

// outage returns for how long this daemon has found no member that serves.
func (t *turn) outage() time.Duration {
	if t.Service.Unserved.IsZero() {
		return 0
	}
	return t.Now.Sub(t.Service.Unserved)
}

// hungVoters returns the silent voters that the group has marked unhealthy, if this daemon reaches
// no quorum. The group never takes its mark back, so only the silence shows that the fault lasts.
func (t *turn) hungVoters() (ids []string) {
	for i := range t.Group.Instances {
		in := &t.Group.Instances[i]
		if t.outage() == 0 || !in.Unhealthy || in.State != InstanceRunning || !t.isSilent(in.ID) {
			continue
		}
		m := memberOf(t.Cluster.Remaining, in.ID)
		if isVoter := t.Claim.Record.Has(in.ID) || m.ID != 0 && !m.Learner; isVoter && m.Applied == 0 {
			ids = append(ids, in.ID)
		}
	}
	return ids
}

// signOfQuorum returns what shows that members serve out of this daemon's reach; empty if nothing does.
func (t *turn) signOfQuorum() string {
	isArchived := t.Mark.Time.After(t.Service.Unserved.Add(slow)) && t.Now.Sub(t.Mark.Time) < hangTimeout
	switch {
	case t.outage() == 0, t.quorumTerminated(): // both signs can be older than the terminations
		return ""
	case t.QuorumSeenBy() != "":
		return t.QuorumSeenBy() + " reaches a quorum"
	case isArchived:
		return "a leader still writes to the archive"
	}
	return ""
}

// rebootAt returns when a hung voter is to be rebooted.
func (t *turn) rebootAt(id string) time.Time {
	at := later(t.Service.Unserved, t.peer(id).Silent).Add(hangTimeout)
	return later(at, t.Rebooted[id].Add(rebootPause))
}

// rebootBlocked returns why this daemon cannot decide on a reboot; empty if it can.
func (t *turn) rebootBlocked(id string) string {
	switch in, _ := t.Group.Instance(id); {
	case in.OtherRegion:
		return id + " is in another region"
	case !t.hasCurrentGroup():
		return "the auto-scaling group cannot be read"
	case t.Archive.Configured && t.Now.Sub(t.Mark.ReadAt) > staleGroup:
		return "the archive cannot be read, which shows whether a leader serves"
	}
	return ""
}

// failureOf returns the error of a command that keeps failing; empty if it does not.
func (t *turn) failureOf(what string) string {
	if i := slices.IndexFunc(t.Failures, func(f Failure) bool { return f.What == what }); i >= 0 {
		return t.Failures[i].Error
	}
	return ""
}
