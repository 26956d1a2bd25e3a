package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	cfn "github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/smithy-go"
)

// codeOf returns the code of an error from AWS, or an empty string.
func codeOf(err error) string {
	if refusal, is := errors.AsType[smithy.APIError](err); is {
		return refusal.ErrorCode()
	}
	return ""
}

// stack describes a stack. Only its ID finds a deleted one.
func (w *walk) stack(ctx context.Context, nameOrID string) (*types.Stack, error) {
	out, err := cfn.NewFromConfig(w.aws).DescribeStacks(ctx, &cfn.DescribeStacksInput{StackName: &nameOrID})
	if err != nil {
		return nil, err
	}
	return &out.Stacks[0], nil
}

// awaitStack returns a stack once its operation has ended.
func (w *walk) awaitStack(ctx context.Context, nameOrID string) (s *types.Stack, err error) {
	ended := await(ctx, func() error {
		if s, err = w.stack(ctx, nameOrID); err == nil && strings.HasSuffix(string(s.StackStatus), "_IN_PROGRESS") {
			return fmt.Errorf("the stack %s is in the state %s", *s.StackName, s.StackStatus)
		}
		return nil
	})
	return s, errors.Join(ended, err)
}

// faultsOf returns the reasons in a stack's last events.
func (w *walk) faultsOf(ctx context.Context, s *types.Stack) error {
	out, err := cfn.NewFromConfig(w.aws).DescribeStackEvents(ctx, &cfn.DescribeStackEventsInput{StackName: s.StackId})
	for i := 0; out != nil && i < len(out.StackEvents); i++ {
		if e := &out.StackEvents[i]; strings.HasSuffix(string(e.ResourceStatus), "_FAILED") {
			err = errors.Join(err, fmt.Errorf("%s: %s", aws.ToString(e.LogicalResourceId), aws.ToString(e.ResourceStatusReason)))
		}
	}
	return err
}

func parameterOf(s *types.Stack, key string) string {
	for _, p := range s.Parameters {
		if aws.ToString(p.ParameterKey) == key {
			return aws.ToString(p.ParameterValue)
		}
	}
	return ""
}

func outputOf(s *types.Stack, key string) string {
	for _, o := range s.Outputs {
		if aws.ToString(o.OutputKey) == key {
			return aws.ToString(o.OutputValue)
		}
	}
	return ""
}

// createChangeSet changes one parameter of the cluster, without the checks of update.
func (w *walk) createChangeSet(ctx context.Context, key string, change func(old string) string) (set *cfn.DescribeChangeSetOutput, err error) {
	s, err := w.stack(ctx, name)
	if err != nil {
		return nil, err
	}
	in := &cfn.CreateChangeSetInput{
		StackName: s.StackId, ChangeSetName: aws.String("walk-" + key), UsePreviousTemplate: aws.Bool(true), Capabilities: s.Capabilities,
		Parameters: []types.Parameter{{ParameterKey: &key, ParameterValue: aws.String(change(parameterOf(s, key)))}},
	}
	for _, p := range s.Parameters {
		if *p.ParameterKey != key {
			in.Parameters = append(in.Parameters, types.Parameter{ParameterKey: p.ParameterKey, UsePreviousValue: aws.Bool(true)})
		}
	}
	w.say("Creating a change set that sets %s=%s", key, *in.Parameters[0].ParameterValue)
	created, err := cfn.NewFromConfig(w.aws).CreateChangeSet(ctx, in)
	if err != nil {
		return nil, err
	}
	ended := await(ctx, func() error {
		set, err = cfn.NewFromConfig(w.aws).DescribeChangeSet(ctx, &cfn.DescribeChangeSetInput{ChangeSetName: created.Id})
		if err == nil && slices.Contains([]types.ChangeSetStatus{types.ChangeSetStatusCreatePending, types.ChangeSetStatusCreateInProgress}, set.Status) {
			return errors.New("the change set is not complete")
		}
		return nil
	})
	if err = errors.Join(ended, err); err != nil {
		return nil, err
	}
	if set.Status != types.ChangeSetStatusCreateComplete {
		return nil, fmt.Errorf("the change set has failed: %s", aws.ToString(set.StatusReason))
	}
	set.ChangeSetId = created.Id
	return set, nil
}

func (w *walk) executeChangeSet(ctx context.Context, set *cfn.DescribeChangeSetOutput) error {
	_, err := cfn.NewFromConfig(w.aws).ExecuteChangeSet(ctx, &cfn.ExecuteChangeSetInput{ChangeSetName: set.ChangeSetId})
	return err
}

// previewClients observes what a change set marks for a parameter that only security groups use.
func (w *walk) previewClients(ctx context.Context) error {
	set, err := w.createChangeSet(ctx, "ClientCidr", func(string) string { return "192.0.2.0/24" })
	if err != nil {
		return err
	}
	w.observer.note(func(s *seen) {
		for _, c := range set.Changes {
			s.marked = append(s.marked, aws.ToString(c.ResourceChange.LogicalResourceId))
		}
	})
	_, err = cfn.NewFromConfig(w.aws).DeleteChangeSet(ctx, &cfn.DeleteChangeSetInput{ChangeSetName: set.ChangeSetId})
	return err
}
