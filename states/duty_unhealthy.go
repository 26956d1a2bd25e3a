package states

import (
	"fmt"
	"slices"
	"time"
)

// replaceUnhealthy asks the group to replace instances with a problem that their own daemons cannot
// fix, such as a failing disk or a kernel that hangs. The healthy voters must be a quorum, and those
// that stay no more than desired. It does not wait for one replacement before it asks for the next,
// because no instance can join while any member is unhealthy. A leaving leader does it too, because
// it may wait for that join. So does an instance that waits to join while no daemon leads.
func (t *turn) replaceUnhealthy(v *verdict) {
	leads := t.State != Joining && t.Local().leads() && t.hasMemberFacts()
	isInCharge := leads || (t.standsInForLeader() && t.hasExternalLeader())
	if t.ReplaceUnhealthyAfter == 0 || !isInCharge || t.Group.Known != Yes {
		return
	}
	for i := range t.Group.Instances {
		in := &t.Group.Instances[i]
		if !t.mustAnswer(in) {
			continue
		}
		if why := t.failure(in, v); why != "" && t.mayReplace(in) {
			v.commands = append(v.commands, t.replacement(in, why))
		}
	}
}

// replacement returns the command that gets rid of an instance. The group may ignore a mark until the
// launch is complete. Such an instance could still join, and then take the room of a healthy one.
// The instance of a member is marked anyway, because the mark lets the leader remove the member.
func (t *turn) replacement(in *Instance, why string) Command {
	if in.Launching && !in.OtherRegion && !t.Cluster.hasAddress(in.Address) {
		return AbandonLaunch{ID: in.ID, Why: why}
	}
	return ReplaceInstance{ID: in.ID, Why: why}
}

// failure returns why an instance is to be replaced; empty if it is not. A voter that is only slow is
// kept: sending its data to a new one adds load. A server that joins or is being upgraded can be
// unhealthy for long, so its instance is replaced only if it does not even refuse connections.
func (t *turn) failure(in *Instance, v *verdict) string {
	i := slices.IndexFunc(t.Cluster.Members, func(m Member) bool { return m.Key() == in.ID || m.Address == in.Address })
	if i >= 0 {
		m := &t.Cluster.Members[i]
		if m.Health != No || t.Cluster.twin(m) != nil {
			return ""
		}
		if !m.Learner && t.Cluster.Upgrade.Lock.Owner != in.ID {
			if since := t.Now.Sub(m.Unhealthy); since >= t.ReplaceUnhealthyAfter && !t.followsSlowly(m) {
				return fmt.Sprintf("the member has been unhealthy for %s", since.Round(time.Minute))
			}
			return ""
		}
	}
	atMost(&v.needs.Peers, slow)
	if since := t.silentFor(in.ID); since >= t.ReplaceUnhealthyAfter {
		return fmt.Sprintf("the instance has not responded for %s", since.Round(time.Minute))
	}
	return ""
}

// mayReplace reports whether the cluster can do without an instance. Under the upgrade lock, only
// its owner is replaced.
func (t *turn) mayReplace(in *Instance) bool {
	n := len(slices.DeleteFunc(votersIn(t.Cluster.Members), func(v Voter) bool {
		voter, _ := t.Group.Instance(v.Instance)
		return voter.Leaving || t.isMigrating() && !IsInstanceID(v.Instance)
	}))
	u := &t.Cluster.Upgrade
	unlocked := u.Known == Yes && (u.Lock.Owner == "" || u.Lock.Owner == in.ID)
	return unlocked && t.Now.Sub(t.Group.At) <= staleGroup && n <= t.Group.Desired && t.Cluster.hasQuorum()
}
