package effects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// During the service disruption of any availability zone of a region, EC2 fails every
// DescribeInstances that names no instance, whatever its filters are, and those that name an
// instance in that zone. Others work
// (https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DescribeInstances.html). A cluster
// must repair itself in the other zones meanwhile. So when a call for all instances fails, each is
// asked for by itself. What still fails stays as it was, and is never taken for terminated. Auto
// Scaling still tells which of these instances the group has given up.

// describeTimeout bounds the call for all instances, so that there is time left to ask for each.
const describeTimeout = 3 * time.Second

// DescribeEach asks for each instance by itself, in parallel as far as the caller's function is. It
// returns those that EC2 describes, and the IDs of those that it cannot describe, with the errors.
func DescribeEach(ctx context.Context, api EC2, ids []string, parallel func(n int, f func(int))) (found map[string]ec2types.Instance, unread []string, err error) {
	answers, failed := make([]*ec2.DescribeInstancesOutput, len(ids)), make([]error, len(ids))
	parallel(len(ids), func(i int) {
		answers[i], failed[i] = api.DescribeInstances(ctx, &ec2.DescribeInstancesInput{InstanceIds: ids[i : i+1]})
	})
	found = make(map[string]ec2types.Instance, len(ids))
	for i, id := range ids {
		switch {
		case failed[i] == nil:
			addInstances(found, answers[i])
		case !hasCode(failed[i], "InvalidInstanceID.NotFound"): // that is an answer, as if a list lacked the instance
			unread = append(unread, id)
			err = failed[i]
		}
	}
	if err != nil {
		slices.Sort(unread) // so that the same ones give the same error
		err = fmt.Errorf("EC2 cannot describe %s, as in the outage of an availability zone: %w", strings.Join(unread, ", "), err)
	}
	return found, unread, err
}

// unread returns why EC2 has not described all instances. The source of the group then pauses as after
// a failure, since a disruption lasts, and each look takes a call for every instance.
func (q *groupQuery) unread() error {
	var errs []error
	for i := range q.regions {
		errs = append(errs, q.regions[i].unread)
	}
	return errors.Join(errs...)
}

// mayBeDisrupted reports whether a failed call for all instances is worth a call for each. AWS does
// not document the error of a disruption.
func mayBeDisrupted(err error) bool {
	return retry.IsErrorThrottles(retry.DefaultThrottles).IsErrorThrottle(err) != aws.TrueTernary
}

// keepAddresses gives terminated instances the addresses that they had, which EC2 does not show any
// more: a member that has never started is known by nothing else.
func keepAddresses(now, before []states.Instance) []states.Instance {
	for _, was := range before {
		i := slices.IndexFunc(now, func(in states.Instance) bool { return in.ID == was.ID })
		reused := slices.ContainsFunc(now, func(in states.Instance) bool { return in.Address == was.Address })
		if i >= 0 && now[i].State == states.InstanceTerminated && !reused {
			now[i].Address = was.Address
		}
	}
	return now
}

// keepUnread completes an answer with the instances that EC2 cannot describe now: as they were before,
// and if this daemon has never seen one, with what the auto-scaling group says of it.
func keepUnread(now, before []states.Instance, unread []string) []states.Instance {
	for _, id := range unread {
		has := func(in states.Instance) bool { return in.ID == id }
		i := slices.IndexFunc(now, has)
		if i < 0 {
			now = append(now, states.Instance{ID: id})
			i = len(now) - 1
		}
		in := &now[i]
		if k := slices.IndexFunc(before, has); k >= 0 {
			listing := *in
			*in = before[k]
			in.InGroup, in.Leaving, in.Unhealthy = listing.InGroup, listing.Leaving, listing.Unhealthy
		}
	}
	return now
}

// noteLeft sets since when the auto-scaling group is terminating an instance that EC2 does not describe,
// or no longer lists it. A hook can keep it in the group for long, and until then its absence is not counted.
func (q *groupQuery) noteLeft(now, before []states.Instance, group *asgtypes.AutoScalingGroup, described map[string]ec2types.Instance) {
	for i := range now {
		in := &now[i]
		_, shown := described[in.ID]
		listed := slices.ContainsFunc(group.Instances, func(l asgtypes.Instance) bool { return aws.ToString(l.InstanceId) == in.ID })
		if shown || listed && !in.Leaving || in.State == states.InstanceTerminated {
			in.Left = time.Time{}
			continue
		}
		in.Left = q.at
		if k := slices.IndexFunc(before, func(was states.Instance) bool { return was.ID == in.ID }); k >= 0 {
			in.Left = cmp.Or(before[k].Left, q.at)
		}
	}
}
