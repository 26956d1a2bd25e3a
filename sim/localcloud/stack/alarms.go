package stack

import (
	"cmp"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	"github.com/aws/aws-sdk-go-v2/service/sns"
)

func createAlarm(s *Stack, id string) (attributes, error) {
	p, err := s.properties(id)
	if err != nil {
		return nil, err
	}
	threshold, err := strconv.ParseFloat(aws.ToString(p.text("Threshold")), 64)
	if err != nil {
		return nil, err
	}
	in := &cloudwatch.PutMetricAlarmInput{
		AlarmName: p.text("AlarmName"), AlarmDescription: p.text("AlarmDescription"), AlarmActions: p.texts("AlarmActions"),
		Namespace: p.text("Namespace"), MetricName: p.text("MetricName"), Statistic: types.Statistic(aws.ToString(p.text("Statistic"))),
		Period: p.number("Period"), EvaluationPeriods: p.number("EvaluationPeriods"), TreatMissingData: p.text("TreatMissingData"),
		ComparisonOperator: types.ComparisonOperator(aws.ToString(p.text("ComparisonOperator"))), Threshold: &threshold,
	}
	for _, d := range p.list("Dimensions") {
		in.Dimensions = append(in.Dimensions, types.Dimension{Name: d.text("Name"), Value: d.text("Value")})
	}
	_, err = cloudwatch.NewFromConfig(s.aws).PutMetricAlarm(s.ctx, in)
	return attributes{"Ref": aws.ToString(in.AlarmName)}, err
}

func createTopic(s *Stack, id string) (attributes, error) {
	p, err := s.properties(id)
	if err != nil {
		return nil, err
	}
	out, err := sns.NewFromConfig(s.aws).CreateTopic(s.ctx, &sns.CreateTopicInput{Name: aws.String(cmp.Or(aws.ToString(p.text("TopicName")), s.nameOf(id)))})
	if err != nil {
		return nil, err
	}
	return attributes{"Ref": *out.TopicArn}, nil
}

func createSubscription(s *Stack, id string) (attributes, error) {
	p, err := s.properties(id)
	if err == nil {
		_, err = sns.NewFromConfig(s.aws).Subscribe(s.ctx, &sns.SubscribeInput{TopicArn: p.text("TopicArn"), Protocol: p.text("Protocol"), Endpoint: p.text("Endpoint")})
	}
	return attributes{"Ref": s.nameOf(id)}, err
}
