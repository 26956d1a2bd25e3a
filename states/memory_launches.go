package states

import (
	"cmp"
	"slices"
	"time"
)

// relaunchPause is how long the group may take to replace an instance whose launch has failed.
const relaunchPause = 5 * time.Minute

// launches is what a leader has seen of instances that are no members, since the cluster last
// gained a voter.
type launches struct {
	voters          string    // see [ParseVoters]
	firstAt, lastAt time.Time // when there was such an instance; zero if there was none
	instance        string    // the last one
}

func (l *launches) advance(o *Observation, voters VoterSet) {
	isNew := func(v Voter) bool { return !ParseVoters(l.voters).Has(v.ID) }
	if o.Now.Sub(l.lastAt) > relaunchPause || slices.ContainsFunc(voters, isNew) {
		*l = launches{}
	}
	for i := range o.Group.Instances {
		if in := &o.Group.Instances[i]; in.InGroup && in.Up() && !o.Cluster.hasAddress(in.Address) {
			l.firstAt, l.lastAt, l.instance = cmp.Or(l.firstAt, o.Now), o.Now, in.ID
		}
	}
	if !l.firstAt.IsZero() {
		l.voters = voters.String()
	}
}

func (c *Cluster) hasAddress(address string) bool {
	return slices.ContainsFunc(c.Members, func(m Member) bool { return m.Address == address })
}
