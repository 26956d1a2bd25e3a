package states

import (
	"time"
)

// launchTimeout is how long the group may have new instances without gaining a voter.
const launchTimeout = 10 * time.Minute

// reportLaunches reports launches that keep failing. The instances cannot: their daemons may never
// start. And the cluster looks healthy until it loses a member that it cannot replace.
func (t *turn) reportLaunches(v *verdict) {
	if t.Group.Known != Yes || !t.hasMemberFacts() || t.HasNoRoom(t.Existing) {
		return
	}
	l := &t.launches
	l.advance(t.Observation, votersIn(t.Cluster.Members))
	if l.lastAt.Sub(l.firstAt) >= launchTimeout {
		text := "no new instance has joined for more than 10 minutes, so a member that fails may not be replaced; the last one is " + l.instance
		v.advise(LaunchFailing, text, Remedy{Investigate, l.instance})
	}
}

// reportUnreachable reports instances that fill the group and cannot join, as the abandoned members
// do after a recovery. The group replaces them only if they fail EC2's status checks.
func (t *turn) reportUnreachable(v *verdict) {
	for i := range t.Group.Instances {
		in := &t.Group.Instances[i]
		if !t.hasMemberFacts() || !t.isInServiceWithoutMember(in) {
			continue
		}
		atMost(&v.needs.Peers, slow)
		if t.isUnreachable(in) {
			v.reports = append(v.reports, Unreachable(in.ID))
		}
	}
}

// reportSurplus reports a healthy voter whose instance was detached or put in standby. It raises
// the quorum and blocks upgrades, and no group replaces it.
func (t *turn) reportSurplus(v *verdict) {
	if n, _ := t.Cluster.Voters(); t.Group.Known != Yes || n <= t.Group.Desired || !t.hasMemberFacts() {
		return
	}
	for i := range t.Cluster.Members {
		m := &t.Cluster.Members[i]
		in, _ := t.Group.Instance(m.Name)
		isNew := t.Now.Sub(in.Launched) < startTimeout // Auto Scaling may not list it yet
		if in.isOutside() && !isNew && m.Health == Yes {
			v.advise(MemberSurplus, in.ID+" is a member, but not in service in the group", Remedy{Return, in.ID})
		}
	}
}
