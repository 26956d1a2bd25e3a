package awsfake

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	logs "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
)

// CloudWatchLogs is the part of that service that package localcloud serves.
type CloudWatchLogs interface {
	CreateLogGroup(context.Context, *logs.CreateLogGroupInput, ...func(*logs.Options)) (*logs.CreateLogGroupOutput, error)
	PutRetentionPolicy(context.Context, *logs.PutRetentionPolicyInput, ...func(*logs.Options)) (*logs.PutRetentionPolicyOutput, error)
	CreateLogStream(context.Context, *logs.CreateLogStreamInput, ...func(*logs.Options)) (*logs.CreateLogStreamOutput, error)
	PutLogEvents(context.Context, *logs.PutLogEventsInput, ...func(*logs.Options)) (*logs.PutLogEventsOutput, error)
	GetLogEvents(context.Context, *logs.GetLogEventsInput, ...func(*logs.Options)) (*logs.GetLogEventsOutput, error)
}

// CloudWatch is the part of that service that package localcloud serves.
type CloudWatch interface {
	PutMetricAlarm(context.Context, *cloudwatch.PutMetricAlarmInput, ...func(*cloudwatch.Options)) (*cloudwatch.PutMetricAlarmOutput, error)
	DescribeAlarms(context.Context, *cloudwatch.DescribeAlarmsInput, ...func(*cloudwatch.Options)) (*cloudwatch.DescribeAlarmsOutput, error)
}

type cloudWatchClient interface {
	SetAlarmState(context.Context, *cloudwatch.SetAlarmStateInput, ...func(*cloudwatch.Options)) (*cloudwatch.SetAlarmStateOutput, error)
}

// CloudFormation is the part of that service that package localcloud serves.
type CloudFormation interface {
	SignalResource(context.Context, *cloudformation.SignalResourceInput, ...func(*cloudformation.Options)) (*cloudformation.SignalResourceOutput, error)
}

// IsInStack reports whether an instance is in the group that is a resource of a stack.
func (c *Cloud) IsInStack(instance, stack, resource string) bool {
	i, _ := c.Instance(instance)
	g := c.state.group(i.Group)
	return g != nil && g.match([]types.Filter{
		{Name: aws.String("aws:cloudformation:stack-name"), Values: []string{stack}},
		{Name: aws.String("aws:cloudformation:logical-id"), Values: []string{resource}},
	})
}
