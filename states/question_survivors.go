package states

import (
	"slices"
	"time"
)

// launchedTogether is the time within which Auto Scaling launches the instances of one activity.
const launchedTogether = 10 * time.Second

// olderInstance names a running instance that was launched before this one, and that the group has
// not given up. It may be a member whose server does not start, and that the claim does not list. If
// it has no data, it restores the cluster itself.
func (t *turn) olderInstance() string {
	self, _ := t.Group.Instance(t.Self.ID)
	for i := range t.Group.Instances {
		in := &t.Group.Instances[i]
		if in.mayBeSurvivor() && in.wasLaunchedBefore(&self) {
			return in.ID
		}
	}
	return ""
}

// mayBeSurvivor reports whether an instance runs, and the group has not given it up.
func (in *Instance) mayBeSurvivor() bool {
	return in.Up() && (in.InGroup || in.Leaving) && !in.Unhealthy
}

func (in *Instance) wasLaunchedBefore(other *Instance) bool {
	return !in.Launched.IsZero() && other.Launched.Sub(in.Launched) > launchedTogether
}

// holder names a running instance whose daemon reports data. If the claim lacks it, it may have joined
// while the claim could not be written. Launch times do not show that: this instance may be older, and
// have lost its disk.
func (t *turn) holder() string {
	for _, id := range t.Holders.Instances {
		if in, _ := t.Group.Instance(id); in.mayBeSurvivor() {
			return id
		}
	}
	return ""
}

// listingWait is how long a voter needs to list itself in the claim. After an outage, its requests
// pause for up to 30 s.
const listingWait = time.Minute

// waitsForHolders reports whether an instance with data may not have shown itself yet. The other daemons
// must have been queried since a server last responded. One whose status port is closed needs time
// to list itself in the claim: see [turn.listSelfInClaim].
func (t *turn) waitsForHolders() bool {
	quietSince := later(t.entered, t.LastServer)
	isOutdated := t.Holders.At.Before(quietSince) || t.Now.Sub(t.Holders.At) > 2*slow
	mayListItself := t.youngerMayHaveData() && t.Now.Sub(later(quietSince, t.claimHidden)) < listingWait
	return t.State == Discovering && (isOutdated || mayListItself)
}

// youngerMayHaveData reports whether an instance was launched after this one, and its daemon has not
// reported an empty disk. It may be a member that the claim lacks.
func (t *turn) youngerMayHaveData() bool {
	self, _ := t.Group.Instance(t.Self.ID)
	return slices.ContainsFunc(t.Group.Instances, func(in Instance) bool {
		return in.mayBeSurvivor() && self.wasLaunchedBefore(&in) && !slices.Contains(t.Holders.Empty, in.ID)
	})
}

// stoppedInstance names a stopped instance that the group has not given up. The claim lacks a voter
// that has joined while Route53 or S3 was down. Auto Scaling marks such an instance unhealthy within minutes.
func (g *Group) stoppedInstance() string {
	for i := range g.Instances {
		if in := &g.Instances[i]; in.State == InstanceStopped && in.InGroup && !in.Unhealthy {
			return in.ID
		}
	}
	return ""
}
