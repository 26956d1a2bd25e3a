package states

import (
	"cmp"
	"fmt"
	"time"
)

// abandonAfter returns how long a launch that cannot succeed is kept before it is abandoned. The cause may pass, but
// a rollout with wrong settings is undone only after a launch has failed. A wrong decision costs one more launch.
func (t *turn) abandonAfter() time.Duration {
	if len(t.Existing) > 0 { // the operator of a migration needs the instance to find what blocks it
		return 15 * time.Minute
	}
	return 2 * time.Minute
}

// cannotServe returns why this instance cannot become a healthy voter, if the cause is on this instance, so that
// another instance may succeed. It is empty while the first majority may still form, because every instance waits for
// the same one; while a cluster has no quorum; while a learner receives its data, however long that takes; and for a
// voter, because only the leader knows whether the quorum needs it.
func (t *turn) cannotServe() string {
	switch {
	case t.Disk.State == DiskUnknown && t.Disk.Error != "":
		return t.Disk.Error
	case t.claimFailed():
		return tooFewLeft
	case t.isDispensable() && t.reachesNoMember():
		return "no member of the cluster accepts or refuses its connections"
	case t.State == Discovering || t.State == Bootstrapping || t.Cluster.Known == No:
		return ""
	case t.Cluster.Known != Yes && (t.Disk.Joined || t.Disk.State == DiskMember): // a founder votes before its record says so
		return ""
	}
	if me, listed := t.Cluster.Member(t.Disk.Member); listed && me.isVoter() {
		return ""
	}
	if self, _ := t.Group.Instance(t.Self.ID); self.Unhealthy && !t.Disk.Joined { // the leader removes a learner that takes long
		return "the group has marked this instance unhealthy"
	}
	if p := &t.Process; p.Exits >= failedStarts && (p.Running != Yes || t.Now.Sub(p.Started) < startTimeout) {
		return fmt.Sprintf("etcd exited %d times in a row: %s", p.Exits, cmp.Or(p.Refused, p.Detail))
	}
	if clusters := t.runningClusters(); t.State == Joining && t.Disk.State == DiskEmpty && len(clusters) == 1 {
		return cmp.Or(t.notInstalled(clusters[0].ClusterVersion), t.harmsCluster())
	}
	return ""
}

// isDispensable reports whether this instance has no data, and no cluster is to start on it.
func (t *turn) isDispensable() bool {
	isEmpty := t.Disk.State == DiskEmpty && !t.Disk.SetAside && len(t.Aside.Directories) == 0
	return isEmpty && t.State != Bootstrapping && !t.Claim.Record.Has(t.Self.ID)
}

// reachesNoMember reports whether members of a formed cluster run, and all are silent for this
// instance, as if its certificates or security group were wrong. If they are too few for a quorum, or
// one hangs and nothing shows a quorum, the instance stays to report that.
func (t *turn) reachesNoMember() bool {
	r, silent := &t.Claim.Record, 0
	for i := range t.Peers {
		p := &t.Peers[i]
		switch in, _ := t.Group.Instance(p.InstanceID); {
		case !r.Has(p.InstanceID):
		case p.Answers != Unknown:
			return false
		case !in.Unhealthy: // else it is silent for the next instance too
			silent++
		}
	}
	isOutage := !t.Group.mayReachQuorum(r.voters()) || (len(t.hungVoters()) > 0 && t.signOfQuorum() == "")
	return t.State == Discovering && r.State == ClaimFormed && silent > 0 && !isOutage
}

// handleHook keeps the instance in its hook for as long as that is useful. A launch is complete once the member is a
// healthy voter. So tools that replace one instance after the other wait for the cluster without knowing of it.
func (t *turn) handleHook(v *verdict) {
	problem, hold := "", holdsNothing
	if t.Group.Hook.Holds == Launching && t.State != Leaving {
		problem = t.cannotServe()
	}
	if t.Group.Hook.Holds == Terminating {
		hold = t.terminationHold(v.done)
	}
	t.unjoinable.advance(t.Now, problem != "")
	t.groupEnding.advance(t.Now, hold == holdsLastServer)
	switch t.Group.Hook.Holds {
	case NotHeld:
		if t.Ending.Terminating == Yes && !v.done { // Auto Scaling is eventually consistent, so a hook may hold the instance all the same
			atMost(&v.needs.Group, slow)
		}
	case Launching:
		t.handleLaunch(v, problem)
	case Terminating:
		t.handleTermination(v, hold)
	case Warming: // it joins when it leaves the pool, and the launching hook holds it again then
		v.commands = append(v.commands, CompleteHook{Hook: Warming, Why: "the instance enters the warm pool"})
	}
}

func (t *turn) handleLaunch(v *verdict, problem string) {
	if t.State == Leaving {
		return // the launch does not matter any more
	}
	atMost(&v.needs.Group, slow)
	switch waiting := t.launchWaits(); {
	case t.isSpare() && t.keepsOwnVoters(): // else it is about to replace one of them
		v.commands = append(v.commands, CompleteHook{Hook: Launching, Why: "the migration has no room for another voter"})
	case waiting == "":
		v.commands = append(v.commands, CompleteHook{Hook: Launching, Why: "the member is a healthy voter"})
	case t.isUnwanted():
		v.commands = append(v.commands, CompleteHook{Hook: Launching, Why: "the desired capacity is 0"})
	case t.unjoinable.hasLasted(t.Now, t.abandonAfter()):
		v.commands = append(v.commands, CompleteHook{Hook: Launching, Abandon: true, Why: problem})
	default:
		v.why += "; launch not complete: waiting " + waiting
		// The leader publishes the records itself, and only with the group as it was after it had read the zone. If it read both again
		// and again, that would never be so.
		if t.DNS.Configured && t.Local().Serves() && t.State != LeadingHousekeeping {
			atMost(&v.needs.Zone, paceAfter(t.Now.Sub(t.entered)))
		}
		v.needs.Wide = true
		t.heartbeat(v)
	}
}

// isUnwanted reports whether the group is scaled to 0, as CloudFormation and Terraform do before
// they delete it. A scale-in may wait for a launch, so the daemon completes it. It does not abandon
// it, because that may skip the terminating hook, which holds an instance until its data is safe.
func (t *turn) isUnwanted() bool {
	at := t.Group.Hook.Unwanted
	return !at.IsZero() && t.Now.Sub(at) <= staleGroup
}

// abandonDeadLaunches ends the launches of terminated instances. Auto Scaling checks no health before
// an instance is in service, so it would wait for the hook's timeout. Every daemon does it, because
// the first cluster has no leader yet. The leader also ends the launch of a voter that does not serve.
func (t *turn) abandonDeadLaunches(v *verdict) {
	for i := range t.Group.Instances {
		switch in := &t.Group.Instances[i]; {
		case !in.Launching || in.OtherRegion:
		case t.Group.Terminated(in.ID) == Yes:
			v.commands = append(v.commands, AbandonLaunch{ID: in.ID})
			return
		case t.failsAsVoter(in.ID):
			v.commands = append(v.commands, AbandonLaunch{ID: in.ID, Why: "its member votes, but the leader has had no healthy response on its client port for " + t.abandonAfter().String()})
			return
		}
	}
}

// failsAsVoter reports whether a new voter stays unhealthy, and all others are healthy and a quorum.
// Its own daemon may find nothing wrong, as if a security group closes its client port.
func (t *turn) failsAsVoter(id string) bool {
	c := &t.Cluster
	if t.State != LeadingHousekeeping || !t.hasMemberFacts() || !t.hasCurrentGroup() {
		return false
	}
	m := memberOf(c.Members, id)
	hasFailed := m.isVoter() && m.Health == No && t.Now.Sub(m.Unhealthy) >= t.abandonAfter() && !t.followsSlowly(&m)
	isUnlocked := c.Upgrade.Known == Yes && c.Upgrade.Lock.Owner == ""
	n, healthy := c.Voters()
	return hasFailed && isUnlocked && healthy == n-1 && c.hasQuorum()
}

// launchWaits returns what the launch waits for; empty if for nothing. It waits for its own upgrade if that is
// possible. If the group has launched one instance more than it wants, the upgrade starts only after the old instance
// is terminated.
func (t *turn) launchWaits() string {
	n, _ := t.Cluster.Voters()
	next, _ := t.nextUpgrade()
	canUpgrade := next.To.Known() && n == t.Group.Desired && t.Cluster.Upgrade.Halted.Owner == ""
	switch me, _ := t.Cluster.localMember(); {
	case t.Now.Sub(t.Cluster.Asked) > staleMembers: // it may have been removed while it hung
		return "for the member to be a healthy voter"
	case !t.servesAsVoter() || me.Health != Yes:
		return "for the member to be a healthy voter"
	case t.awaitsPublication() && t.Now.Sub(t.Group.Hook.Since) < publishTimeout:
		return "for DNS to list the member"
	case t.holdsUpgradeLock():
		return "for the upgrade to etcd " + t.Cluster.Upgrade.Lock.Goal()
	case canUpgrade && t.Now.Sub(t.wantedSince()) < startTimeout:
		return "for the upgrade to etcd " + next.Goal()
	}
	return ""
}

// awaitsPublication reports whether DNS lacks this instance, and the leader may be able to add it.
func (t *turn) awaitsPublication() bool {
	if !t.DNS.Configured || t.published(t.Self.Address) || t.inTheWay(t.recordName(), "A") != nil {
		return false
	}
	return t.DNS.Known != Yes || t.claimIsUnread() || t.claimIsOurs()
}

// hold is why the terminating hook keeps an instance, or does not.
type hold uint8

const (
	holdsNothing    hold = iota // the daemon leaves the hook alone
	holdsUnsaved                // its data is still to be archived, or restored
	holdsOnlyCopy               // a recovery is to start with its data
	holdsUnclaimed              // only the claim can show whether one is
	holdsStopped                // its server has stopped for good
	holdsLastServer             // the cluster ends with the group
	holdsSurvivor               // the quorum is lost, perhaps for good
	holdsMember                 // its member is still to leave
	holdsUnhealthy              // its member has failed to leave, and the hook may time out
)

func (t *turn) terminationHold(isDone bool) hold {
	switch {
	case t.Ending.Terminating != Yes:
		return holdsNothing
	case isDone && !t.Ending.hasTime(t.Now): // the hook ends by itself without heartbeats
		return holdsNothing
	case t.archivesLast(), t.awaitsFinalState(), t.savesAside(), t.mustSetAside(), t.startsRestored():
		return holdsUnsaved
	case t.hasOnlyCopy():
		return holdsOnlyCopy
	case t.mayHaveOnlyCopy():
		return holdsUnclaimed
	case t.Process.Running == No && !t.mustRestart():
		return holdsStopped
	case t.endsWithGroup():
		return holdsLastServer
	case t.quorumTerminated(), len(t.hungVoters()) > 0:
		return holdsSurvivor
	case t.isHealthyMember() || t.Now.Sub(t.Group.Hook.Since) < leaveTimeout:
		return holdsMember
	}
	return holdsUnhealthy
}

// handleTermination keeps the instance until its server has stopped, and so has left its cluster.
func (t *turn) handleTermination(v *verdict, h hold) {
	if h == holdsNothing {
		return
	}
	atMost(&v.needs.Group, slow)
	switch h {
	case holdsUnhealthy:
		return
	case holdsStopped:
		v.commands = append(v.commands, CompleteHook{Hook: Terminating, Why: v.why})
		v.done = false
		return
	case holdsLastServer: // the hook may have held the instance for hours before, so the timeout starts now
		if t.groupEnding.hasLasted(t.Now, leaveTimeout) {
			v.commands = append(v.commands, CompleteHook{Hook: Terminating, Why: "the desired capacity is 0"})
			return
		}
	case holdsOnlyCopy:
		v.report(TerminationUnsafe, "this instance is being terminated, and has the only copy of the cluster's data, "+
			"in kept/ or set-aside/: copy it to another machine")
	case holdsUnclaimed:
		atMost(&v.needs.Zone, medium)
	case holdsSurvivor:
		v.report(TerminationUnsafe, "this instance is being terminated, and the cluster has lost its quorum: "+
			"copy the data directory to another machine, and restore from it")
	default:
	}
	if !v.done { // a daemon that exits would not send it
		t.heartbeat(v)
	}
}

// mayHaveOnlyCopy reports whether a termination still waits for the claim, which shows whether a
// recovery needs the data that is set aside. A daemon that has just started has not read it.
func (t *turn) mayHaveOnlyCopy() bool {
	aside := t.Disk.State == DiskEmpty && (t.Disk.SetAside || len(t.Aside.Directories) > 0)
	return aside && t.claimIsUnread() && t.Now.Sub(t.entered) < leaveTimeout
}

// heartbeat sends a heartbeat at once, because most of the timeout may have passed before this daemon was installed. It
// repeats that after each third of the timeout, so that a lost call can be repeated in time.
func (t *turn) heartbeat(v *verdict) {
	h := &t.Group.Hook
	if t.Now.Sub(h.Beat) >= h.Timeout/3 {
		v.commands = append(v.commands, HookHeartbeat{Hook: h.Holds})
	}
}
