package stack

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	cfn "github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
)

// ExecuteChangeSet starts an update, and deletes all change sets of the stack. A failed update is
// rolled back (UserGuide/using-cfn-updating-stacks-monitor-stack.html).
func (v *Service) ExecuteChangeSet(_ context.Context, in *cfn.ExecuteChangeSetInput) (*cfn.ExecuteChangeSetOutput, error) {
	return with(v, in.ChangeSetName, func(d *deployment) (*cfn.ExecuteChangeSetOutput, error) {
		c := d.changeSets[*in.ChangeSetName]
		clear(d.changeSets)
		before := &Stack{Name: d.engine.Name, aws: v.AWS, template: d.engine.template, parameters: d.engine.parameters, creating: map[string]bool{}}
		d.lastGood, d.failure = &changeSet{next: before, text: d.text, parameters: d.Parameters, tags: d.Tags}, nil
		d.Tags = c.tags
		d.engine.versions = d.versions
		if d.versions.Reused {
			d.lastGood.version = d.engine.resources["Group"]["version"]
		}
		d.text, d.Parameters, d.LastUpdatedTime = c.text, c.parameters, aws.Time(time.Now())
		v.begin(d, types.StackStatusUpdateInProgress, func(d *deployment) types.StackStatus {
			err := v.update(d, c)
			if err == nil || d.engine.ctx.Err() != nil {
				return types.StackStatusUpdateComplete
			}
			v.mu.Lock()
			d.setStatus(types.StackStatusUpdateRollbackInProgress)
			v.mu.Unlock()
			return v.rollBack(d)
		})
		return &cfn.ExecuteChangeSetOutput{}, nil
	})
}

var (
	errCanceled = errors.New("Resource update cancelled") //nolint:misspell // AWS spells it so
	errRefresh  = errors.New("Instance refresh failed: the new instances did not come into service")
)

// CancelUpdateStack rolls an update back. It is refused in any other state (APIReference/API_CancelUpdateStack.html).
func (v *Service) CancelUpdateStack(_ context.Context, in *cfn.CancelUpdateStackInput) (*cfn.CancelUpdateStackOutput, error) {
	return with(v, in.StackName, func(d *deployment) (*cfn.CancelUpdateStackOutput, error) {
		if d.StackStatus != types.StackStatusUpdateInProgress {
			return nil, invalid("CancelUpdateStack cannot be called from current stack status")
		}
		d.failure = errCanceled
		return &cfn.CancelUpdateStackOutput{}, nil
	})
}

// Cancel is what CancelUpdateStack does to an instance refresh, which AWS does not document.
type Cancel int

// The rollback starts once the refresh has ended, except with CancelLeavesRefresh.
const (
	CancelImmediately   Cancel = iota // the launching instance is a surplus from then on
	CancelAfterLaunch                 // the default of CancelInstanceRefresh
	CancelNever                       // the refresh continues
	CancelLeavesRefresh               // it continues too, and the rollback fails because it cannot start its own
)

// SetCancel chooses how a stack cancels a refresh.
func (v *Service) SetCancel(stack string, how Cancel) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.find(stack).cancel = how
}

// Versions is how a stack gives its group another version of the launch template, which AWS does
// not document.
type Versions struct {
	// ByRefresh passes it as the refresh's desired configuration, so the group has it only afterwards.
	ByRefresh bool
	// Reused lets a rollback return to the earlier version. Otherwise it creates another, and so also
	// replaces the instances that the update has not reached.
	Reused bool
}

// SetVersions chooses that for the next updates of a stack.
func (v *Service) SetVersions(stack string, how Versions) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.find(stack).versions = how
}

// FailRefresh fails the instance refresh for which a stack waits. Auto Scaling does that after it has
// retried for an hour (https://docs.aws.amazon.com/autoscaling/ec2/userguide/instance-refresh-overview.html).
func (v *Service) FailRefresh(stack string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.find(stack).failure = errRefresh
}

// ContinueUpdateRollback repeats a rollback that has failed (APIReference/API_ContinueUpdateRollback.html).
func (v *Service) ContinueUpdateRollback(_ context.Context, in *cfn.ContinueUpdateRollbackInput) (*cfn.ContinueUpdateRollbackOutput, error) {
	return with(v, in.StackName, func(d *deployment) (*cfn.ContinueUpdateRollbackOutput, error) {
		if d.StackStatus != types.StackStatusUpdateRollbackFailed {
			return nil, invalid("RollbackUpdatedStack cannot be called from current stack status")
		}
		v.begin(d, types.StackStatusUpdateRollbackInProgress, v.rollBack)
		return &cfn.ContinueUpdateRollbackOutput{}, nil
	})
}

// rollBack is an update to the earlier template and parameters.
func (v *Service) rollBack(d *deployment) types.StackStatus {
	v.mu.Lock()
	c := d.lastGood
	d.text, d.Parameters, d.Tags, d.failure = c.text, c.parameters, c.tags, nil
	v.mu.Unlock()
	var err error
	if c.changes == nil { // else an earlier attempt has already made the template current
		c.changes, err = d.engine.compare(c.next)
	}
	if err != nil || v.update(d, c) != nil {
		return types.StackStatusUpdateRollbackFailed
	}
	return types.StackStatusUpdateRollbackComplete
}

// update makes the changes, of which the removals are last.
func (v *Service) update(d *deployment, c *changeSet) error {
	s, old := d.engine, d.engine.template
	uncertain := s.uncertain(c.changes)
	if c.wasTried { // the properties are already those that the attempt has failed to set
		clear(uncertain)
	}
	c.wasTried, s.reused = true, c.version
	s.template, s.parameters = c.next.template, maps.Clone(c.next.parameters)
	defer func() { s.template = c.next.template }()
	for _, change := range c.changes {
		var err error
		switch id := *change.ResourceChange.LogicalResourceId; change.ResourceChange.Action {
		case types.ChangeActionAdd:
			_, err = s.resource(id)
		case types.ChangeActionRemove:
			s.template = old
			v.record(d, id, "DELETE", s.remove(id, []string{"Retain", "RetainExceptOnCreate"}))
			v.mu.Lock()
			d.resources = slices.DeleteFunc(d.resources, func(r types.StackResource) bool { return *r.LogicalResourceId == id })
			v.mu.Unlock()
		default:
			if now, _ := s.properties(id); uncertain[id] != nil && now.equals(uncertain[id]) {
				continue
			}
			if err = s.modify(id, change.ResourceChange.Replacement == types.ReplacementTrue); err == nil && s.typeOf(id) == groupType {
				err = v.awaitGroup(d, s.resources[id]["Ref"])
			}
			v.record(d, id, "UPDATE", err)
		}
		if err != nil {
			return err
		}
	}
	s.template = c.next.template
	return v.publish(d)
}

// uncertain returns the current properties of the resources that have only dynamic changes. An update
// leaves such a resource alone if they turn out the same.
func (s *Stack) uncertain(changes []types.Change) map[string]properties {
	isStatic := func(d types.ResourceChangeDetail) bool { return d.Evaluation == types.EvaluationTypeStatic }
	current := map[string]properties{}
	for _, change := range changes {
		if c := change.ResourceChange; c.Action == types.ChangeActionModify && !slices.ContainsFunc(c.Details, isStatic) {
			current[*c.LogicalResourceId], _ = s.properties(*c.LogicalResourceId) // compare has evaluated them
		}
	}
	return current
}

func (s *Stack) modify(id string, replaces bool) (err error) {
	switch kind := kinds[s.typeOf(id)]; {
	case kind.update != nil:
		err = kind.update(s, id)
	case replaces:
		s.resources[id], err = kind.create(s, id)
	}
	return err
}

// awaitGroup waits until a group has its size and its refresh has ended. To cancel that refresh
// reverts the update (TemplateReference/aws-attribute-updatepolicy.html).
func (v *Service) awaitGroup(d *deployment, name string) error {
	s := d.engine
	client := autoscaling.NewFromConfig(s.aws)
	return s.until(func() (bool, error) {
		v.mu.Lock()
		failure, how := d.failure, d.cancel
		v.mu.Unlock()
		if errors.Is(failure, errCanceled) && how == CancelLeavesRefresh {
			return true, failure
		}
		if errors.Is(failure, errRefresh) || failure != nil && how != CancelNever {
			_, _ = client.CancelInstanceRefresh(s.ctx, &autoscaling.CancelInstanceRefreshInput{ // there may be none
				AutoScalingGroupName: &name, WaitForTransitioningInstances: aws.Bool(how == CancelAfterLaunch),
			})
		}
		isFull, err := s.hasCapacity(name)
		refreshes, failed := client.DescribeInstanceRefreshes(s.ctx, &autoscaling.DescribeInstanceRefreshesInput{AutoScalingGroupName: &name})
		if err = errors.Join(err, failed); err != nil {
			return false, err
		}
		switch all := refreshes.InstanceRefreshes; {
		case len(all) == 0:
		case all[0].EndTime == nil:
			return false, nil
		case *all[0].InstanceRefreshId == s.refresh && all[0].Status != astypes.InstanceRefreshStatusSuccessful:
			failure = cmp.Or(failure, errCanceled)
		}
		return failure != nil || isFull, failure
	})
}

// hasCapacity reports whether as many instances are in service as a group desires.
func (s *Stack) hasCapacity(name string) (bool, error) {
	out, err := autoscaling.NewFromConfig(s.aws).DescribeAutoScalingGroups(s.ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{name}})
	if err != nil {
		return false, err
	}
	g := out.AutoScalingGroups[0]
	serving := slices.DeleteFunc(g.Instances, func(i astypes.Instance) bool { return i.LifecycleState != astypes.LifecycleStateInService })
	return len(serving) == int(*g.DesiredCapacity), nil
}
