package fault

import (
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/result"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// keepsQuorum reports whether the cluster can lose the data of this instance for good. Without a quorum of the data no daemon can do
// anything.
func (f *Injector) keepsQuorum(n *world.Node) bool {
	return f.quorumWithout(n, func(*world.Node) bool { return true })
}

// keepsQuorumLater is keepsQuorum for the time when all instances that are leaving have left.
func (f *Injector) keepsQuorumLater(n *world.Node) bool {
	return f.quorumWithout(n, func(other *world.Node) bool {
		in, ok := f.world.Cloud.Instance(other.ID)
		return ok && in.State == awsfake.Running && in.Lifecycle == "InService" && f.world.Now >= other.MayEndUntil
	})
}

func (f *Injector) quorumWithout(n *world.Node, stays func(*world.Node) bool) bool {
	c := f.world.Served()
	if c == nil || n == nil {
		return false
	}
	kept, voters := 0, 0
	for _, m := range c.Members() {
		if m.Learner {
			continue
		}
		voters++
		if other := f.world.Node(m.Name); other != nil && other != n && other.HoldsMember(c, m.ID) && stays(other) {
			kept++
		}
	}
	return kept >= states.Quorum(voters)
}

// keepsData is the drawFunc of faults that destroy data. Most of them keep a quorum of it; a few are reckless. A fault is rarer if the
// quorum depends on instances that are leaving.
func keepsData(f *Injector, s *plan.Random, e *plan.Fault) bool {
	n := f.world.RunningNode(e.Node)
	if f.keepsQuorum(n) {
		return f.keepsQuorumLater(n) || s.Chance(0.3)
	}
	chance := 0.005
	if f.world.Served() == nil {
		chance = 0.5
	}
	e.Reckless = s.Chance(chance)
	return e.Reckless
}

// terminate lets Auto Scaling terminate the instance and launch another.
func terminate(f *Injector, n *world.Node, e plan.Fault) {
	if e.Reckless || f.keepsQuorum(n) {
		f.record(e)
		n.Terminate()
	}
}

func spotNotice(f *Injector, n *world.Node, e plan.Fault) {
	if e.Reckless || f.keepsQuorum(n) {
		f.record(e)
		n.MayEndUntil = f.world.Now + 2*time.Minute
		f.world.Cloud.InterruptSpot(n.ID, 2*time.Minute)
	}
}

// warn changes what the metadata service announces. A rebalance recommendation stays for the life of the instance.
func warn(f *Injector, n *world.Node, e plan.Fault) {
	cloud := f.world.Cloud
	if !f.begin(n, e, func() { cloud.ScheduleEvent(n.ID, "", 0) }) {
		return
	}
	if e.What == "rebalance" {
		cloud.RecommendRebalance(n.ID)
	} else {
		cloud.ScheduleEvent(n.ID, e.What, time.Duration(e.For))
	}
}

func failHealth(f *Injector, n *world.Node, e plan.Fault) {
	if e.Reckless || f.keepsQuorum(n) {
		f.record(e)
		n.MayEndUntil = f.world.Now + time.Minute
		f.world.Cloud.FailHealthCheck(n.ID, time.Duration(e.For))
	}
}

func reboot(f *Injector, n *world.Node, e plan.Fault) {
	f.record(e)
	f.reboot(n)
}

// rebootAll is a power cut, or a patch day.
func rebootAll(f *Injector, _ *world.Node, e plan.Fault) {
	f.record(e)
	for _, n := range f.world.Running() {
		f.reboot(n)
	}
}

func (f *Injector) reboot(n *world.Node) {
	_, _ = f.world.Cloud.EC2(world.Operator).RebootInstances(context.Background(), &ec2.RebootInstancesInput{InstanceIds: []string{n.ID}})
}

// endInstance terminates an instance without its group, so that no lifecycle hook delays it.
func (f *Injector) endInstance(n *world.Node) {
	_, _ = f.world.Cloud.EC2(world.Operator).TerminateInstances(context.Background(), &ec2.TerminateInstancesInput{InstanceIds: []string{n.ID}})
}

// shutsDown lets the guest stop its services before its next stop or termination, as it does when
// a person asks EC2 for that. Outside the tier of the guarantees, its host can fail instead.
func (f *Injector) shutsDown(n *world.Node) {
	n.ShutsDown = f.world.Plan.Tier == plan.Guarantees || plan.NewRandom(f.world.Plan.Seed, "shutdown/"+n.ID).Chance(0.6)
}

// stopInstance stops an instance and starts it later, with its disk or an empty one, as an instance
// store is. Its group terminates it unless it is back before the next health check.
func stopInstance(f *Injector, n *world.Node, e plan.Fault) {
	if !e.Reckless && !f.keepsQuorum(n) {
		return
	}
	f.record(e)
	if e.What != diskLost {
		f.shutsDown(n)
	}
	f.stopFor(n, time.Duration(e.For))
	if e.What == diskLost {
		n.RejoinGoal = result.EmptyRejoined
		n.DataDamaged = false
		n.DiskLost = true
		f.world.At(time.Second, func() { f.world.Etcd.LoseDisk(n.ID) })
	}
}

func (f *Injector) stopFor(n *world.Node, lasts time.Duration) {
	n.MayEndUntil = f.world.Now + lasts + time.Minute
	_, _ = f.world.Cloud.EC2(world.Operator).StopInstances(context.Background(), &ec2.StopInstancesInput{InstanceIds: []string{n.ID}})
	f.world.Lasts(max(world.ShutdownDelay+time.Second, lasts), func() { f.startInstance(n.ID) })
}

// startInstance starts a stopped instance, once it has stopped.
func (f *Injector) startInstance(id string) {
	if in, ok := f.world.Cloud.Instance(id); ok && in.State == awsfake.Stopping {
		f.world.At(time.Second, func() { f.startInstance(id) })
		return
	}
	_, _ = f.world.Cloud.EC2(world.Operator).StartInstances(context.Background(), &ec2.StartInstancesInput{InstanceIds: []string{id}})
}

const diskLost = "disk lost"

func drawStop(f *Injector, s *plan.Random, e *plan.Fault) bool {
	if s.Chance(0.3) {
		e.What = diskLost
	}
	return keepsData(f, s, e)
}

// Who notices that an instance hangs.
const (
	statusCheck = "status check fails"
	unnoticed   = "status check passes"
)

// HangInstance lets an instance hang until it is terminated or rebooted. If noticed is set, its
// status check fails too.
func HangInstance(n *world.Node, noticed bool) { breakInstance(n, awsfake.Hangs, noticed) }

// CutPower lets the host of an instance die for good. Its status check fails.
func CutPower(n *world.Node) { breakInstance(n, awsfake.Dead, true) }

func breakInstance(n *world.Node, how awsfake.Guest, noticed bool) {
	cloud := n.World.Cloud
	n.Hang()
	cloud.Break(n.ID, how)
	var fail func()
	fail = func() { // again and again, because AWS recovers when the faults end
		if in, _ := cloud.Instance(n.ID); in.Guest != awsfake.Works && !n.Terminated {
			cloud.FailHealthCheck(n.ID, time.Hour)
			n.World.At(10*time.Second, fail)
		}
	}
	if noticed {
		fail()
	}
}

// isNoticed reports whether the status check of a broken instance fails. It always does in the tier
// of the guarantees, and if no daemon would have the instance replaced.
func (f *Injector) isNoticed(n *world.Node) bool {
	w := f.world
	return w.Plan.Tier == plan.Guarantees || w.ReplaceAfter() == 0 || plan.NewRandom(w.Plan.Seed, "noticed/"+n.ID).Chance(0.6)
}

// hangInstance does not end with the other faults: the instance must be replaced.
func hangInstance(f *Injector, n *world.Node, e plan.Fault) {
	if e.Reckless || f.keepsQuorum(n) {
		f.record(e)
		HangInstance(n, e.What == statusCheck || f.world.ReplaceAfter() == 0)
	}
}

func drawHang(f *Injector, s *plan.Random, e *plan.Fault) bool {
	e.What = statusCheck
	if f.world.Plan.Tier != plan.Guarantees && f.world.ReplaceAfter() > 0 && s.Chance(0.5) {
		e.What = unnoticed
	}
	return keepsData(f, s, e)
}

// freezeInstance is a virtual machine that is suspended, and then continues with what it knew before.
func freezeInstance(f *Injector, n *world.Node, e plan.Fault) {
	possible := n.Daemon.Agent != nil && !n.Daemon.Paused && (e.Reckless || f.keepsQuorum(n))
	if !possible || !f.begin(n, e, func() { hang(n, false) }) {
		return
	}
	hang(n, true)
	n.Daemon.Pause(time.Duration(e.For), func() {})
	n.MayEndUntil = f.world.Now + time.Duration(e.For) + time.Minute
	f.world.Cloud.FailHealthCheck(n.ID, time.Duration(e.For))
}

// shutDownSlowly lets terminated guests run on for Size seconds.
func shutDownSlowly(f *Injector, _ *world.Node, e plan.Fault) {
	if f.begin(nil, e, nil) {
		f.world.Cloud.ShutDownSlowly(time.Duration(e.Size)*time.Second, time.Duration(e.For))
	}
}

func drawShutdown(_ *Injector, s *plan.Random, e *plan.Fault) bool {
	e.Size = 15 + s.Below(int(awsfake.ForceAfter.Seconds()))
	return true
}
