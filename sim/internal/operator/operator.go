// Package operator is the person on call. He reads the reports of the daemons, and follows their
// remedies with the real code of the commands. He knows nothing of the world that status does not show.
package operator

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/world"
	"github.com/etcd-appliance/etcd-appliance/states"
)

const (
	lookEvery = 30 * time.Second
	// actAfter is how long a remedy must stand, because the daemons may still be at work.
	actAfter = 2 * time.Minute
	// patience is how long he watches a command that waits.
	patience = 4 * time.Minute
	// rebootTakes is how long the remedy tells him to wait for a reboot.
	rebootTakes = 6 * time.Minute
)

// followed are the remedies that he can carry out, the most urgent first.
var followed = []states.Action{
	states.Abandon, states.AbandonAll, states.Revive, states.Terminate, states.Approve, states.Adopt,
	states.Recover, states.RestoreLatest, states.RestoreBackup, states.CheckOthers, states.Return,
}

// OnCall is an operator who has been paged.
type OnCall struct {
	world    *world.World
	random   *plan.Random
	hands    *Hands
	since    map[advice]time.Duration // when he first saw it
	rebooted map[string]time.Duration // when he did
	backup   *etcdfake.Backup         // nil if he has none
	repairs  bool                     // he can reboot a machine that hangs
	gone     bool
}

// advice is a remedy, and the instance whose daemon names it.
type advice struct {
	states.Remedy
	from       *world.Node
	isConflict bool // a report of claim_conflict, which a cluster that serves can have
}

// Page calls an operator, who acts until he is dismissed.
func Page(w *world.World) *OnCall {
	random := plan.NewRandom(w.Plan.Seed, "operator")
	o := &OnCall{world: w, random: random, hands: NewHands(w, random), rebooted: map[string]time.Duration{}, repairs: random.Chance(0.5)}
	if served := w.Served(); random.Chance(0.7) && served != nil && !w.Plan.Old { // restored data needs etcd 3.1
		o.backup = served.Backup(int64(random.Below(100)))
	}
	w.At(0, o.look)
	return o
}

// IsBusy reports whether he is still typing, or waits for a command.
func (o *OnCall) IsBusy() bool { return o.hands.IsBusy() || len(o.world.Errands()) > 0 }

// Dismiss sends him back to sleep.
func (o *OnCall) Dismiss() { o.gone = true }

func (o *OnCall) look() {
	if o.gone {
		return
	}
	o.world.At(lookEvery, o.look)
	for _, e := range o.world.Errands() {
		if o.world.Now-e.Begun > patience {
			e.Interrupt()
		}
	}
	due := o.read()
	for _, action := range followed {
		due := slices.DeleteFunc(slices.Clone(due), func(a advice) bool { return a.Action != action })
		if len(due) > 0 && !o.IsBusy() {
			o.follow(due[o.random.Below(len(due))])
			clear(o.since)
			return
		}
	}
}

// read returns the advice that has stood for long enough.
func (o *OnCall) read() (due []advice) {
	since := map[advice]time.Duration{}
	for _, n := range o.world.Nodes {
		for _, r := range shown(n) {
			a := advice{r.Remedy(), n, r.Code == states.ClaimConflict}
			first, seen := o.since[a]
			if since[a] = o.world.Now; seen {
				since[a] = first
			}
			if o.world.Now-since[a] >= actAfter {
				due = append(due, a)
			}
		}
	}
	o.since = since
	return due
}

// shown returns the reports that status shows for an instance.
func shown(n *world.Node) []states.Report {
	switch {
	case n.Terminated:
	case n.On:
		return n.Daemon.Reported()
	case n.Hung && !slices.ContainsFunc(n.World.Running(), explainsOutage):
		return []states.Report{states.Silence(n.ID)}
	}
	return nil
}

// explainsOutage reports whether a daemon has a remedy for hung voters, which status shows first.
func explainsOutage(n *world.Node) bool {
	return slices.ContainsFunc(n.Daemon.Reported(), func(r states.Report) bool {
		action := r.Remedy().Action
		isOutage := r.Code == states.QuorumLost || r.Code == states.BootstrapBlocked
		return isOutage && (action == states.Wait || action == states.Abandon || action == states.AbandonAll)
	})
}

func (o *OnCall) follow(a advice) {
	w, on := o.world, a.from
	if named := w.Node(a.Instance); named != nil && named.On {
		on = named
	}
	w.Trace.Say("", "the operator follows the remedy %s", a.Action)
	serves := slices.ContainsFunc(w.Running(), (*world.Node).Serves)
	switch {
	case a.Action == states.Revive, a.Action == states.Terminate:
		o.repairOrTerminate(a.Instance)
	case a.Action == states.Return:
		o.returnOrTerminate(a.Instance)
	case a.Action == states.Approve:
		o.run(on, &world.Order{})
	case a.Action == states.Adopt:
		on.LoseRecord(etcdfake.Absent)
	case a.Action == states.Abandon, a.Action == states.AbandonAll:
		o.run(on, &world.Order{Recover: a.Action == states.Abandon, Abandons: true})
	case a.Action == states.Recover:
		o.run(on, &world.Order{Recover: true})
	case serves && !a.isConflict: // the other remedies say that they are for a cluster that does not
	case a.Action == states.CheckOthers:
		o.run(on, &world.Order{Recover: true})
	case a.Action == states.RestoreLatest:
		o.run(on, &world.Order{})
	case o.backup != nil:
		o.run(on, &world.Order{Backup: o.backup})
	default:
		o.startEmpty()
	}
}

// run types a command, and follows the remedy that it names if it refuses.
func (o *OnCall) run(on *world.Node, order *world.Order) {
	o.hands.Type(on, order, func(e *world.Errand) {
		var refusal *operation.Refusal
		switch {
		case !on.On || o.gone:
		case errors.Is(e.Err, operation.ErrRepeated): // he adds --again, as it says, and types that only once
			again := *order
			again.Request.Again = true
			o.hands.begin(0, on, &again, nil, nil)
		case errors.Is(e.Err, operation.ErrMayServe): // accepting the risk is the harder case for the daemons
			anyway := *order
			anyway.Abandons = true
			o.run(on, &anyway)
		case errors.As(e.Err, &refusal) && refusal.Next.Action != "":
			o.follow(advice{Remedy: refusal.Next, from: on})
		}
	})
}

func (o *OnCall) repairOrTerminate(id string) {
	switch at, hasRebooted := o.rebooted[id]; {
	case o.repairs && !hasRebooted:
		o.rebooted[id] = o.world.Now
		_, _ = o.world.Cloud.EC2(world.Operator).RebootInstances(context.Background(), &ec2.RebootInstancesInput{InstanceIds: []string{id}})
	case hasRebooted && o.world.Now-at < rebootTakes:
	default:
		replace(o.world, id)
	}
}

// replace sends the request of etcd-appliance replace, after which the hook still holds the instance.
// It ignores errors, as terminate does.
func replace(w *world.World, id string) {
	in, _ := w.Cloud.Instance(id)
	_, _ = w.Cloud.AutoScaling(world.Operator).In(in.Region()).TerminateInstanceInAutoScalingGroup(context.Background(),
		&autoscaling.TerminateInstanceInAutoScalingGroupInput{InstanceId: &id, ShouldDecrementDesiredCapacity: aws.Bool(false)})
}

// returnOrTerminate takes an instance out of standby. One that was detached has a replacement.
func (o *OnCall) returnOrTerminate(id string) {
	w := o.world
	in, _ := w.Cloud.Instance(id)
	if in.Lifecycle == "Standby" {
		_, _ = w.Cloud.AutoScaling(world.Operator).ExitStandby(context.Background(), &autoscaling.ExitStandbyInput{ // as in terminate
			AutoScalingGroupName: &in.Group, InstanceIds: []string{id},
		})
	} else if n, healthy, _ := w.Served().Voters(); in.Lifecycle == "" && healthy == n {
		terminate(o.world, id)
	}
}

// terminate ignores errors: the instance can be in another state by now, and then he looks again.
func terminate(w *world.World, id string) {
	client := w.Cloud.EC2(world.Operator)
	if in, ok := w.Cloud.Instance(id); ok {
		client = client.In(in.Region())
	}
	_, _ = client.TerminateInstances(context.Background(), &ec2.TerminateInstancesInput{InstanceIds: []string{id}})
}

// startEmpty follows docs/recovery.md#start-an-empty-cluster: first every instance with data is replaced.
func (o *OnCall) startEmpty() {
	hasData := false
	for _, n := range o.world.Nodes {
		if !n.Terminated && n.Etcd.DiskState() != states.DiskEmpty {
			hasData = true
			terminate(o.world, n.ID)
		}
	}
	if !hasData {
		o.world.StartEmpty()
	}
}
