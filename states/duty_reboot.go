package states

import "slices"

// rebootHungVoters reboots the voters that fail their status checks while the quorum is lost. Every
// daemon does, because any may be the only one left. They learn of each other's reboots.
func (t *turn) rebootHungVoters(v *verdict) {
	if t.outage() < slow { // longer than an election
		return
	}
	atMost(&v.needs.Group, slow)
	atMost(&v.needs.Peers, slow)
	atMost(&v.needs.Holders, slow)
	if t.Archive.Configured {
		atMost(&v.needs.Mark, slow)
	}
	if !t.hasDiskReports() || t.signOfQuorum() != "" {
		return
	}
	mustWait := func(id string) bool { return t.Now.Before(t.rebootAt(id)) || t.rebootBlocked(id) != "" }
	if due := slices.DeleteFunc(t.hungVoters(), mustWait); len(due) > 0 {
		v.commands = append(v.commands, RebootInstances{IDs: due})
	}
}
