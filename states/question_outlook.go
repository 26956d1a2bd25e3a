package states

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// outlook is the end of each report of a cluster without a quorum: when the daemons will act, or
// why they will not. It has times instead of a countdown, because each new text is an event.
type outlook struct {
	text    string
	willAct bool
}

func willNot(why string) outlook { return outlook{text: "no automatic recovery: " + why} }

func blockedBy(why string) outlook { return outlook{text: "automatic recovery is blocked: " + why} }

func clock(at time.Time) string { return at.UTC().Format(time.TimeOnly) + " UTC" }

// unlessItSaysOtherwise ends the outlook of a daemon that leaves the decision to another.
const unlessItSaysOtherwise = ", unless a surviving voter reports why not"

func (t *turn) outlook() outlook {
	if on := t.Restorer(); on != "" && !t.isSilent(on) && t.Claim.Record.restores() {
		return outlook{on + " is starting a new cluster", true}
	}
	if why := t.recoveryIsOff(); why != "" {
		return willNot(why)
	}
	if dead := t.deadMajority(); dead != nil {
		return t.outlookOfDead(dead)
	}
	switch {
	case !t.hasCurrentGroup():
		return blockedBy("AWS does not show what has happened to the other instances")
	case !t.quorumTerminated() && !t.hasLostAllVoters():
		return willNot(t.describeAwaited())
	case t.hasLostAllVoters():
		if why := t.restoreBlocked(); why != "" {
			return blockedBy(why)
		}
		return outlook{"the daemons restore the archive within " + totalLossWait.String(), true}
	case t.mayRecover() && !t.defersRecovery():
		c := t.takeCensus(t.Cluster.Remaining)
		if why := cmp.Or(t.recoveryBlocked(c), t.recoveryError()); why != "" {
			return blockedBy(why)
		}
		return outlook{"automatic recovery starts at " + clock(t.quorumEnded.began(t.Now).Add(t.waitBeforeRecovery(c))), true}
	case t.wasVoter() && !t.mayRecover():
		return willNot("this instance cannot start a cluster with its data")
	}
	return outlook{"automatic recovery starts within " + t.RecoverAfter.String() + unlessItSaysOtherwise, true}
}

// recoveryError returns why the last attempt to replace the cluster has failed; empty if none has.
func (t *turn) recoveryError() string {
	if i := slices.IndexFunc(t.Failures, func(f Failure) bool { return f.What == UpdateClaimFailure }); i >= 0 {
		return t.Failures[i].Error
	}
	return t.Archive.Staging.Error
}

func (t *turn) outlookOfDead(dead []string) outlook {
	hosts := "EC2's status checks fail for " + strings.Join(dead, ", ")
	const follows = " the group may terminate them, and automatic recovery follows"
	if !t.decidesOnRelease(dead) {
		return outlook{hosts + ": within " + deadHostWait.String() + follows + unlessItSaysOtherwise, true}
	}
	if why := t.releaseBlocked(dead); why != "" {
		return outlook{text: hosts + ", but " + blockedBy(why).text}
	}
	if t.Now.Sub(t.releaseAt(dead)) > deadHostWait {
		return blockedBy(hosts + ", and the group does not terminate them: check its activities, or run etcd-appliance replace " + dead[0] + " --force")
	}
	return outlook{hosts + ": from " + clock(t.releaseAt(dead)) + follows, true}
}

// describeAwaited says which voters may come back, and why the daemons think so.
func (t *turn) describeAwaited() string {
	var parts, seen []string
	for _, v := range slices.Concat(votersIn(t.Cluster.Remaining), t.Claim.Record.voters()) {
		id := v.Instance
		isHere := id == t.Self.ID || id == t.Self.Address || memberOf(t.Cluster.Remaining, id).Applied > 0
		if isHere || slices.Contains(seen, id) || t.Group.Terminated(id) == Yes {
			continue
		}
		seen = append(seen, id)
		switch in, _ := t.Group.Instance(id); {
		case in.State == InstanceStopped:
			parts = append(parts, id+" is stopped")
		case in.State != InstanceRunning:
			parts = append(parts, "EC2 does not describe "+id)
		case in.Unhealthy && t.isSilent(id):
			parts = append(parts, id+" fails EC2's status checks")
		case in.Unhealthy || !t.isSilent(id):
			parts = append(parts, id+" runs")
		case in.Launching:
			parts = append(parts, "the group may not check "+id+" until its launch has timed out")
		default:
			parts = append(parts, id+" passes EC2's status checks")
		}
	}
	if len(parts) == 0 {
		return "the quorum may return"
	}
	return "the quorum may return, because " + strings.Join(parts, ", and ")
}
