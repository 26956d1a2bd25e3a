package stack

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	cfn "github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

type changeSet struct {
	next       *Stack
	text       string
	parameters []types.Parameter
	changes    []types.Change
	tags       []types.Tag
	retags     bool
	wasRead    bool
	wasTried   bool
	version    string // of the launch template, to which a rollback returns; empty: it creates one
}

// recreating has createOnlyProperties (Always) and conditionalCreateOnlyProperties of the resource
// provider schemas (https://docs.aws.amazon.com/AWSCloudFormation/latest/TemplateReference/resource-type-schemas.html).
var recreating = map[string]types.RequiresRecreation{
	"AutoScalingGroup.AutoScalingGroupName": "Always", "AutoScalingGroup.LaunchTemplate": "Conditionally", "AutoScalingGroup.VPCZoneIdentifier": "Conditionally",
	"SecurityGroup.GroupDescription": "Always", "SecurityGroup.GroupName": "Always", "SecurityGroup.VpcId": "Always",
	"SecurityGroupIngress.CidrIp": "Always", "SecurityGroupIngress.GroupId": "Always", "SecurityGroupIngress.SourceSecurityGroupId": "Always",
	"HostedZone.Name": "Always", "Bucket.BucketName": "Always", "Alias.AliasName": "Always", "Alarm.AlarmName": "Always", "Subscription.Endpoint": "Always",
}

var updatable = []types.StackStatus{types.StackStatusCreateComplete, types.StackStatusUpdateComplete, types.StackStatusUpdateRollbackComplete}

// CreateChangeSet compares a stack with another template or other parameters.
func (v *Service) CreateChangeSet(_ context.Context, in *cfn.CreateChangeSetInput) (*cfn.CreateChangeSetOutput, error) {
	return with(v, in.StackName, func(d *deployment) (_ *cfn.CreateChangeSetOutput, err error) {
		if !slices.Contains(updatable, d.StackStatus) {
			return nil, invalid("Stack:" + *d.StackId + " is in " + string(d.StackStatus) + " state and can not be updated.")
		}
		c := &changeSet{text: aws.ToString(in.TemplateBody)}
		if aws.ToBool(in.UsePreviousTemplate) {
			c.text = d.text
		}
		if c.tags = in.Tags; c.tags == nil { // only an empty list removes them
			c.tags = d.Tags
		}
		c.retags = len(c.tags) != len(d.Tags) || slices.ContainsFunc(c.tags, func(t types.Tag) bool {
			return !slices.ContainsFunc(d.Tags, func(old types.Tag) bool { return reflect.DeepEqual(t, old) })
		})
		given := slices.Clone(in.Parameters)
		for i, p := range given {
			if aws.ToBool(p.UsePreviousValue) {
				given[i].ParameterValue = aws.String(d.engine.parameters[*p.ParameterKey])
			}
		}
		if c.next, c.parameters, err = v.load(*d.StackName, c.text, given, in.Capabilities); err == nil {
			c.changes, err = d.engine.compare(c.next)
		}
		if err = cmp.Or(awsfake.Refuse("cloudformation", in), err); err != nil {
			return nil, err
		}
		id := strings.Replace(*d.StackId, ":stack/"+*d.StackName, ":changeSet/"+*in.ChangeSetName, 1)
		d.changeSets[id] = c
		return &cfn.CreateChangeSetOutput{Id: &id, StackId: d.StackId}, nil
	})
}

// compare returns the changes that lead to another stack, in the order in which they are made.
func (s *Stack) compare(next *Stack) (changes []types.Change, err error) {
	next.resources, next.isPlan = maps.Clone(s.resources), true
	if err := next.createAll(); err != nil {
		return nil, invalid(err.Error())
	}
	add := func(action types.ChangeAction, id, kind string, details []types.ResourceChangeDetail) {
		c := &types.ResourceChange{Action: action, LogicalResourceId: &id, ResourceType: &kind, Details: details}
		for _, detail := range details {
			switch needs := detail.Target.RequiresRecreation; {
			case needs == types.RequiresRecreationAlways && detail.Evaluation == types.EvaluationTypeStatic:
				c.Replacement = types.ReplacementTrue
			case needs != types.RequiresRecreationNever && c.Replacement != types.ReplacementTrue:
				c.Replacement = types.ReplacementConditional
			}
		}
		changes = append(changes, types.Change{Type: types.ChangeTypeResource, ResourceChange: c})
	}
	for _, id := range next.order {
		add(types.ChangeActionAdd, id, next.typeOf(id), nil)
	}
	var removed []string
	modified := map[string][]types.ResourceChangeDetail{}
	for _, id := range s.order {
		if wanted, _ := next.wants(id); !wanted {
			removed = append(removed, id)
		} else if modified[id], err = s.compareResource(next, id); err != nil {
			return nil, invalid(err.Error())
		}
	}
	next.propagate(modified)
	for _, id := range s.order { // the launch template is before its group
		if len(modified[id]) > 0 {
			add(types.ChangeActionModify, id, s.typeOf(id), modified[id])
		}
	}
	for _, id := range removed {
		add(types.ChangeActionRemove, id, s.typeOf(id), nil)
	}
	return changes, nil
}

// propagate marks each property that has a GetAtt of a modified resource, even if the attribute
// cannot change. A Ref does not propagate (LocalStack's recording of AWS,
// test_unrelated_changes_update_propagation). That a branch of Fn::If counts although it is not
// taken is an assumption.
func (s *Stack) propagate(modified map[string][]types.ResourceChangeDetail) {
	var causes []string
	for _, id := range slices.Sorted(maps.Keys(modified)) {
		if len(modified[id]) > 0 {
			causes = append(causes, id)
		}
	}
	for i := 0; i < len(causes); i++ {
		for _, id := range slices.Sorted(maps.Keys(modified)) {
			all := cmp.Or(field(field(&s.template.Resources, id), "Properties"), &yaml.Node{})
			for pair := range slices.Chunk(all.Content, 2) {
				for _, attribute := range attributesIn(pair[1], causes[i]) {
					detail := detailOf(s.typeOf(id), pair[0].Value, types.EvaluationTypeDynamic)
					detail.ChangeSource, detail.CausingEntity = types.ChangeSourceResourceAttribute, &attribute
					modified[id] = append(modified[id], detail)
				}
			}
			if len(modified[id]) > 0 && !slices.Contains(causes, id) {
				causes = append(causes, id)
			}
		}
	}
}

// attributesIn returns the attributes of a resource that a value uses, as RESOURCE.NAME.
func attributesIn(n *yaml.Node, resource string) (found []string) {
	if function, argument := call(n); function == "GetAtt" {
		found = append(found, argument.Value)
	}
	for _, name := range variable.FindAllString(n.Value, -1) {
		found = append(found, strings.Trim(name, "${}"))
	}
	for _, child := range n.Content {
		found = append(found, attributesIn(child, resource)...)
	}
	return slices.DeleteFunc(found, func(name string) bool { return !strings.HasPrefix(name, resource+".") })
}

func (s *Stack) compareResource(next *Stack, id string) (details []types.ResourceChangeDetail, err error) {
	before, err := s.properties(id)
	after, failed := next.properties(id)
	names := slices.Concat(slices.Collect(maps.Keys(before)), slices.Collect(maps.Keys(after)))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if !reflect.DeepEqual(before[name], after[name]) {
			details = append(details, detailOf(s.typeOf(id), name, types.EvaluationTypeStatic))
		}
	}
	return details, errors.Join(err, failed)
}

func detailOf(kind, property string, evaluation types.EvaluationType) types.ResourceChangeDetail {
	needs := cmp.Or(recreating[kind[strings.LastIndexByte(kind, ':')+1:]+"."+property], types.RequiresRecreationNever)
	return types.ResourceChangeDetail{Evaluation: evaluation, Target: &types.ResourceTargetDefinition{Attribute: "Properties", Name: &property, RequiresRecreation: needs}}
}

// DescribeChangeSet shows a change set as incomplete the first time.
func (v *Service) DescribeChangeSet(_ context.Context, in *cfn.DescribeChangeSetInput) (*cfn.DescribeChangeSetOutput, error) {
	return with(v, in.ChangeSetName, func(d *deployment) (*cfn.DescribeChangeSetOutput, error) {
		switch c := d.changeSets[*in.ChangeSetName]; {
		case !c.wasRead:
			c.wasRead = true
			return &cfn.DescribeChangeSetOutput{Status: types.ChangeSetStatusCreateInProgress}, nil
		case len(c.changes) == 0 && !c.retags:
			return &cfn.DescribeChangeSetOutput{
				Status:       types.ChangeSetStatusFailed,
				StatusReason: aws.String("The submitted information didn't contain changes. Submit different information to create a change set."),
			}, nil
		default:
			return &cfn.DescribeChangeSetOutput{Status: types.ChangeSetStatusCreateComplete, Changes: c.changes, Parameters: c.parameters}, nil
		}
	})
}

// DeleteChangeSet deletes a change set.
func (v *Service) DeleteChangeSet(_ context.Context, in *cfn.DeleteChangeSetInput) (*cfn.DeleteChangeSetOutput, error) {
	return with(v, in.ChangeSetName, func(d *deployment) (*cfn.DeleteChangeSetOutput, error) {
		delete(d.changeSets, *in.ChangeSetName)
		return &cfn.DeleteChangeSetOutput{}, nil
	})
}
