package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// AWSSettings returns the SDK's configuration, or an error with a hint.
func AWSSettings(ctx context.Context) (aws.Config, error) {
	settings, err := awsclient.Settings(ctx)
	switch _, lacksProfile := errors.AsType[config.SharedConfigProfileNotExistError](err); {
	case lacksProfile:
		err = cli.WithHint(err, "check --profile and AWS_PROFILE; aws configure list-profiles lists them")
	case errors.Is(err, awsclient.ErrNoRegion):
		err = cli.WithHint(err, "add --region, or set AWS_REGION to the region of the stack")
	}
	return settings, err
}

// StackName returns a name unchanged, and the name of a stack for its ARN. It asks CloudFormation,
// because a stack in another account, or a later one, can have the same name.
func StackName(ctx context.Context, name string) (string, error) {
	if !strings.HasPrefix(name, "arn:") {
		return name, nil
	}
	settings, err := AWSSettings(ctx)
	if err != nil {
		return "", err
	}
	out, err := cloudformation.NewFromConfig(settings).DescribeStacks(ctx, &cloudformation.DescribeStacksInput{StackName: &name})
	if err != nil {
		return "", cli.WithHint(fmt.Errorf("read the stack %s: %w", name, err), "check that --region and --profile match the ARN")
	}
	if len(out.Stacks) != 1 || out.Stacks[0].StackStatus == types.StackStatusDeleteComplete {
		return "", cli.WithHint(fmt.Errorf("the stack %s is deleted", name), "use its name instead")
	}
	return aws.ToString(out.Stacks[0].StackName), nil
}
