package states

import (
	"slices"
	"strings"
)

// releaseDeadHosts ends the hooks that keep the group from terminating a dead majority: first those
// of the replacements, whose daemons must work, and then those that the dead hosts cannot complete.
func (t *turn) releaseDeadHosts(v *verdict) {
	if t.recoveryIsOff() == "" && t.Cluster.Known == No && t.Now.Sub(t.Cluster.Lost) >= slow { // longer than an election
		atMost(&v.needs.Group, slow)
		atMost(&v.needs.Peers, slow)
	}
	dead := t.deadMajority()
	isHeld := dead != nil || t.hasOnlyHungLaunches()
	t.hostsDead.advance(t.Now, isHeld)
	if !isHeld {
		return
	}
	atMost(&v.needs.Group, slow)
	atMost(&v.needs.Peers, medium)
	atMost(&v.needs.Holders, slow)
	if !t.decidesOnRelease(dead) {
		return
	}
	if t.Archive.Configured {
		atMost(&v.needs.Mark, slow)
	}
	isDue := !t.Now.Before(t.releaseAt(dead)) && t.releaseBlocked(dead) == ""
	for _, id := range t.hungLaunches() {
		if isDue || t.hasNeverVoted(id, t.Cluster.Remaining) { // another may have joined unseen
			v.commands = append(v.commands, AbandonLaunch{ID: id, Why: "it does not respond, and the quorum is lost"})
			return
		}
	}
	if !isDue || dead == nil {
		return
	}
	atMost(&v.needs.Group, paceAfter(t.Now.Sub(t.releaseAt(dead)))) // each hook can wait for the one before
	why := "the quorum is lost, and EC2's status checks fail for " + strings.Join(dead, ", ")
	for i := range t.Group.Instances {
		switch in := &t.Group.Instances[i]; {
		case in.Launching && !in.OtherRegion && t.isWaitingReplacement(in.ID):
			v.commands = append(v.commands, CompleteHookOf{ID: in.ID, Hook: Launching, Why: why})
			return
		case in.Terminating && slices.Contains(dead, in.ID):
			v.commands = append(v.commands, CompleteHookOf{ID: in.ID, Hook: Terminating, Why: why})
			return
		}
	}
}

// isWaitingReplacement reports whether the daemon of an instance works, so that it can join later.
// In service, one that does not would never be replaced.
func (t *turn) isWaitingReplacement(id string) bool {
	return id == t.Self.ID || t.reportsEmptyDisk(id) || t.peer(id).Answers == Yes
}
