package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// refusedLaunches is how often EC2 may refuse an instance. A zone can lack capacity for a moment.
const refusedLaunches = 3

// trial finds the first launch of an update that fails. Auto Scaling would retry for an hour, in
// which no lost member can be replaced.
type trial struct {
	launching []string // the instances that were last seen before they were in service
}

// failure returns the event that shows a failed launch, or nil.
func (t *trial) failure(g *group, seen []event) *event {
	refused := 0
	for i, e := range seen {
		if e.who == autoScaling && e.isFault {
			refused++
		}
		if e.failsLaunch || refused == refusedLaunches {
			return &seen[i]
		}
	}
	before := t.launching
	t.launching = g.instancesIn(string(astypes.LifecycleStatePending))
	for _, id := range before { // without CloudWatch, and without a daemon, only the group tells
		if !slices.Contains(t.launching, id) && !slices.Contains(g.instancesIn(string(astypes.LifecycleStateInService)), id) {
			return &event{who: id, what: "its launch has failed"}
		}
	}
	return nil
}

// followUpdate prints the progress of an update until it ends. It cancels the update on request,
// or once a launch has failed.
func (s *Session) followUpdate(ctx context.Context, before *stack, cancels bool) (*progress, error) {
	var t trial
	r, isCanceled := &rollback{Session: s}, false
	p, err := s.follow(ctx, before, func(ctx context.Context, p *progress) error {
		switch state := p.stack.StackStatus; {
		case state == types.StackStatusUpdateRollbackInProgress:
			_, err := r.step(ctx, p.stack)
			return err
		case state != types.StackStatusUpdateInProgress:
			return nil
		}
		if !cancels && p.cause == nil {
			g, err := s.groupOf(ctx, p.stack)
			if err != nil {
				return err
			}
			if p.cause = t.failure(g, p.seen); p.cause == nil {
				return nil
			}
			s.say("A new instance has failed, so the update is rolled back.")
		}
		if isFree, err := r.step(ctx, p.stack); !isFree || isCanceled {
			return err
		}
		_, err := cloudformation.NewFromConfig(s.aws).CancelUpdateStack(ctx, &cloudformation.CancelUpdateStackInput{StackName: p.stack.StackId})
		if err != nil && !hasCode(err, "ValidationError") { // a canceled refresh starts the rollback too
			return fmt.Errorf("cancel the update: %w", err)
		}
		isCanceled = true
		return nil
	})
	if !r.begun.IsZero() {
		if err == nil && p.stack.StackStatus == types.StackStatusUpdateRollbackComplete {
			err = r.awaitScaleIn(ctx, p.stack)
		}
		r.close(ctx, p.stack)
	}
	if err == nil && r.canceled != "" && p.stack.StackStatus == types.StackStatusUpdateComplete {
		err = refuse("run update with the earlier values", "the instance refresh of %s was canceled, but the stack keeps the new settings", p.stack.name)
	}
	return p, err
}

// repeat starts a rollback again that has failed, once no refresh is in its way.
func (r *rollback) repeat(ctx context.Context, k *stack) error {
	err := r.await(ctx, func(ctx context.Context) (bool, error) {
		now, err := r.describe(ctx, aws.ToString(k.StackId))
		if now == nil || now.StackStatus != k.StackStatus { // CloudFormation then says why it refuses
			return err == nil, err
		}
		return r.step(ctx, now)
	})
	if err == nil {
		_, err = cloudformation.NewFromConfig(r.aws).ContinueUpdateRollback(ctx, &cloudformation.ContinueUpdateRollbackInput{StackName: k.StackId})
	}
	if err != nil {
		return fmt.Errorf("continue the rollback: %w", err)
	}
	return nil
}

// endProtection completes a command that was killed, unless a rollback may still need the protection.
func (s *Session) endProtection(ctx context.Context, k *stack) error {
	if s.DryRun || k.StackStatus == types.StackStatusUpdateRollbackInProgress || k.resources["Group"] == "" {
		return nil
	}
	g, err := s.groupOf(ctx, k)
	if err != nil || g.tag(protectedTag) == "" {
		return err
	}
	if refresh, err := s.newestRefresh(ctx, g); err != nil || refresh.Status == astypes.InstanceRefreshStatusCancelling {
		return err
	}
	return s.unprotect(ctx, g)
}

// rolledBack completes a rollback, and returns why the update has failed.
func (s *Session) rolledBack(ctx context.Context, tried parameters, p *progress) error {
	k := p.stack
	if k.StackStatus != types.StackStatusUpdateRollbackComplete {
		return p.failure("fix the cause, and run etcd-appliance update --cancel")
	}
	if err := s.completeRollback(ctx, tried, k); err != nil {
		return refuse(cli.HintOf(err), "%v\n%w", p.failure(""), err)
	}
	return p.failure("the stack has its earlier settings again; correct the cause, and run the command again")
}

// completeRollback does what is left after CloudFormation's rollback, and waits for the cluster.
func (s *Session) completeRollback(ctx context.Context, tried parameters, k *stack) error {
	if err := s.restoreSigners(ctx, tried, k); err != nil {
		return err
	}
	u := &update{Session: s, stack: k, parameters: k.parameters}
	return u.verify(ctx, k, "rolled back")
}

// restoreSigners undoes what an update has changed outside the stack.
func (s *Session) restoreSigners(ctx context.Context, tried parameters, k *stack) error {
	if tried[paramOperatorRole] == k.parameters[paramOperatorRole] {
		return nil
	}
	return s.allowSigners(ctx, k, k.parameters, tried[paramOperatorRole])
}

// cancelUpdate is update --cancel. It also follows a rollback, and repeats one that has failed.
func (s *Session) cancelUpdate(ctx context.Context, name string) error {
	k, err := s.find(ctx, name)
	switch {
	case k == nil:
		return cmp.Or(err, s.missing(name))
	case k.StackStatus == types.StackStatusUpdateRollbackComplete:
		s.say("The last update of %s is already rolled back.", k.name)
		if err := s.endProtection(ctx, k); err != nil || s.DryRun {
			return err
		}
		return s.completeRollback(ctx, k.parameters, k)
	case k.StackStatus != types.StackStatusUpdateInProgress && !k.is("UPDATE_ROLLBACK"):
		return refuse("to undo an update that has ended, run update with the earlier values", "no update of %s is in progress: the stack is in the state %s", k.name, k.StackStatus)
	}
	if k.StackStatus == types.StackStatusUpdateInProgress || k.StackStatus == types.StackStatusUpdateRollbackFailed {
		s.showAccount()
		s.Show("Sets", "all parameters and the template of %s back to those before its last update", k.name)
		s.Does(plan.Modify, "stack", k.name)
		s.ReplacesInstances()
		s.Show("Instances", "are replaced if the update has changed their settings. Unhealthy ones go first, and each new member joins before a healthy one leaves")
		if yes, err := s.approves(ctx, k.parameters, s.Confirm, "Roll back "+k.name+"?"); !yes {
			return err
		}
	} else if s.StopsAt("Continues", "the rollback of "+k.name+": it protects healthy members, and terminates unhealthy ones first") {
		return nil
	}
	if k.StackStatus == types.StackStatusUpdateRollbackFailed {
		r := &rollback{Session: s}
		defer r.close(ctx, k)
		if err := r.repeat(ctx, k); err != nil {
			return err
		}
	}
	p, err := s.followUpdate(ctx, k, true)
	switch {
	case err != nil:
		return err
	case p.stack.StackStatus == types.StackStatusUpdateComplete:
		return refuse("run update with the earlier values", "the update of %s had ended before it could be canceled", k.name)
	case p.stack.StackStatus != types.StackStatusUpdateRollbackComplete:
		return p.failure("fix the cause, and run the command again")
	}
	return s.completeRollback(ctx, k.parameters, p.stack)
}

// undo returns to the earlier parameters after an update that has left a healthy cluster unhealthy,
// as a permissions boundary can. CloudFormation has no rollback for an update that is complete.
func (u *update) undo(ctx context.Context, k *stack, cause error) error {
	u.say("The cluster was healthy before, so the update is undone.")
	earlier := u.stack.parameters.with(paramAMI, k.parameters[paramAMI]).with(paramRootDevice, k.parameters[paramRootDevice])
	back := &update{Session: u.Session, stack: k, parameters: earlier}
	var err error
	if back.changes, err = u.createChangeSet(ctx, k, "", back.parameters, u.stack.Tags); err == nil {
		_, err = back.execute(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w\nand the update could not be undone: %w", cause, err)
	}
	return refuse("the stack has its earlier settings again; see etcd-appliance status", "the update was undone: %w", cause)
}

// instancesIn returns the instances whose lifecycle state begins with a text.
func (g *group) instancesIn(state string) (ids []string) {
	for i := 0; g != nil && i < len(g.Instances); i++ {
		if strings.HasPrefix(string(g.Instances[i].LifecycleState), state) {
			ids = append(ids, aws.ToString(g.Instances[i].InstanceId))
		}
	}
	return ids
}
