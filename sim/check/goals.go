package check

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	r53types "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// goals is what the checks remember to see whether a goal is reached.
type goals struct {
	removing time.Duration       // when a removal was last requested
	ledBy    uint64              // the leader then; 0 if another has led since
	stalled  bool                // the cluster has no quorum
	version  states.MinorVersion // cluster version, last seen
	closed   uint64              // the cluster whose claim was last seen as formed
}

// reachedOnce counts a goal that lasts, once in a run.
func (c *Checker) reachedOnce(g result.Goal) { c.world.Result.Coverage.Goals[g] = 1 }

// Ended is called when a daemon crashes or is killed.
func (c *Checker) Ended(p *world.Daemon) {
	w, n := c.world, p.Node
	cluster := w.Served()
	if cluster == nil {
		return
	}
	if cluster.JoinOwner() == n.ID {
		w.Reached(result.LockOwnerDied)
	}
	if cluster.UpgradeOwner() == n.ID {
		w.Reached(result.UpgradeOwnerDied)
	}
	for _, m := range cluster.Members() {
		if m.Address == n.Address && !m.Started() && !n.Etcd.Running() {
			w.Reached(result.GhostLeft)
		}
	}
}

// zoneGoals are those of a change of Route53 by a daemon.
func (c *Checker) zoneGoals(in *route53.ChangeResourceRecordSetsInput, err error) {
	if errors.Is(err, context.DeadlineExceeded) && c.tookPlace(in) {
		c.world.Reached(result.ClaimAnswerLost)
	}
	for i := range in.ChangeBatch.Changes {
		c.recordGoals(&in.ChangeBatch.Changes[i], err)
	}
}

func (c *Checker) recordGoals(change *r53types.Change, err error) {
	w, set := c.world, change.ResourceRecordSet
	switch {
	case change.Action == r53types.ChangeActionDelete:
	case err == nil && string(set.Type)+" "+aws.ToString(set.Name) == w.History.Tampered:
		w.Reached(result.DNSRestored)
		w.History.Tampered = ""
	case set.Type != r53types.RRTypeTxt:
	case change.Action == r53types.ChangeActionCreate && err != nil && strings.Contains(err.Error(), "already exists"):
		w.Reached(result.ClaimRace)
	case err == nil && strings.Contains(aws.ToString(set.ResourceRecords[0].Value), "state=formed"):
		s := w.Served()
		if s == nil || s.ID() == c.goals.closed {
			return // every change of DNS writes the claim too, so that it fails if the claim has changed
		}
		c.goals.closed = s.ID()
		if w.Time().Sub(s.Served()) > 5*time.Minute {
			w.Reached(result.ClaimLate)
		}
	}
}

// tookPlace reports whether the zone has the records that a change was to create.
func (c *Checker) tookPlace(in *route53.ChangeResourceRecordSetsInput) bool {
	records := c.world.Cloud.Records(c.world.ZoneID)
	for _, change := range in.ChangeBatch.Changes {
		set := change.ResourceRecordSet
		if change.Action == r53types.ChangeActionDelete {
			continue
		}
		if !slices.ContainsFunc(records, func(r awsfake.RecordSet) bool {
			return r.Type == string(set.Type) && r.Name == aws.ToString(set.Name) && len(r.Values) == len(set.ResourceRecords) && r.Values[0] == aws.ToString(set.ResourceRecords[0].Value)
		}) {
			return false
		}
	}
	return true
}

// removalGoals are those of the removal of a member, right before it. It reports whether the member was added and never started.
func (c *Checker) removalGoals(by *world.Node, id uint64) (ghost bool) {
	cluster, m := c.memberOf(id)
	if m == nil {
		return false
	}
	c.goals.removing = c.world.Now
	c.goals.ledBy = cluster.Leader()
	if in, ok := c.world.Cloud.Instance(by.ID); ok && m.Key() == by.ID && strings.HasPrefix(in.Lifecycle, "Terminating") {
		c.world.Reached(result.LeftThroughHook)
	}
	return m.Learner && !m.Started()
}

// clusterGoals are those of a change of the cluster.
func (c *Checker) clusterGoals(served *etcdfake.Cluster) {
	w, g := c.world, &c.goals
	before := g.version
	g.version = served.Version()
	if before.Known() && !isFirstVersion(before) && before.Less(g.version) { // it rises when the last member was upgraded
		w.Reached(result.UpgradedAll)
		if before != w.Plan.Oldest() {
			w.Reached(result.UpgradedTwice)
		}
	}
	switch quorum := served.HasQuorum(); {
	case !quorum:
		g.stalled = true
	case g.stalled:
		g.stalled = false
		w.Reached(result.QuorumRegained)
	}
	if leader := served.Leader(); g.ledBy != 0 && leader != 0 && leader != g.ledBy && w.Now-g.removing < 10*time.Second {
		g.ledBy = 0
		w.Reached(result.LeaderMovedInRemoval)
	}
}

// lockGoal is the goal that is reached if the upgrade lock is changed so; result.Goals if none is.
func (c *Checker) lockGoal(n *world.Node, key effects.EtcdKey) result.Goal {
	cluster := c.world.Served()
	if cluster == nil || key.Key != effects.UpgradeLockKey || key.Value != "" {
		return result.Goals
	}
	lock := effects.ParseUpgrade(cluster.Key(key.Key))
	switch {
	case lock.Owner == "":
	case lock.Owner != n.ID:
		return result.UpgradeOwnerGone
	case n.Etcd.Running() && n.Etcd.Process().Inspect().Minor == lock.From:
		return result.UpgradeHandedBack
	}
	return result.Goals
}

// leaderGoals are those of a leader that gives its leadership away.
func (c *Checker) leaderGoals(n *world.Node) {
	metadata := c.world.Cloud.IMDS(n.ID)
	_, rebalance := metadata.Rebalance()
	warned := rebalance || metadata.Scheduled() != "[]"
	if cluster := c.world.Served(); cluster != nil && cluster.UpgradeOwner() == n.ID {
		c.world.Reached(result.UpgradeOfLeader)
	} else if warned && !ending(n) {
		c.world.Reached(result.WarnedLeaderMoved)
	}
}
