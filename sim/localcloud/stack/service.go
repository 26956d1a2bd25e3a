package stack

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	cfn "github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// Service is the API of CloudFormation in one region, as
// https://docs.aws.amazon.com/AWSCloudFormation/latest/APIReference describes it. Its methods never
// call the cloud: operations run in the background.
type Service struct {
	AWS        aws.Config
	Context    context.Context         // ends the operations
	IsSignaled func(stack string) bool // by its group
	Drop       func(kind, id string)   // deletes a resource for which the cloud has no request

	mu      sync.Mutex
	stacks  []*deployment
	image   string
	timeout time.Duration
}

// deployment is a stack with its history.
type deployment struct {
	types.Stack
	engine     *Stack // belongs to the running operation, if there is one
	text       string
	resources  []types.StackResource
	events     []types.StackEvent // the oldest first
	changeSets map[string]*changeSet
	role       instanceRole
	noEcho     []string   // the parameters whose values are masked
	lastGood   *changeSet // what a rollback returns to
	failure    error      // ends the wait for a resource of the running update
	cancel     Cancel
	versions   Versions
	stop       func() // cancels the running operation, and waits for it
}

const firstImage = "ami-01"

// Image returns the AMI to which every SSM parameter resolves.
func (v *Service) Image() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return cmp.Or(v.image, firstImage)
}

// PublishImage changes the AMI to which every SSM parameter resolves.
func (v *Service) PublishImage(id string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.image = id
}

// ShortenTimeout replaces the 30 minutes for which a new group is awaited. Longer timeouts shrink in proportion.
func (v *Service) ShortenTimeout(d time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.timeout = d
}

// RoleOf returns the ARN of the instance role of a stack's group.
func (v *Service) RoleOf(group string) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, d := range slices.Backward(v.stacks) {
		if group != "" && d.physical("Group") == group {
			return roleARN(d.physical("Role"))
		}
	}
	return ""
}

// ID returns the ID of the stack that a name, an ID or a change set identifies, or an empty string.
func (v *Service) ID(name string) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	if d := v.find(name); d != nil {
		return *d.StackId
	}
	return ""
}

// Names returns the stacks that are not deleted.
func (v *Service) Names() (names []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, d := range v.stacks {
		if d.StackStatus != types.StackStatusDeleteComplete {
			names = append(names, *d.StackName)
		}
	}
	return names
}

func (d *deployment) physical(id string) string {
	for _, r := range d.resources {
		if *r.LogicalResourceId == id {
			return aws.ToString(r.PhysicalResourceId)
		}
	}
	return ""
}

func invalid(message string) error { return awsfake.Error("ValidationError", message) }

// with calls f with a stack and the lock. Only its ID finds a deleted stack.
func with[Out any](v *Service, name *string, f func(*deployment) (*Out, error)) (*Out, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if d := v.find(aws.ToString(name)); d != nil {
		return f(d)
	}
	return nil, invalid("Stack with id " + aws.ToString(name) + " does not exist")
}

func (v *Service) find(name string) *deployment {
	for _, d := range v.stacks {
		if *d.StackId == name || *d.StackName == name && d.StackStatus != types.StackStatusDeleteComplete || d.changeSets[name] != nil {
			return d
		}
	}
	return nil
}

// load checks a request, and resolves SSM parameters again, as every creation and update does
// (UserGuide/cloudformation-supplied-parameter-types.html).
func (v *Service) load(name, text string, given []types.Parameter, capabilities []types.Capability) (s *Stack, resolved []types.Parameter, err error) {
	if strings.Contains(text, "AWS::IAM::") && len(capabilities) == 0 {
		return nil, nil, awsfake.Error("InsufficientCapabilitiesException", "Requires capabilities : [CAPABILITY_IAM]")
	}
	values := map[string]string{}
	for _, p := range given {
		values[aws.ToString(p.ParameterKey)] = aws.ToString(p.ParameterValue)
	}
	if s, err = load(v.Context, v.AWS, name, text, values); err != nil {
		return nil, nil, invalid(err.Error())
	}
	for _, key := range slices.Sorted(maps.Keys(s.parameters)) {
		p := types.Parameter{ParameterKey: &key, ParameterValue: aws.String(s.parameters[key])}
		if strings.HasPrefix(s.template.Parameters[key].Type, "AWS::SSM::Parameter::Value") {
			s.parameters[key] = cmp.Or(v.image, firstImage)
			p.ResolvedValue = aws.String(s.parameters[key])
		}
		resolved = append(resolved, p)
	}
	return s, resolved, nil
}

// CreateStack starts the creation of a stack, which is rolled back if it fails, unless that is disabled.
func (v *Service) CreateStack(_ context.Context, in *cfn.CreateStackInput) (*cfn.CreateStackOutput, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	name, text := aws.ToString(in.StackName), aws.ToString(in.TemplateBody)
	if v.find(name) != nil {
		return nil, &types.AlreadyExistsException{Message: aws.String("Stack [" + name + "] already exists")}
	}
	s, parameters, err := v.load(name, text, in.Parameters, in.Capabilities)
	if err = cmp.Or(awsfake.Refuse("cloudformation", in), err); err != nil {
		return nil, err
	}
	s.suffix = "-" + rand.Text()[:12]
	d := &deployment{engine: s, text: text, changeSets: map[string]*changeSet{}, stop: func() {}, Stack: types.Stack{
		StackName: &name, StackId: aws.String("arn:aws:cloudformation:" + v.AWS.Region + ":" + awsfake.AccountID + ":stack/" + name + "/" + rand.Text()),
		CreationTime: aws.Time(time.Now()), Parameters: parameters, Tags: in.Tags, Capabilities: in.Capabilities,
		EnableTerminationProtection: aws.Bool(aws.ToBool(in.EnableTerminationProtection)), DisableRollback: in.DisableRollback,
	}}
	s.id = *d.StackId
	v.stacks = append(v.stacks, d)
	v.begin(d, types.StackStatusCreateInProgress, v.create)
	return &cfn.CreateStackOutput{StackId: d.StackId}, nil
}

// DeleteStack starts the deletion of a stack, which also cancels its creation.
func (v *Service) DeleteStack(_ context.Context, in *cfn.DeleteStackInput) (*cfn.DeleteStackOutput, error) {
	return with(v, in.StackName, func(d *deployment) (*cfn.DeleteStackOutput, error) {
		switch {
		case *d.EnableTerminationProtection:
			return nil, invalid("Stack [" + *d.StackName + "] cannot be deleted while TerminationProtection is enabled")
		case d.StackStatus == types.StackStatusUpdateInProgress || d.StackStatus == types.StackStatusUpdateRollbackInProgress:
			return nil, invalid("Stack [" + *d.StackName + "] cannot be deleted while in status " + string(d.StackStatus))
		case d.StackStatus != types.StackStatusDeleteInProgress && d.StackStatus != types.StackStatusDeleteComplete:
			v.begin(d, types.StackStatusDeleteInProgress, v.delete)
		}
		return &cfn.DeleteStackOutput{}, nil
	})
}

// UpdateTerminationProtection sets whether DeleteStack is refused.
func (v *Service) UpdateTerminationProtection(_ context.Context, in *cfn.UpdateTerminationProtectionInput) (*cfn.UpdateTerminationProtectionOutput, error) {
	return with(v, in.StackName, func(d *deployment) (*cfn.UpdateTerminationProtectionOutput, error) {
		d.EnableTerminationProtection = aws.Bool(aws.ToBool(in.EnableTerminationProtection))
		return &cfn.UpdateTerminationProtectionOutput{StackId: d.StackId}, nil
	})
}

// DescribeStacks describes one stack, or without a name all that are not deleted.
func (v *Service) DescribeStacks(_ context.Context, in *cfn.DescribeStacksInput) (*cfn.DescribeStacksOutput, error) {
	if in.StackName == nil {
		v.mu.Lock()
		defer v.mu.Unlock()
		out := &cfn.DescribeStacksOutput{}
		for _, d := range v.stacks {
			if d.StackStatus != types.StackStatusDeleteComplete {
				out.Stacks = append(out.Stacks, d.described())
			}
		}
		return out, nil
	}
	return with(v, in.StackName, func(d *deployment) (*cfn.DescribeStacksOutput, error) {
		return &cfn.DescribeStacksOutput{Stacks: []types.Stack{d.described()}}, nil
	})
}

// described masks the parameters with NoEcho (UserGuide/parameters-section-structure.html).
func (d *deployment) described() types.Stack {
	shown := d.Stack
	shown.Parameters = slices.Clone(d.Parameters)
	for i, p := range shown.Parameters {
		if slices.Contains(d.noEcho, *p.ParameterKey) {
			shown.Parameters[i].ParameterValue = aws.String("****")
		}
	}
	return shown
}

// DescribeStackResources also lists the resources of a deleted stack.
func (v *Service) DescribeStackResources(_ context.Context, in *cfn.DescribeStackResourcesInput) (*cfn.DescribeStackResourcesOutput, error) {
	return with(v, in.StackName, func(d *deployment) (*cfn.DescribeStackResourcesOutput, error) {
		return &cfn.DescribeStackResourcesOutput{StackResources: slices.Clone(d.resources)}, nil
	})
}

// DescribeStackEvents returns the newest events first, in small pages.
func (v *Service) DescribeStackEvents(_ context.Context, in *cfn.DescribeStackEventsInput) (*cfn.DescribeStackEventsOutput, error) {
	return with(v, in.StackName, func(d *deployment) (*cfn.DescribeStackEventsOutput, error) {
		end := slices.IndexFunc(d.events, func(e types.StackEvent) bool { return *e.EventId == aws.ToString(in.NextToken) })
		if end < 0 {
			end = len(d.events)
		}
		out := &cfn.DescribeStackEventsOutput{StackEvents: slices.Clone(d.events[max(0, end-25):end])}
		if end > 25 {
			out.NextToken = out.StackEvents[0].EventId
		}
		slices.Reverse(out.StackEvents)
		return out, nil
	})
}

// GetTemplate returns the text of the current template.
func (v *Service) GetTemplate(_ context.Context, in *cfn.GetTemplateInput) (*cfn.GetTemplateOutput, error) {
	return with(v, in.StackName, func(d *deployment) (*cfn.GetTemplateOutput, error) {
		return &cfn.GetTemplateOutput{TemplateBody: aws.String(d.text)}, nil
	})
}

// ListStacks includes deleted stacks.
func (v *Service) ListStacks(_ context.Context, in *cfn.ListStacksInput) (*cfn.ListStacksOutput, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	out := &cfn.ListStacksOutput{}
	for _, d := range slices.Backward(v.stacks) {
		if len(in.StackStatusFilter) == 0 || slices.Contains(in.StackStatusFilter, d.StackStatus) {
			out.StackSummaries = append(out.StackSummaries, types.StackSummary{
				StackName: d.StackName, StackId: d.StackId, CreationTime: d.CreationTime, StackStatus: d.StackStatus, TemplateDescription: descriptionOf(d.text),
			})
		}
	}
	return out, nil
}

// descriptionOf returns the description of a template; nil if it has none.
func descriptionOf(text string) *string {
	var template struct {
		Description *string `yaml:"Description"`
	}
	_ = yaml.Unmarshal([]byte(text), &template) // the stack was created from it
	return template.Description
}
