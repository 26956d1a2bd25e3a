package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
)

// stack is a CloudFormation stack, which may be deleted.
type stack struct {
	types.Stack
	name       string
	parameters parameters
	resources  map[string]string // physical IDs by logical ID
	changing   []string          // the logical IDs of those in progress
}

// describe returns nil if no stack has the name or ID.
func (s *Session) describe(ctx context.Context, name string) (*stack, error) {
	out, err := cloudformation.NewFromConfig(s.aws).DescribeStacks(ctx, &cloudformation.DescribeStacksInput{StackName: &name})
	switch {
	case hasCode(err, "ValidationError"): // no stack has the name, or can have it; AWS has no specific code
		return nil, nil
	case err != nil || len(out.Stacks) != 1:
		return nil, fmt.Errorf("read the stack %s: %w", name, cmp.Or(err, errNoResult))
	}
	found := stackOf(out.Stacks[0])
	resources, err := cloudformation.NewFromConfig(s.aws).DescribeStackResources(ctx, &cloudformation.DescribeStackResourcesInput{StackName: found.StackId})
	if err != nil {
		return nil, fmt.Errorf("read the resources of %s: %w", name, err)
	}
	for _, r := range resources.StackResources {
		found.resources[aws.ToString(r.LogicalResourceId)] = aws.ToString(r.PhysicalResourceId)
		if strings.HasSuffix(string(r.ResourceStatus), "_IN_PROGRESS") {
			found.changing = append(found.changing, aws.ToString(r.LogicalResourceId))
		}
	}
	return found, nil
}

// templateOf returns the text of a stack's template. That of a deleted stack stays for 90 days.
func (s *Session) templateOf(ctx context.Context, k *stack) (string, error) {
	out, err := cloudformation.NewFromConfig(s.aws).GetTemplate(ctx, &cloudformation.GetTemplateInput{
		StackName: k.StackId, TemplateStage: types.TemplateStageOriginal,
	})
	if err != nil {
		return "", fmt.Errorf("read the template of %s: %w", k.name, err)
	}
	return aws.ToString(out.TemplateBody), nil
}

// stackOf returns a stack without its resources.
func stackOf(from types.Stack) *stack {
	k := &stack{Stack: from, name: aws.ToString(from.StackName), parameters: parameters{}, resources: map[string]string{}}
	for _, p := range k.Parameters {
		k.parameters[aws.ToString(p.ParameterKey)] = aws.ToString(p.ParameterValue)
	}
	return k
}

// awaited names what an operation of the stack waits for.
func (k *stack) awaited() string {
	switch {
	case slices.Contains(k.changing, "Group") && k.is("CREATE_"):
		return "the instances to form the cluster, and to send their first metrics"
	case slices.Contains(k.changing, "Group") && k.is("UPDATE_"):
		return "the group to change its instances"
	case len(k.changing) > 0:
		return "CloudFormation: " + list(k.changing)
	}
	return "CloudFormation"
}

var errNoResult = errors.New("AWS has responded without a result")

// ErrNoStack means that another tool has created a group.
var ErrNoStack = errors.New("belongs to no CloudFormation stack")

// find returns the stack of the group that a name means. A stack whose group does not exist has only
// its own name. It returns nil if there is none.
func (s *Session) find(ctx context.Context, name string) (*stack, error) {
	named, err := cluster.GroupNamed(ctx, name)
	if err != nil {
		return nil, err
	}
	g := (*group)(named)
	found, err := s.describe(ctx, name)
	isForeign := g != nil && g.stackName() == "" // its operator needs no access to CloudFormation
	switch {
	case err != nil && (!isForeign || !isDenied(err)):
		return nil, err
	case g == nil || g.stackName() == name:
	case found != nil && found.isCluster():
		return nil, refuse("specify the name of the group; to delete a failed stack, run aws cloudformation delete-stack",
			"%q matches a stack, and the group %s, which is not from that stack", name, g.name())
	case isForeign:
		return nil, refuse("change it with the tool that has created it, such as Terraform", "the group %s %w", g.name(), ErrNoStack)
	default:
		found, err = s.describe(ctx, g.stackName())
	}
	if found != nil && !found.isCluster() {
		return nil, refuse("check the name, or use the tool that has created the stack", "the stack %s %w", found.name, errOtherTemplate)
	}
	return found, err
}

var errOtherTemplate = errors.New("is not from the template of etcd-appliance")

// predecessor returns the last deleted cluster of a name, or nil. CloudFormation lists it for 90 days.
func (s *Session) predecessor(ctx context.Context, name string) (*stack, error) {
	deleted, err := s.deletedStacks(ctx)
	last := deleted[name]
	if err != nil || last == nil {
		return nil, err
	}
	found, err := s.describe(ctx, aws.ToString(last.StackId))
	if found == nil || !found.isCluster() {
		return nil, err
	}
	return found, nil
}

// deletedStacks returns the last deleted stack of each name.
func (s *Session) deletedStacks(ctx context.Context) (map[string]*types.StackSummary, error) {
	last := map[string]*types.StackSummary{}
	in := &cloudformation.ListStacksInput{StackStatusFilter: []types.StackStatus{types.StackStatusDeleteComplete}}
	return last, pages(&in.NextToken, func() (*string, error) {
		out, err := cloudformation.NewFromConfig(s.aws).ListStacks(ctx, in)
		if err != nil {
			return nil, fmt.Errorf("list the deleted stacks: %w", err)
		}
		for i, one := range out.StackSummaries {
			name := aws.ToString(one.StackName)
			if last[name] == nil || !aws.ToTime(one.CreationTime).Before(aws.ToTime(last[name].CreationTime)) {
				last[name] = &out.StackSummaries[i]
			}
		}
		return out.NextToken, nil
	})
}

func (s *Session) missing(name string) error {
	return refuse("etcd-appliance list shows the clusters; check --region and --profile, or AWS_REGION and AWS_PROFILE", "no stack or cluster is named %q in account %s, %s", name, s.caller.AccountID, s.aws.Region)
}

func (k *stack) isCluster() bool {
	return k.parameters[paramStackVersion] != "" && k.parameters[paramHostedZone] != "" && k.parameters[paramSource] != ""
}

func (k *stack) cluster() string { return k.parameters[paramStackVersion] }

func (k *stack) is(prefix string) bool { return strings.HasPrefix(string(k.StackStatus), prefix) }

// isBusy reports whether an operation runs. REVIEW_IN_PROGRESS only means that a change set waits.
func (k *stack) isBusy() bool {
	return strings.HasSuffix(string(k.StackStatus), "_IN_PROGRESS") && !k.is("REVIEW")
}

// isComplete reports whether the stack has all its resources, and can be updated.
func (k *stack) isComplete() bool {
	return k.is("CREATE_COMPLETE") || k.StackStatus == types.StackStatusUpdateComplete || k.StackStatus == types.StackStatusUpdateRollbackComplete
}

func (k *stack) output(name string) string {
	for _, o := range k.Outputs {
		if aws.ToString(o.OutputKey) == name {
			return aws.ToString(o.OutputValue)
		}
	}
	return ""
}

// imageOf returns the AMI that the parameters of a stack or a change set select.
func imageOf(all []types.Parameter) (image string) {
	for _, p := range all {
		switch aws.ToString(p.ParameterKey) {
		case paramAMI:
			image = cmp.Or(aws.ToString(p.ParameterValue), image)
		case paramImageID:
			image = cmp.Or(image, aws.ToString(p.ResolvedValue))
		}
	}
	return image
}

// remove deletes a stack, and waits for the end.
func (s *Session) remove(ctx context.Context, k *stack) error {
	if aws.ToBool(k.EnableTerminationProtection) && !k.is("DELETE_IN_PROGRESS") {
		if _, err := cloudformation.NewFromConfig(s.aws).UpdateTerminationProtection(ctx, &cloudformation.UpdateTerminationProtectionInput{
			StackName: k.StackId, EnableTerminationProtection: aws.Bool(false),
		}); err != nil {
			return fmt.Errorf("disable the termination protection: %w", err)
		}
	}
	if _, err := cloudformation.NewFromConfig(s.aws).DeleteStack(ctx, &cloudformation.DeleteStackInput{StackName: k.StackId}); err != nil {
		return fmt.Errorf("delete the stack: %w", err)
	}
	p, err := s.follow(ctx, k, nil)
	if err == nil && !p.stack.is("DELETE_COMPLETE") {
		err = p.failure("fix the cause, and run the command again")
	}
	return err
}
