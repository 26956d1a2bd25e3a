package drill

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	alarms "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
)

// Terminate implements [acts.Cluster].
func (d *Drill) Terminate(ctx context.Context, instance string) error {
	return d.Groups.Terminate(ctx, instance)
}

// Destroy implements [acts.Cluster].
func (d *Drill) Destroy(ctx context.Context, instances ...string) error {
	_, err := ec2.NewFromConfig(d.AWS).TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: instances})
	return err
}

// checkHooks refuses a group in which a refresh would not wait for the cluster, and could cost its quorum.
func (d *Drill) checkHooks(ctx context.Context) error {
	out, err := autoscaling.NewFromConfig(d.AWS).DescribeLifecycleHooks(ctx, &autoscaling.DescribeLifecycleHooksInput{AutoScalingGroupName: &d.Config.Group})
	if err != nil {
		return err
	}
	for _, name := range []string{d.Config.LaunchingHook, d.Config.TerminatingHook} {
		if !slices.ContainsFunc(out.LifecycleHooks, func(h types.LifecycleHook) bool { return aws.ToString(h.LifecycleHookName) == name }) {
			return fmt.Errorf("the group lacks the lifecycle hook %s", name)
		}
	}
	return nil
}

// refresh replaces all instances, as an update of the stack does.
func (d *Drill) refresh(ctx context.Context) error {
	groups := autoscaling.NewFromConfig(d.AWS)
	started, err := groups.StartInstanceRefresh(ctx, &autoscaling.StartInstanceRefreshInput{
		AutoScalingGroupName: &d.Config.Group,
		Preferences:          &types.RefreshPreferences{MinHealthyPercentage: aws.Int32(100), MaxHealthyPercentage: aws.Int32(100), InstanceWarmup: aws.Int32(0)},
	})
	if err != nil {
		return err
	}
	in := &autoscaling.DescribeInstanceRefreshesInput{AutoScalingGroupName: &d.Config.Group, InstanceRefreshIds: []string{*started.InstanceRefreshId}}
	var failed error
	err = wait.For(ctx, lookEvery, func() error {
		out, err := groups.DescribeInstanceRefreshes(ctx, in)
		if err != nil || len(out.InstanceRefreshes) == 0 {
			return errors.Join(errors.New("the instance refresh is not listed"), err)
		}
		r := &out.InstanceRefreshes[0]
		state := fmt.Errorf("the instance refresh is %s: %s", r.Status, aws.ToString(r.StatusReason))
		switch r.Status {
		case types.InstanceRefreshStatusPending, types.InstanceRefreshStatusInProgress, types.InstanceRefreshStatusBaking:
			return state
		case types.InstanceRefreshStatusSuccessful:
		default:
			failed = state
		}
		return nil
	})
	return errors.Join(err, failed)
}

// alarm returns the name of the alarm that a total loss must raise. The restore can be faster than the alarm for silence.
func (d *Drill) alarm() string { return cluster.GroupPrefix + d.Config.ClusterName + "-restored" }

// checkAlarm returns an error unless that alarm exists, has an action, and is in a state.
func (d *Drill) checkAlarm(ctx context.Context, fires bool) error {
	out, err := cloudwatch.NewFromConfig(d.AWS).DescribeAlarms(ctx, &cloudwatch.DescribeAlarmsInput{AlarmNames: []string{d.alarm()}})
	if err != nil {
		return err
	}
	if len(out.MetricAlarms) == 0 {
		return fmt.Errorf("the alarm %s does not exist", d.alarm())
	}
	switch a := &out.MetricAlarms[0]; {
	case !aws.ToBool(a.ActionsEnabled) || len(a.AlarmActions) == 0:
		return fmt.Errorf("the alarm %s has no notification topic", d.alarm())
	case fires != (a.StateValue == alarms.StateValueAlarm):
		return fmt.Errorf("the alarm %s is still in the state %s", d.alarm(), a.StateValue)
	}
	return nil
}
