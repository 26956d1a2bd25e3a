package stack

import (
	"errors"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

var errRetained = errors.New("retained")

// remove takes a resource out of the stack, and deletes it unless its policy retains it. Resources
// with generated names and without data are only forgotten.
func (s *Stack) remove(id string, retaining []string) (err error) {
	name := aws.String(s.resources[id]["Ref"])
	switch policy := field(field(&s.template.Resources, id), "DeletionPolicy"); {
	case policy != nil && slices.Contains(retaining, policy.Value):
		err = errRetained
	case s.typeOf(id) == groupType:
		err = s.removeGroup(name)
	case s.typeOf(id) == ingressType:
		err = s.setRules(s.resources[id], nil)
	case s.typeOf(id) == "AWS::KMS::Alias":
		_, err = kms.NewFromConfig(s.aws).DeleteAlias(s.ctx, &kms.DeleteAliasInput{AliasName: name})
	case s.typeOf(id) == "AWS::Route53::HostedZone":
		_, err = route53.NewFromConfig(s.aws).DeleteHostedZone(s.ctx, &route53.DeleteHostedZoneInput{Id: name})
	case s.typeOf(id) == "AWS::S3::Bucket":
		_, err = s3.NewFromConfig(s.aws, pathStyle).DeleteBucket(s.ctx, &s3.DeleteBucketInput{Bucket: name})
	}
	if err == nil || errors.Is(err, errRetained) {
		delete(s.resources, id)
		s.order = slices.DeleteFunc(s.order, func(other string) bool { return other == id })
	}
	return err
}

// removeGroup skips the lifecycle hooks, because AWS does not document that CloudFormation waits for them.
func (s *Stack) removeGroup(name *string) error {
	if _, err := autoscaling.NewFromConfig(s.aws).DeleteAutoScalingGroup(s.ctx, &autoscaling.DeleteAutoScalingGroupInput{AutoScalingGroupName: name, ForceDelete: aws.Bool(true)}); err != nil {
		return err
	}
	return s.until(func() (bool, error) {
		out, err := autoscaling.NewFromConfig(s.aws).DescribeAutoScalingGroups(s.ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{*name}})
		return err == nil && len(out.AutoScalingGroups) == 0, err
	})
}

// until waits for a condition or an error.
func (s *Stack) until(holds func() (bool, error)) error {
	for {
		if done, err := holds(); done || err != nil {
			return err
		}
		select {
		case <-s.ctx.Done():
			return s.ctx.Err()
		case <-time.After(100 * time.Millisecond):
		}
	}
}
