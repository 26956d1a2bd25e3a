package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/states"
)

const (
	launchingHook = "etcd-appliance-launching" // of the template
	// longestProtection is below the hour after which a refresh that waits for protected instances fails.
	longestProtection = 45 * time.Minute
	// longerThanRestart is how long a member in service must have been unhealthy to go first.
	longerThanRestart = 30 * time.Second
)

// rollback makes the bad instances of a rollback go before any healthy member. Auto Scaling picks
// instances without regard to their members: for the surplus of a canceled refresh or of a smaller
// size, and in the rollback's own refresh. So the instances in service are protected from both, for
// as long as there is a worse one.
type rollback struct {
	*Session
	begun       time.Time
	canceled    string   // the update's refresh, if this command has canceled it
	inFlight    []string // the launches for which a canceled refresh waits
	ended       []string // by this command; the group can show that later
	onlyFollows bool     // there is no group, or the caller may not change it
}

// moment is what a step of a rollback sees.
type moment struct {
	at         time.Time
	group      *group
	refresh    astypes.InstanceRefresh // the newest; zero if there is none
	isUpdating bool                    // CloudFormation has not begun the rollback, or has given it up
	view       *status.Survey          // nil if there is none
}

// step takes one step of a rollback, and reports whether the group is free for CloudFormation's part.
//
// AWS does not say what CancelUpdateStack does to a refresh, and a group runs only one at a time. So
// the update's refresh is canceled here, and has ended before the stack is asked for anything.
func (r *rollback) step(ctx context.Context, k *stack) (isFree bool, err error) {
	if r.onlyFollows {
		return true, nil
	}
	if r.begun.IsZero() {
		r.begun = time.Now()
	}
	m, err := r.look(ctx, k)
	if m != nil {
		err = r.act(ctx, m)
	}
	if hasCode(err, "AccessDenied", "AccessDeniedException") { // a wrong update that stays is worse
		r.say("warning: the group may terminate a healthy member first: %v", err)
		r.onlyFollows, err = true, nil
		r.close(ctx, k)
	}
	return err == nil && (r.onlyFollows || m != nil && !m.isRefreshing() && !m.isCanceling()), err
}

// awaitScaleIn continues the steps while the group has more instances than it desires, and some are
// launching. A stack can be rolled back before that scale-in, which must not find the members unprotected.
func (r *rollback) awaitScaleIn(ctx context.Context, k *stack) error {
	return r.await(ctx, func(ctx context.Context) (bool, error) {
		g, err := r.groupOf(ctx, k)
		if g == nil || r.onlyFollows || time.Since(r.begun) > longestProtection {
			return err == nil, err
		}
		if g.surplus() <= 0 || len(g.instancesIn(string(astypes.LifecycleStatePending))) == 0 {
			return true, nil
		}
		_, err = r.step(ctx, k)
		return false, err
	})
}

// surplus returns by how many the instances that serve or launch exceed the desired capacity.
func (g *group) surplus() int {
	active := len(g.instancesIn(string(astypes.LifecycleStateInService))) + len(g.instancesIn(string(astypes.LifecycleStatePending)))
	return active - int(aws.ToInt32(g.DesiredCapacity))
}

// look returns nil if the refresh or the stack has changed while the group was read.
func (r *rollback) look(ctx context.Context, k *stack) (*moment, error) {
	g, err := r.groupOf(ctx, k)
	if g == nil {
		r.onlyFollows = err == nil
		return nil, err
	}
	m := &moment{isUpdating: k.StackStatus == types.StackStatusUpdateInProgress || k.StackStatus == types.StackStatusUpdateRollbackFailed}
	if m.refresh, err = r.newestRefresh(ctx, g); err != nil {
		return nil, err
	}
	if m.group, err = r.groupOf(ctx, k); m.group == nil {
		return nil, err
	}
	again, err := r.newestRefresh(ctx, g)
	if err != nil || aws.ToString(again.InstanceRefreshId) != aws.ToString(m.refresh.InstanceRefreshId) || again.Status != m.refresh.Status {
		return nil, err
	}
	if k.isMonitored() {
		m.view, _ = r.survey(ctx, k) // without one, no instance is ended
	}
	// Otherwise the rollback's refresh could be taken for the update's, and be canceled.
	if now, err := r.describe(ctx, aws.ToString(k.StackId)); now == nil || now.StackStatus != k.StackStatus {
		return nil, err
	}
	m.at = time.Now()
	return m, nil
}

// newestRefresh returns a zero refresh if the group has had none.
func (s *Session) newestRefresh(ctx context.Context, g *group) (newest astypes.InstanceRefresh, err error) {
	if g == nil {
		return newest, nil
	}
	out, err := autoscaling.NewFromConfig(s.aws).DescribeInstanceRefreshes(ctx, &autoscaling.DescribeInstanceRefreshesInput{
		AutoScalingGroupName: g.AutoScalingGroupName, MaxRecords: aws.Int32(1),
	})
	if err != nil {
		return newest, fmt.Errorf("read the instance refresh: %w", err)
	}
	if len(out.InstanceRefreshes) > 0 {
		newest = out.InstanceRefreshes[0]
	}
	return newest, nil
}

func (r *rollback) act(ctx context.Context, m *moment) error {
	protects, next := r.decide(m)
	change := r.unprotect
	if protects {
		change = r.protect
	}
	if err := change(ctx, m.group); err != nil {
		return err
	}
	// This waits for the launches, so none is ended without a look at its member.
	if m.isUpdating && m.isRefreshing() && r.canceled == "" {
		out, err := autoscaling.NewFromConfig(r.aws).CancelInstanceRefresh(ctx, &autoscaling.CancelInstanceRefreshInput{
			AutoScalingGroupName: m.group.AutoScalingGroupName, WaitForTransitioningInstances: aws.Bool(true),
		})
		if err == nil {
			r.canceled = aws.ToString(out.InstanceRefreshId)
		} else if !hasCode(err, "ActiveInstanceRefreshNotFound") {
			return fmt.Errorf("cancel the instance refresh: %w", err)
		}
	}
	if next == nil {
		return nil
	}
	return r.end(ctx, m.group, next)
}

// decide returns whether the instances in service must be protected, and the one to end now, if any.
// It ends only an instance that the group would not replace with the update's settings.
func (r *rollback) decide(m *moment) (protects bool, next *astypes.Instance) {
	g := m.group
	launching := g.instancesIn(string(astypes.LifecycleStatePending))
	serving, desired := len(g.instancesIn(string(astypes.LifecycleStateInService))), int(aws.ToInt32(g.DesiredCapacity))
	isCanceling := m.isCanceling()
	if isCanceling && r.inFlight == nil {
		r.inFlight = append([]string{}, launching...)
	}
	var goesAnyway func(*astypes.Instance) bool
	switch {
	case m.isRefreshing() && (m.isUpdating || aws.ToString(m.refresh.InstanceRefreshId) == r.canceled):
		protects, goesAnyway = true, func(*astypes.Instance) bool { return false }
	case m.isRefreshing(): // the rollback's
		// It skips instances with the earlier version. But no other joins beside an unhealthy member,
		// and the scale-in to the earlier size can still be due.
		hasWork := slices.ContainsFunc(g.Instances, func(i astypes.Instance) bool { return m.isOutdated(&i) })
		surplus := g.surplus()
		if hasWork {
			surplus-- // the refresh's own launch
		}
		goesAnyway = func(i *astypes.Instance) bool {
			return surplus > 0 || m.isOutdated(i) || hasWork && i.LifecycleState == astypes.LifecycleStateInService
		}
	default:
		protects = m.isUpdating || isCanceling || len(launching) > 0 || serving < desired
		goesAnyway = func(i *astypes.Instance) bool {
			return g.surplus() > 0 || isCanceling && slices.Contains(r.inFlight, aws.ToString(i.InstanceId))
		}
	}
	for i := range g.Instances {
		in, id := &g.Instances[i], aws.ToString(g.Instances[i].InstanceId)
		isUnhealthy := in.LifecycleState == astypes.LifecycleStateInService && m.member(id).Health.Is == states.No
		if !goesAnyway(in) || !isUnhealthy && !slices.Contains(launching, id) {
			continue
		}
		protects = true
		if next == nil && !slices.Contains(r.ended, id) && m.mayEnd(in, r.ended) {
			next = in
		}
	}
	return protects && m.at.Sub(r.begun) < longestProtection, next
}

func (m *moment) isRefreshing() bool {
	return m.refresh.Status == astypes.InstanceRefreshStatusPending || m.refresh.Status == astypes.InstanceRefreshStatusInProgress
}

func (m *moment) isCanceling() bool {
	return m.refresh.Status == astypes.InstanceRefreshStatusCancelling
}

// isOutdated reports whether the refresh replaces an instance. With a desired configuration, the
// group has that version only after the refresh.
func (m *moment) isOutdated(i *astypes.Instance) bool {
	target := m.group.LaunchTemplate
	if d := m.refresh.DesiredConfiguration; d != nil {
		target = d.LaunchTemplate
	}
	return target != nil && i.LaunchTemplate != nil && aws.ToString(i.LaunchTemplate.Version) != aws.ToString(target.Version)
}

// member returns a zero member, whose health is unknown, if the instance has none.
func (m *moment) member(id string) status.Member {
	if m.view == nil || m.view.MemberOf(id) == nil {
		return status.Member{}
	}
	return *m.view.MemberOf(id)
}

// mayEnd reports whether an instance is no healthy voter, and the cluster may lose it.
func (m *moment) mayEnd(in *astypes.Instance, ended []string) bool {
	if m.view == nil {
		return false
	}
	id := aws.ToString(in.InstanceId)
	switch own := m.member(id); in.LifecycleState {
	case astypes.LifecycleStateInService:
		if own.Unhealthy == nil || m.view.Here.At.Sub(*own.Unhealthy) < longerThanRestart {
			return false
		}
	case astypes.LifecycleStatePendingWait:
		if own.Health.Is == states.Yes && own.Role != status.Learner { // its launch is about to succeed
			return false
		}
	default:
		return false
	}
	return m.view.Without(ended...).MayLose(id).Objection == nil
}

// end abandons a launch through its hook, because AWS does not say that a request to terminate the
// instance ends that wait.
func (r *rollback) end(ctx context.Context, g *group, in *astypes.Instance) (err error) {
	client, id := autoscaling.NewFromConfig(r.aws), aws.ToString(in.InstanceId)
	if in.LifecycleState == astypes.LifecycleStateInService {
		_, err = client.TerminateInstanceInAutoScalingGroup(ctx, &autoscaling.TerminateInstanceInAutoScalingGroupInput{
			InstanceId: &id, ShouldDecrementDesiredCapacity: aws.Bool(false),
		})
	} else {
		_, err = client.CompleteLifecycleAction(ctx, &autoscaling.CompleteLifecycleActionInput{
			AutoScalingGroupName: g.AutoScalingGroupName, InstanceId: &id,
			LifecycleHookName: aws.String(launchingHook), LifecycleActionResult: aws.String("ABANDON"),
		})
	}
	switch {
	case hasCode(err, "ValidationError", "ScalingActivityInProgress"): // the group has acted first; the next step sees how
		return nil
	case err != nil:
		return fmt.Errorf("terminate %s: %w", id, err)
	}
	r.ended = append(r.ended, id)
	r.say("Terminating %s first, because it is not a healthy voter.", id)
	return nil
}

// close ends the protection, also after an interruption, because the rollback's refresh would wait
// for it and then fail.
func (r *rollback) close(ctx context.Context, k *stack) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 15*time.Second)
	defer cancel()
	g, err := r.groupOf(ctx, k)
	if err == nil {
		err = r.unprotect(ctx, g)
	}
	if err != nil {
		r.say("warning: instances may still be protected from scale-in, which blocks their replacement; run the command again: %v", err)
	}
}
