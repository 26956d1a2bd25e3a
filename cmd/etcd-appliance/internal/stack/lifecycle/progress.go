package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
)

// event is a line of progress, from the stack, the group or a daemon.
type event struct {
	at        time.Time
	who, what string
	kind      string // the type of a resource, whose logical ID is who
	isFault   bool
	// failsLaunch says that a new instance has given up.
	failsLaunch bool
}

// subject returns who or what the event is about.
func (e *event) subject() string { return describeResource(e.who, e.kind) }

// autoScaling is who reports that EC2 has refused an instance.
const autoScaling = "Auto Scaling"

// progress is what has happened during the last operation of a stack.
type progress struct {
	stack *stack
	seen  []event
	cause *event // why this command has canceled the operation; nil if it has not
}

// follow prints the progress of an operation until it ends. before is the stack as it was last
// read. The hook, if any, sees each new state.
func (s *Session) follow(ctx context.Context, before *stack, hook func(context.Context, *progress) error) (*progress, error) {
	p, begun := &progress{stack: before}, time.Now()
	err := s.await(ctx, func(ctx context.Context) (bool, error) {
		now, err := s.describe(ctx, aws.ToString(before.StackId))
		if now == nil {
			return false, cmp.Or(err, errNoResult)
		}
		// Reads are eventually consistent, so the first ones can show the end of the previous operation.
		isOld := now.StackStatus == before.StackStatus && aws.ToTime(now.LastUpdatedTime).Equal(aws.ToTime(before.LastUpdatedTime))
		if isOld && !now.isBusy() && time.Since(begun) < 10*s.pause {
			return false, nil
		}
		p.stack = now
		ui.WaitsFor(ctx, now.awaited())
		if hook != nil {
			if err := hook(ctx, p); err != nil {
				return false, err
			}
		}
		if err := s.catchUp(ctx, p); err != nil {
			return false, err
		}
		return !now.isBusy(), nil
	})
	return p, err
}

// catchUp prints what is new.
func (s *Session) catchUp(ctx context.Context, p *progress) error {
	all, since, err := s.stackEvents(ctx, p.stack)
	if err != nil {
		return err
	}
	all = slices.Concat(all, s.failedLaunches(ctx, p.stack, since), s.daemonEvents(ctx, p.stack, since))
	slices.SortStableFunc(all, func(a, b event) int { return a.at.Compare(b.at) })
	for _, e := range all {
		isSame := func(old event) bool { return old.at.Equal(e.at) && old.who == e.who && old.what == e.what }
		if i := slices.IndexFunc(p.seen, isSame); i >= 0 {
			p.seen[i] = e // a report can have cleared
			continue
		}
		p.seen = append(p.seen, e)
		s.say("%s  %s: %s", e.at.Format(time.TimeOnly), e.subject(), events.Printable(e.what))
	}
	return nil
}

// stackEvents returns the events of the last operation, the oldest first, and its start by the clock of AWS.
func (s *Session) stackEvents(ctx context.Context, k *stack) (list []event, since time.Time, err error) {
	starts := []types.ResourceStatus{types.ResourceStatusCreateInProgress, types.ResourceStatusUpdateInProgress, types.ResourceStatusDeleteInProgress}
	in := &cloudformation.DescribeStackEventsInput{StackName: k.StackId}
	err = pages(&in.NextToken, func() (*string, error) {
		out, err := cloudformation.NewFromConfig(s.aws).DescribeStackEvents(ctx, in)
		if err != nil {
			return nil, fmt.Errorf("read the events of the stack: %w", err)
		}
		for _, raw := range out.StackEvents {
			since = aws.ToTime(raw.Timestamp).UTC()
			if aws.ToString(raw.PhysicalResourceId) == aws.ToString(k.StackId) && slices.Contains(starts, raw.ResourceStatus) {
				return nil, nil
			}
			if e, matters := eventOf(&raw); matters {
				list = append(list, e)
			}
		}
		return out.NextToken, nil
	})
	slices.Reverse(list)
	return list, since, err
}

func eventOf(from *types.StackEvent) (e event, matters bool) {
	state, reason := string(from.ResourceStatus), aws.ToString(from.ResourceStatusReason)
	e = event{at: aws.ToTime(from.Timestamp).UTC(), who: aws.ToString(from.LogicalResourceId), what: strings.ToLower(strings.ReplaceAll(state, "_", " "))}
	e.kind = aws.ToString(from.ResourceType)
	switch {
	case strings.HasSuffix(reason, " cancelled"): //nolint:misspell // follows the failure of another resource; another text only adds a line
		return e, false
	case strings.HasSuffix(state, "_FAILED"):
		e.what, e.isFault = e.what+": "+reason, true
	case e.who == nameGuard:
		return e, false
	case from.ResourceStatus == types.ResourceStatusDeleteSkipped:
		e.what = "kept"
	case strings.HasSuffix(state, "_IN_PROGRESS"):
		return e, strings.Contains(state, "ROLLBACK") || e.who == "Group" && reason == ""
	}
	return e, true
}

// launches returns the activities of a stack's group since a time, the newest first. The first page
// is enough for a command that polls. No field tells a launch from a termination: if the text changes,
// a refusal of EC2 only stays the stated cause after a later launch has overcome it.
func (s *Session) launches(ctx context.Context, k *stack, since time.Time) ([]astypes.Activity, error) {
	out, err := autoscaling.NewFromConfig(s.aws).DescribeScalingActivities(ctx, &autoscaling.DescribeScalingActivitiesInput{
		AutoScalingGroupName: aws.String(cluster.GroupPrefix + k.cluster()), IncludeDeletedGroups: aws.Bool(true),
	})
	if err != nil {
		return nil, fmt.Errorf("read the activities of the group: %w", err)
	}
	return slices.DeleteFunc(out.Activities, func(a astypes.Activity) bool {
		isLaunch := a.StatusCode == astypes.ScalingActivityStatusCodeFailed || strings.HasPrefix(aws.ToString(a.Description), "Launching")
		return !isLaunch || aws.ToTime(a.StartTime).Before(since)
	}), nil
}

// failedLaunches returns why EC2 refuses instances, which the stack's events often omit. A refusal is
// no fault once a later launch has started: in a new account, the first ones fail until IAM knows the
// service-linked role. The operation does not depend on it, so errors are ignored.
func (s *Session) failedLaunches(ctx context.Context, k *stack, since time.Time) (list []event) {
	all, _ := s.launches(ctx, k, since)
	for _, a := range all {
		at := aws.ToTime(a.StartTime).UTC()
		overcomes := func(other astypes.Activity) bool {
			return !isRefused(&other) && aws.ToTime(other.StartTime).After(at)
		}
		if isRefused(&a) {
			list = append(list, event{at: at, who: autoScaling, what: aws.ToString(a.StatusMessage), isFault: !slices.ContainsFunc(all, overcomes)})
		}
	}
	return list
}

// isRefused reports whether EC2 has ended a launch. It cancels one that it had accepted, as when the
// key of a volume cannot be used. The cause of an abandoned hook is in the daemon's events.
func isRefused(a *astypes.Activity) bool {
	isCanceled := a.StatusCode == astypes.ScalingActivityStatusCodeCancelled //nolint:misspell // the SDK's name
	return a.StatusCode == astypes.ScalingActivityStatusCodeFailed || isCanceled && !strings.Contains(aws.ToString(a.StatusMessage), "Lifecycle Action")
}

// volumeKey matches the reasons for which EC2 ends a launch if it cannot use the key of a volume
// (https://docs.aws.amazon.com/autoscaling/ec2/userguide/ts-as-instancelaunchfailure.html).
var volumeKey = regexp.MustCompile(`InvalidKMSKey|Client error on launch`)

// daemonEvents ignores errors too: the log group does not exist before the first instance has booted.
func (s *Session) daemonEvents(ctx context.Context, k *stack, since time.Time) []event {
	if !k.isMonitored() {
		return nil
	}
	sent, _ := s.logOf(k).Events(ctx, since, 1000)
	return progressOf(sent, k.is("CREATE_"))
}

// progressOf converts the events of daemons. A new stack has no outage to report.
func progressOf(sent []events.Event, isCreation bool) (list []event) {
	for i, e := range sent {
		isCleared := slices.ContainsFunc(sent[i:], func(later events.Event) bool { return later.Kind == events.Cleared && later.Report == e.Report })
		failsLaunch := e.Code == events.LaunchFailed
		isFault := e.Kind == events.Raised && !isCleared || failsLaunch
		if isCreation && !isFault { // the report of a loss that stands has the cause of the failure
			var isNews bool
			if e, isNews = e.DuringCreation(); !isNews {
				continue
			}
		}
		text := e.Text()
		if e.Kind == events.Cleared {
			text = "cleared: " + text
		}
		list = append(list, event{at: e.Time.UTC(), who: cmp.Or(e.Instance, "operator"), what: text, isFault: isFault, failsLaunch: failsLaunch})
	}
	return list
}

// failure returns the first fault of the operation, and those that have followed.
func (p *progress) failure(hint string) error {
	faults := slices.DeleteFunc(slices.Clone(p.seen), func(e event) bool { return !e.isFault })
	slices.SortStableFunc(faults, func(a, b event) int { return a.at.Compare(b.at) })
	if p.cause != nil { // its daemon's event says more than the group, and can arrive later
		first := *p.cause
		if i := slices.IndexFunc(faults, func(e event) bool { return e.failsLaunch }); i >= 0 {
			first = faults[i]
		}
		faults = []event{first}
	}
	text, label := fmt.Sprintf("the stack %s ended in %s", p.stack.name, p.stack.StackStatus), "cause"
	var shown []string
	for _, e := range faults {
		if !slices.Contains(shown, e.what) && len(shown) < 4 {
			text += fmt.Sprintf("\n%s: %s: %s", label, e.subject(), events.Printable(e.what))
			shown, label = append(shown, e.what), "later"
		}
	}
	if len(faults) == 0 {
		text += "\ncause: " + cmp.Or(aws.ToString(p.stack.StackStatusReason), "CloudFormation gives no reason")
	} else if first := faults[0]; first.who == autoScaling && volumeKey.MatchString(first.what) {
		hint = "the volumes' KMS key, from KmsKeyArn or the account's default, must be enabled and allow " + linkedRole +
			": " + docs.Pages + "configuration.md#your-own-key-for-the-volumes ; " + hint
	} else if first.who == volumeRule {
		hint = withoutBin + "; " + hint
	} else if first.who == "Group" && strings.Contains(first.what, "signal") { // another text only loses this hint
		hint = "if no daemon has sent an event, check that the subnets reach AWS and that the image has the AWS CLI; etcd-appliance logs INSTANCE shows its console; " + hint
	}
	return cli.WithHint(errors.New(text), hint)
}
