package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/docs"
)

// changeSet is what CloudFormation would do.
type changeSet struct {
	id         *string // nil once it is executed
	parameters []types.Parameter
	resources  []types.ResourceChange
	isEmpty    bool // it changes nothing, so it cannot be executed
}

// createChangeSet keeps the stack's template if templateURL is empty. It always sends the list of
// tags, because CloudFormation removes the last tag only for an empty list.
func (s *Session) createChangeSet(ctx context.Context, k *stack, templateURL string, p parameters, tags []types.Tag) (*changeSet, error) {
	in := &cloudformation.CreateChangeSetInput{
		StackName: &k.name, ChangeSetName: aws.String(fmt.Sprint("etcd-appliance-", time.Now().UnixNano())), ChangeSetType: types.ChangeSetTypeUpdate,
		Parameters: p.forAWS(), Tags: append([]types.Tag{}, tags...), Capabilities: []types.Capability{types.CapabilityCapabilityIam},
	}
	if slices.Contains(k.Capabilities, types.CapabilityCapabilityNamedIam) { // of an edited template
		in.Capabilities = k.Capabilities
	}
	if templateURL == "" {
		in.UsePreviousTemplate = aws.Bool(true)
	} else {
		in.TemplateURL = &templateURL
	}
	out, err := cloudformation.NewFromConfig(s.aws).CreateChangeSet(ctx, in)
	if err != nil {
		return nil, fmt.Errorf("plan the update: %w", err)
	}
	c := &changeSet{id: out.Id}
	ui.WaitsFor(ctx, "CloudFormation to list the changes")
	if err := s.await(ctx, func(ctx context.Context) (bool, error) { return s.readChangeSet(ctx, c) }); err != nil {
		s.discard(ctx, c)
		return nil, err
	}
	c.dropUnaffected()
	return c, nil
}

// dropUnaffected removes what cannot change. CloudFormation lists each user of any attribute of a
// modified resource, although a resource keeps its ID and its ARN unless it is replaced.
func (c *changeSet) dropUnaffected() {
	var dropped []string
	cannotChange := func(d types.ResourceChangeDetail) bool {
		cause, attribute, _ := strings.Cut(aws.ToString(d.CausingEntity), ".")
		stays := func(r types.ResourceChange) bool {
			return aws.ToString(r.LogicalResourceId) == cause && r.Action == types.ChangeActionModify && !isReplaced(&r)
		}
		return d.ChangeSource == types.ChangeSourceResourceAttribute &&
			(slices.Contains(dropped, cause) || (attribute == "GroupId" || attribute == "Arn") && slices.ContainsFunc(c.resources, stays))
	}
	for i := 0; i < len(c.resources); i++ {
		r := &c.resources[i]
		details := slices.DeleteFunc(slices.Clone(r.Details), cannotChange)
		if len(details) == len(r.Details) {
			continue
		}
		r.Details = details
		if len(details) == 0 {
			dropped = append(dropped, aws.ToString(r.LogicalResourceId))
			c.resources = slices.Delete(c.resources, i, i+1)
		}
		i = -1 // the list is in no order, so its users may have been passed
	}
}

func (s *Session) readChangeSet(ctx context.Context, c *changeSet) (done bool, err error) {
	var out *cloudformation.DescribeChangeSetOutput
	c.resources = nil
	in := &cloudformation.DescribeChangeSetInput{ChangeSetName: c.id}
	if err := pages(&in.NextToken, func() (next *string, err error) {
		if out, err = cloudformation.NewFromConfig(s.aws).DescribeChangeSet(ctx, in); err != nil {
			return nil, fmt.Errorf("read the change set: %w", err)
		}
		for _, change := range out.Changes {
			if change.ResourceChange != nil {
				c.resources = append(c.resources, *change.ResourceChange)
			}
		}
		return out.NextToken, nil
	}); err != nil {
		return false, err
	}
	c.parameters = out.Parameters
	// A change set without changes fails, and only its text tells why. If that changes, the command
	// shows it as a refusal, and changes nothing either.
	reason := aws.ToString(out.StatusReason)
	if out.Status == types.ChangeSetStatusFailed && !strings.Contains(reason, "didn't contain changes") && !strings.Contains(reason, "No updates are to be performed") {
		return true, fmt.Errorf("CloudFormation refuses the update: %s%s", reason, s.validationErrors(ctx, &cloudformation.DescribeEventsInput{ChangeSetName: c.id}))
	}
	c.isEmpty = out.Status == types.ChangeSetStatusFailed
	return c.isEmpty || out.Status == types.ChangeSetStatusCreateComplete, nil
}

// validationErrors returns a line for each property that CloudFormation refuses. The reason of a change
// set or a new stack only refers to them. It is enough without them, so errors are ignored.
func (s *Session) validationErrors(ctx context.Context, of *cloudformation.DescribeEventsInput) (lines string) {
	out, err := cloudformation.NewFromConfig(s.aws).DescribeEvents(ctx, of)
	for i := 0; err == nil && i < len(out.OperationEvents); i++ {
		if e := &out.OperationEvents[i]; e.EventType == types.EventTypeValidationError {
			lines += "\n" + aws.ToString(e.ValidationPath) + ": " + aws.ToString(e.ValidationStatusReason)
		}
	}
	return lines
}

// discard deletes a change set that was not executed. One that is left does no harm.
func (s *Session) discard(ctx context.Context, c *changeSet) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	if c != nil && c.id != nil {
		_, _ = cloudformation.NewFromConfig(s.aws).DeleteChangeSet(ctx, &cloudformation.DeleteChangeSetInput{ChangeSetName: c.id})
	}
}

// resourceKinds names resource types. holdsData includes resources that are needed to find or read
// the data.
var resourceKinds = map[string]struct {
	name      string
	holdsData bool
}{
	"AWS::AutoScaling::AutoScalingGroup":        {"auto-scaling group", true},
	"AWS::S3::Bucket":                           {"archive bucket", true},
	"AWS::Route53::HostedZone":                  {"hosted zone", true},
	"AWS::KMS::Key":                             {"CA key", true},
	"AWS::KMS::Alias":                           {"CA key's alias", true},
	"AWS::EC2::LaunchTemplate":                  {"launch template", false},
	"AWS::EC2::SecurityGroup":                   {"security group", false},
	"AWS::EC2::SecurityGroupIngress":            {"ingress rule", false},
	"AWS::IAM::Role":                            {"instance role", false},
	"AWS::IAM::RolePolicy":                      {"policy of the instance role", false},
	"AWS::CloudWatch::Alarm":                    {"alarm", false},
	"AWS::CloudWatch::Dashboard":                {"dashboard", false},
	"AWS::S3::BucketPolicy":                     {"bucket policy", false},
	"AWS::IAM::InstanceProfile":                 {"instance profile", false},
	"AWS::Route53::RecordSet":                   {"DNS record", false},
	"AWS::ElasticLoadBalancingV2::LoadBalancer": {"load balancer", false},
	"AWS::ElasticLoadBalancingV2::TargetGroup":  {"target group", false},
	"AWS::ElasticLoadBalancingV2::Listener":     {"listener", false},
	"AWS::Rbin::Rule":                           {"retention rule of the volumes", false},
	"AWS::SNS::Topic":                           {"topic of the alarms", false},
	"AWS::SNS::Subscription":                    {"subscription to the alarms", false},
}

// nameGuard is the resource that makes an update of the cluster's name fail.
const nameGuard = "StackVersionMustNotChange"

// describeResource names a resource by its kind, and by the logical ID that the console shows.
func describeResource(id, resourceType string) string {
	kind, isKnown := resourceKinds[resourceType]
	switch {
	case id == nameGuard:
		return "empty security group that keeps the cluster's name from changing"
	case isKnown:
		return kind.name + " (" + id + ")"
	}
	return id
}

// isReplaced reports whether a resource is replaced, or may be. Every change of a group's launch
// template is marked Conditional, but the template's update policy makes it an instance refresh.
func isReplaced(c *types.ResourceChange) bool {
	isAlways := func(d types.ResourceChangeDetail) bool {
		return d.Target != nil && d.Target.RequiresRecreation == types.RequiresRecreationAlways
	}
	return c.Replacement == types.ReplacementTrue || c.Replacement == types.ReplacementConditional && slices.ContainsFunc(c.Details, isAlways)
}

// actions are the verbs of [describeChange] for --json.
var actions = map[string]plan.Action{"Adds": plan.Add, "Removes": plan.Remove, "Replaces": plan.Replace, "Changes": plan.Modify}

func describeChange(c *types.ResourceChange) (verb, what string) {
	what = fmt.Sprintf("%s (%s)", aws.ToString(c.LogicalResourceId), aws.ToString(c.ResourceType))
	if _, ok := resourceKinds[aws.ToString(c.ResourceType)]; ok {
		what = "the " + describeResource(aws.ToString(c.LogicalResourceId), aws.ToString(c.ResourceType))
	}
	switch {
	case c.Action == types.ChangeActionAdd:
		return "Adds", what
	case c.Action == types.ChangeActionRemove:
		return "Removes", what
	case isReplaced(c):
		return "Replaces", what
	}
	return "Changes", what
}

func (c *changeSet) checkKeepsData(p parameters) error {
	for _, change := range c.resources {
		kind := aws.ToString(change.ResourceType)
		isRotated := kind == "AWS::KMS::Key" && change.Action == types.ChangeActionRemove && p[paramAuthorityKeyArn] != "" // the old key is retained
		if resourceKinds[kind].holdsData && (change.Action == types.ChangeActionRemove || isReplaced(&change)) && !isRotated {
			verb, what := describeChange(&change)
			return refuse("create another cluster, and move the data: "+docs.Pages+"migrate.md", "this update %s %s, on which the cluster's data depends", strings.ToLower(verb), what)
		}
	}
	return nil
}

const notReplaced = "are not replaced"

// effectOnInstances says whether the group starts an instance refresh. CloudFormation cannot
// evaluate a dynamic change before the update.
func (c *changeSet) effectOnInstances() string {
	const how = " replaced, one at a time. Each new member joins before an old one leaves"
	effect := notReplaced
	for _, change := range c.resources {
		isTemplate := aws.ToString(change.ResourceType) == "AWS::EC2::LaunchTemplate"
		if isTemplate {
			effect = "may be" + how
		}
		for _, d := range change.Details {
			if d.Target != nil && d.Evaluation == types.EvaluationTypeStatic && (isTemplate || aws.ToString(d.Target.Name) == "VPCZoneIdentifier") {
				return "are all" + how
			}
		}
	}
	return effect
}
