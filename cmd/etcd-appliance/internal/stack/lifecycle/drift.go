package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// The kinds of drift.
const driftIngress, driftHook, driftProcess, driftSize = "ingress", "hook", "process", "size"

// drift is a change outside the stack that matters for safety. CloudFormation compares only templates.
type drift struct {
	plan.Drift
	action plan.Action
	repair func(context.Context) error
}

// addDrift takes nil for a repair that is not safe. Only a file repairs anything, because update
// changes only what it names.
func (u *update) addDrift(kind, name, message string, action plan.Action, repair func(context.Context) error) {
	d := plan.Drift{Kind: kind, Name: name, Message: message, Repairs: repair != nil && u.request.IsWhole}
	u.drift = append(u.drift, drift{d, action, repair})
}

// repairs reports whether the command repairs a drift of any of these kinds.
func (u *update) repairs(kinds ...string) bool {
	return slices.ContainsFunc(u.drift, func(d drift) bool { return d.Repairs && slices.Contains(kinds, d.Kind) })
}

// isWhole reports whether a cluster is healthy, apart from the drift that a file repairs first.
func (u *update) isWhole(v *status.Survey) bool {
	if u.request.IsWhole {
		return v.IsWholeDespite(states.HookMissing, states.GroupSuspended)
	}
	return v.IsWhole()
}

func (u *update) planDrift(ctx context.Context) error {
	b, err := u.blueprintOf(ctx, u.stack)
	if err != nil || u.group == nil {
		return err
	}
	if err := u.findIngressDrift(ctx, b); err != nil {
		u.skip("whether the security groups have drifted: %v", err)
	}
	b.err = nil
	if err := u.findGroupDrift(ctx, b); err != nil {
		u.skip("whether the group has drifted: %v", err)
	}
	return nil
}

// declaredHook has the properties of a lifecycle hook in a template.
type declaredHook struct {
	Name       string `yaml:"LifecycleHookName"`
	Transition string `yaml:"LifecycleTransition"`
	Timeout    int32  `yaml:"HeartbeatTimeout"`
	Result     string `yaml:"DefaultResult"`
}

// declaredGroup has the properties of the group in a template.
type declaredGroup struct {
	Min     int32          `yaml:"MinSize"`
	Max     int32          `yaml:"MaxSize"`
	Desired int32          `yaml:"DesiredCapacity"`
	Hooks   []declaredHook `yaml:"LifecycleHookSpecificationList"`
}

func (u *update) findGroupDrift(ctx context.Context, b *blueprint) error {
	var wanted declaredGroup
	b.decode("Group", &wanted, "MinSize", "MaxSize", "DesiredCapacity", "LifecycleHookSpecificationList")
	if b.err != nil {
		return b.err
	}
	err := u.findHookDrift(ctx, wanted.Hooks) // they are repaired first, because the others can start a replacement
	u.findProcessDrift()
	if u.request.IsWhole && !u.changed(paramInstanceCount) { // see describeCapacity
		u.findSizeDrift(ctx, &wanted)
	}
	return err
}

func (u *update) findHookDrift(ctx context.Context, wanted []declaredHook) error {
	name := u.group.AutoScalingGroupName
	out, err := autoscaling.NewFromConfig(u.aws).DescribeLifecycleHooks(ctx, &autoscaling.DescribeLifecycleHooksInput{AutoScalingGroupName: name})
	if err != nil {
		return fmt.Errorf("read the lifecycle hooks: %w", err)
	}
	present := map[string]declaredHook{}
	for _, h := range out.LifecycleHooks {
		present[aws.ToString(h.LifecycleHookName)] = declaredHook{
			Name: aws.ToString(h.LifecycleHookName), Transition: aws.ToString(h.LifecycleTransition),
			Timeout: aws.ToInt32(h.HeartbeatTimeout), Result: aws.ToString(h.DefaultResult),
		}
	}
	for _, h := range wanted {
		h.Timeout, h.Result = cmp.Or(h.Timeout, 3600), cmp.Or(h.Result, "ABANDON") // the defaults of Auto Scaling
		put := func(ctx context.Context) error {
			_, err := autoscaling.NewFromConfig(u.aws).PutLifecycleHook(ctx, &autoscaling.PutLifecycleHookInput{
				AutoScalingGroupName: name, LifecycleHookName: &h.Name, LifecycleTransition: &h.Transition, HeartbeatTimeout: &h.Timeout, DefaultResult: &h.Result,
			})
			return err
		}
		if is, exists := present[h.Name]; !exists {
			u.addDrift(driftHook, h.Name, "the group lacks the lifecycle hook "+h.Name, plan.Add, put)
		} else if is != h {
			message := fmt.Sprintf("the lifecycle hook %s ends with %s after %d s, and the stack's with %s after %d s", h.Name, is.Result, is.Timeout, h.Result, h.Timeout)
			u.addDrift(driftHook, h.Name, message, plan.Modify, put)
		}
	}
	return nil
}

// findProcessDrift resumes processes only in a cluster that is seen healthy. An operator suspends them
// in an outage, to keep the group from terminating the last copies of the data.
func (u *update) findProcessDrift() {
	isSafe := u.seen != nil && u.seen.IsWholeDespite(states.HookMissing, states.GroupSuspended)
	for _, process := range effects.Suspended((*astypes.AutoScalingGroup)(u.group)) {
		message := "the group has suspended " + process
		if !isSafe {
			u.addDrift(driftProcess, process, message+", which may protect a cluster that is not seen healthy", plan.Modify, nil)
			continue
		}
		u.addDrift(driftProcess, process, message, plan.Modify, func(ctx context.Context) error {
			_, err := autoscaling.NewFromConfig(u.aws).ResumeProcesses(ctx, &autoscaling.ResumeProcessesInput{
				AutoScalingGroupName: u.group.AutoScalingGroupName, ScalingProcesses: []string{process},
			})
			return err
		})
	}
}

func (u *update) findSizeDrift(ctx context.Context, wanted *declaredGroup) {
	g := u.group
	low, high, desired := aws.ToInt32(g.MinSize), aws.ToInt32(g.MaxSize), aws.ToInt32(g.DesiredCapacity)
	if low == wanted.Min && high == wanted.Max && desired == wanted.Desired {
		return
	}
	message := fmt.Sprintf("the group's size is %d (%d to %d), and the stack's %d (%d to %d)", desired, low, high, wanted.Desired, wanted.Min, wanted.Max)
	obstacle := u.checkScaleIn(ctx, int(desired))
	if obstacle == nil && desired != wanted.Desired {
		obstacle = u.checkNoMigration(ctx, u.stack, g)
	}
	if obstacle != nil {
		u.addDrift(driftSize, g.name(), message+", but "+obstacle.Error(), plan.Modify, nil)
		return
	}
	u.addDrift(driftSize, g.name(), message, plan.Modify, func(ctx context.Context) error {
		_, err := autoscaling.NewFromConfig(u.aws).UpdateAutoScalingGroup(ctx, &autoscaling.UpdateAutoScalingGroupInput{
			AutoScalingGroupName: g.AutoScalingGroupName, MinSize: &wanted.Min, MaxSize: &wanted.Max, DesiredCapacity: &wanted.Desired,
		})
		return err
	})
}

func (u *update) describeDrift() {
	for i := range u.drift {
		u.ShowDrift(u.drift[i].Drift)
	}
	if len(u.drift) > 0 && !u.request.IsWhole {
		u.Show("Note", "update leaves drift alone, and apply repairs it: %sfile.md#drift", docs.Pages)
	}
}

// repairDrift returns once the cluster's status shows the repairs of the group.
func (u *update) repairDrift(ctx context.Context) error {
	for i := range u.drift {
		d := &u.drift[i]
		if !d.Repairs {
			continue
		}
		if !u.Stops() {
			if err := d.repair(ctx); err != nil {
				return refuse("run the command again", "%s, and the repair has failed: %w", d.Message, err)
			}
			u.say("Repaired: %s.", d.Message)
		}
		u.Does(d.action, d.Kind, d.Name)
	}
	if u.DryRun || !u.repairs(driftHook, driftProcess, driftSize) || u.group.isEmpty() || u.seen == nil || !u.isWhole(u.seen) {
		return nil
	}
	return u.verify(ctx, u.stack, "repaired")
}
