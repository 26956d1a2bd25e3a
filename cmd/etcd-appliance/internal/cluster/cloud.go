package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	cfntypes "github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// detailTimeout bounds the requests without which a view is only less detailed. The caller may lack
// their permissions.
const detailTimeout = 5 * time.Second

// tolerableSkew is above the error of a Date header, which has whole seconds and takes time to arrive.
const tolerableSkew = 3 * time.Second

// cloud reads the group and its rollout. It also returns the time by AWS's clock, which the
// instances follow and a laptop may not.
func (s *Source) cloud(ctx context.Context) (*status.Cloud, time.Time, error) {
	c := &status.Cloud{}
	if s.Group == "" {
		return c, time.Now(), nil
	}
	out, err := autoscaling.NewFromConfig(s.AWS).DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{s.Group}})
	if err != nil {
		return nil, time.Time{}, fmt.Errorf("read the group %s: %w", s.Group, err)
	}
	var skew time.Duration
	if at, isKnown := middleware.GetServerTime(out.ResultMetadata); isKnown && time.Until(at).Abs() > tolerableSkew {
		skew = time.Until(at)
	}
	now := time.Now().Add(skew).UTC()
	if len(out.AutoScalingGroups) == 0 {
		return c, now, nil
	}
	g := &out.AutoScalingGroups[0]
	details, cancel := context.WithTimeout(ctx, detailTimeout)
	defer cancel()
	var described []ec2types.Instance
	var update, refresh *status.Change
	var all sync.WaitGroup
	// Auto Scaling notices a terminated instance only after minutes.
	all.Go(func() { described, _ = describeGroup(ctx, &awsclient.Clients{Region: s.AWS.Region}, g) })
	all.Go(func() { update = s.update(details, g) })
	all.Go(func() { refresh = s.refresh(details) })
	all.Wait()
	if update != nil && refresh != nil {
		update.Percent = refresh.Percent
	}
	c.Group, c.Rollout = groupOf(g, described, now), cmp.Or(update, refresh)
	c.Marked, c.ShuttingDown, c.Suspension = markedIn(g), shuttingDown(described), effects.Suspension(g)
	return c, time.Now().Add(skew), nil
}

func groupOf(g *astypes.AutoScalingGroup, described []ec2types.Instance, now time.Time) status.Group {
	out := status.Group{Known: status.Fact{Is: states.Yes}, At: &now, Desired: int(aws.ToInt32(g.DesiredCapacity))}
	for _, listed := range g.Instances {
		in := status.Instance{ID: aws.ToString(listed.InstanceId), Zone: aws.ToString(listed.AvailabilityZone)}
		switch lifecycle := string(listed.LifecycleState); {
		case strings.HasPrefix(lifecycle, "Pending"):
			in.InGroup, in.Phase = true, status.Launching
		case strings.HasPrefix(lifecycle, "Terminat"):
			in.Phase = status.Terminating
		default:
			in.InGroup = listed.LifecycleState == astypes.LifecycleStateInService
		}
		out.Instances = append(out.Instances, in)
	}
	for i := range described {
		d := &described[i]
		n := slices.IndexFunc(out.Instances, func(in status.Instance) bool { return in.ID == aws.ToString(d.InstanceId) })
		if n < 0 {
			n, out.Instances = len(out.Instances), append(out.Instances, status.Instance{ID: aws.ToString(d.InstanceId)})
		}
		in := &out.Instances[n]
		in.Address, in.Launched, in.State.Is = aws.ToString(d.PrivateIpAddress), d.LaunchTime, stateOf(d.State)
	}
	slices.SortFunc(out.Instances, func(a, b status.Instance) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

func markedIn(g *astypes.AutoScalingGroup) (ids []string) {
	for _, in := range g.Instances {
		if strings.EqualFold(aws.ToString(in.HealthStatus), "Unhealthy") { // the API spells it both ways
			ids = append(ids, aws.ToString(in.InstanceId))
		}
	}
	return ids
}

func shuttingDown(described []ec2types.Instance) (ids []string) {
	for i := range described {
		if d := &described[i]; d.State != nil && d.State.Name == ec2types.InstanceStateNameShuttingDown {
			ids = append(ids, aws.ToString(d.InstanceId))
		}
	}
	return ids
}

// stateOf returns an unknown state for an instance that is shutting down. That can take hours, in
// which its server may still run.
func stateOf(s *ec2types.InstanceState) states.InstanceState {
	if s == nil {
		return states.InstanceUnknown
	}
	return map[ec2types.InstanceStateName]states.InstanceState{
		ec2types.InstanceStateNamePending: states.InstancePending, ec2types.InstanceStateNameRunning: states.InstanceRunning,
		ec2types.InstanceStateNameStopping: states.InstanceStopped, ec2types.InstanceStateNameStopped: states.InstanceStopped,
		ec2types.InstanceStateNameTerminated: states.InstanceTerminated,
	}[s.Name]
}

// update returns the update or rollback of the group's stack, or nil.
func (s *Source) update(ctx context.Context, g *astypes.AutoScalingGroup) *status.Change {
	i := slices.IndexFunc(g.Tags, func(t astypes.TagDescription) bool { return aws.ToString(t.Key) == "aws:cloudformation:stack-name" })
	if i < 0 {
		return nil
	}
	out, err := cloudformation.NewFromConfig(s.AWS).DescribeStacks(ctx, &cloudformation.DescribeStacksInput{StackName: g.Tags[i].Value})
	if err != nil || len(out.Stacks) == 0 {
		return nil
	}
	switch k := &out.Stacks[0]; k.StackStatus {
	case cfntypes.StackStatusUpdateInProgress, cfntypes.StackStatusUpdateCompleteCleanupInProgress:
		return &status.Change{Kind: status.Update, Since: k.LastUpdatedTime}
	case cfntypes.StackStatusUpdateRollbackInProgress, cfntypes.StackStatusUpdateRollbackCompleteCleanupInProgress:
		return &status.Change{Kind: status.Rollback, Since: k.LastUpdatedTime}
	default:
		return nil
	}
}

// refresh returns the group's instance refresh, or nil.
func (s *Source) refresh(ctx context.Context) *status.Change {
	out, err := autoscaling.NewFromConfig(s.AWS).DescribeInstanceRefreshes(ctx, &autoscaling.DescribeInstanceRefreshesInput{
		AutoScalingGroupName: &s.Group, MaxRecords: aws.Int32(1),
	})
	if err != nil || len(out.InstanceRefreshes) == 0 {
		return nil
	}
	switch r := &out.InstanceRefreshes[0]; r.Status {
	case astypes.InstanceRefreshStatusPending, astypes.InstanceRefreshStatusInProgress, astypes.InstanceRefreshStatusBaking:
		return &status.Change{Kind: status.Refresh, Since: r.StartTime, Percent: new(int(aws.ToInt32(r.PercentageComplete)))}
	case astypes.InstanceRefreshStatusRollbackInProgress:
		return &status.Change{Kind: status.Rollback, Since: r.StartTime}
	default:
		return nil
	}
}
