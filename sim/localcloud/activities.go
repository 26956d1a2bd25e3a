package localcloud

import (
	"context"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// groups has the scaling activities, with the texts of autoscaling/ec2/userguide/CHAP_Troubleshooting.html.
type groups struct {
	*awsfake.AutoScalingClient
	server *Server
}

// activity is a scaling activity. AWS names its instance only in the description.
type activity struct {
	astypes.Activity
	instance string
}

func (s *Server) addActivity(group, instance, description string, at time.Time, code astypes.ScalingActivityStatusCode) *activity {
	a := &activity{instance: instance, Activity: astypes.Activity{
		ActivityId: aws.String(requestID()), AutoScalingGroupName: &group, StartTime: &at, StatusCode: code, Description: &description,
	}}
	s.activities = append(s.activities, a)
	return a
}

func (a *activity) fail(code astypes.ScalingActivityStatusCode, reason string) {
	a.StatusCode, a.StatusMessage, a.Description = code, &reason, aws.String(*a.Description+".  Status Reason: "+reason)
}

// recordLaunches returns a fault function that also records failed launches.
func (s *Server) recordLaunches(fault func(awsfake.Call) awsfake.Fault) func(awsfake.Call) awsfake.Fault {
	return func(call awsfake.Call) awsfake.Fault {
		f := fault(call)
		if group, isLaunch := call.Input.(string); isLaunch && call.Action == "RunInstances" && f.Err != nil {
			_, _, message := failure(f.Err)
			a := s.addActivity(group, "", "Launching a new EC2 instance", time.Now(), "")
			a.fail(astypes.ScalingActivityStatusCodeFailed, message+" Launching EC2 instance failed.")
		}
		return f
	}
}

// recordLaunch records a launch when its instance first runs. It stays in progress until its hook is
// completed (https://docs.aws.amazon.com/autoscaling/ec2/userguide/as-verify-scaling-activity.html).
func (s *Server) recordLaunch(i awsfake.Instance) {
	if i.Lifecycle == "Pending" {
		s.addActivity(i.Group, i.ID, "Launching a new EC2 instance: "+i.ID, i.LaunchedAt, astypes.ScalingActivityStatusCodeMidLifecycleAction)
	}
}

// recordTermination ends the launch of an instance that shuts down, and records its termination.
func (s *Server) recordTermination(i awsfake.Instance) {
	if i.State != awsfake.ShuttingDown || i.Group == "" {
		return
	}
	for _, a := range s.activities {
		if a.instance == i.ID {
			a.follow(&i)
		}
	}
	s.addActivity(i.Group, i.ID, "Terminating EC2 instance: "+i.ID, time.Now(), astypes.ScalingActivityStatusCodeSuccessful)
}

// follow ends a launch whose instance has entered service, or never will.
func (a *activity) follow(i *awsfake.Instance) {
	switch {
	case a.StatusCode != astypes.ScalingActivityStatusCodeMidLifecycleAction:
	case i.HasServed():
		a.StatusCode = astypes.ScalingActivityStatusCodeSuccessful
	case i.State == awsfake.ShuttingDown:
		a.fail(astypes.ScalingActivityStatusCodeCancelled, //nolint:misspell // the SDK's name
			"Instance failed to complete user's Lifecycle Action: Lifecycle Action with token "+requestID()+" was abandoned: Lifecycle Action Completed with ABANDON Result")
	}
}

// DescribeScalingActivities lists the newest first, in pages of at most 100, and a deleted group's
// only on request.
func (g groups) DescribeScalingActivities(_ context.Context, in *autoscaling.DescribeScalingActivitiesInput) (*autoscaling.DescribeScalingActivitiesOutput, error) {
	out, name := &autoscaling.DescribeScalingActivitiesOutput{}, aws.ToString(in.AutoScalingGroupName)
	_, exists := g.server.cloud.Group(name)
	size, isReached := 100, in.NextToken == nil
	if in.MaxRecords != nil {
		size = min(size, int(*in.MaxRecords))
	}
	for _, a := range slices.Backward(g.server.activities) {
		isReached = isReached || *a.ActivityId == *in.NextToken
		if !isReached || *a.AutoScalingGroupName != name || !exists && !aws.ToBool(in.IncludeDeletedGroups) {
			continue
		}
		if len(out.Activities) == size {
			out.NextToken = a.ActivityId
			break
		}
		if i, ok := g.server.cloud.Instance(a.instance); ok {
			a.follow(&i)
		}
		out.Activities = append(out.Activities, a.Activity)
	}
	return out, awsfake.Refuse("autoscaling", in)
}
