package lifecycle

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// checkSize checks the requested size before the release is built.
func (u *update) checkSize(ctx context.Context) error {
	if u.parameters.size() < 3 && u.parameters[paramEtcdVersion] != u.stack.parameters[paramEtcdVersion] {
		return refuse("add --instances 3", "an upgrade of etcd needs 3 or 5 instances")
	}
	return u.checkScaleIn(ctx, u.stack.parameters.size())
}

// checkCapacity checks the size against a group that was scaled outside the stack.
func (u *update) checkCapacity(ctx context.Context) error {
	if desired, differs := u.scaledCapacity(); differs && u.resetsCapacity() {
		return u.checkScaleIn(ctx, desired)
	}
	return nil
}

// checkSizeAgain repeats both checks. CloudFormation notices only changes of the stack.
func (u *update) checkSizeAgain(ctx context.Context) (err error) {
	if u.group, err = u.groupOf(ctx, u.stack); err != nil {
		return err
	}
	if err := u.checkSize(ctx); err != nil {
		return err
	}
	return u.checkCapacity(ctx)
}

// checkScaleIn refuses a scale-in that can cost the quorum. Auto Scaling picks the instances without
// regard to their members' health.
func (u *update) checkScaleIn(ctx context.Context, from int) error {
	switch to := u.parameters.size(); {
	case to < states.Quorum(from):
		return refuse("choose a larger size with --instances: "+docs.Pages+"operations.md#scale", "%d instances are too few for a quorum of the current %d", to, from)
	case to >= from || !u.stack.isMonitored():
		return nil
	}
	v, err := u.survey(ctx, u.stack)
	if err != nil {
		return fmt.Errorf("read whether %s is healthy enough to shrink: %w", u.stack.name, err)
	}
	if !u.isWhole(v) {
		return refuse("see etcd-appliance status", "only a healthy cluster can shrink safely: %s", list(v.Problems))
	}
	return nil
}

// scaledCapacity returns the group's desired capacity, and whether it was changed outside the stack.
func (u *update) scaledCapacity() (desired int, differs bool) {
	if u.group == nil {
		return 0, false
	}
	desired = int(aws.ToInt32(u.group.DesiredCapacity))
	return desired, desired != u.stack.parameters.size()
}

// resetsCapacity reports whether the update changes the group. CloudFormation then sets the sizes of
// the template, even if they are unchanged (its manual, "AutoScalingScheduledAction policy").
func (u *update) resetsCapacity() bool {
	return u.changesStack() && slices.ContainsFunc(u.changes.resources, func(c types.ResourceChange) bool {
		return aws.ToString(c.LogicalResourceId) == "Group"
	})
}

// describeCapacity shows what the change set omits, because it compares only templates.
func (u *update) describeCapacity() {
	desired, differs := u.scaledCapacity()
	switch to := u.parameters.size(); {
	case !differs || desired == to || u.repairs(driftSize):
	case u.resetsCapacity():
		u.Show("Sets", "the group's desired capacity from %d to %d, which undoes a change outside the stack", desired, to)
	default:
		u.Show("Note", "the group keeps its desired capacity of %d, although InstanceCount is %d", desired, to)
	}
}
