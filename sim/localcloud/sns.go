package localcloud

import (
	"context"
	"net/http"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// topic counts subscriptions. One by email is pending until its recipient confirms it.
type topic struct{ pending, confirmed int }

// notifications is SNS. It delivers nothing.
type notifications struct {
	topics map[string]*topic // by ARN
	region string
}

func (s *Server) sns(_, region string) http.Handler {
	return s.query(service{"http://sns.amazonaws.com/doc/2010-03-31/", queryDialect, true, errorResponse}, notifications{s.topics, region})
}

// ConfirmSubscriptions does what the recipients of all emails are asked to do.
func (s *Server) ConfirmSubscriptions() {
	s.Do(func(*awsfake.Cloud) {
		for _, t := range s.topics {
			t.confirmed += t.pending
			t.pending = 0
		}
	})
}

func (n notifications) CreateTopic(_ context.Context, in *sns.CreateTopicInput) (*sns.CreateTopicOutput, error) {
	arn := "arn:aws:sns:" + n.region + ":" + awsfake.AccountID + ":" + aws.ToString(in.Name)
	if n.topics[arn] == nil {
		n.topics[arn] = &topic{}
	}
	return &sns.CreateTopicOutput{TopicArn: &arn}, nil
}

func (n notifications) DeleteTopic(_ context.Context, in *sns.DeleteTopicInput) (*sns.DeleteTopicOutput, error) {
	delete(n.topics, aws.ToString(in.TopicArn))
	return &sns.DeleteTopicOutput{}, nil
}

// Subscribe takes any topic that the stacks have not created for an operator's own.
func (n notifications) Subscribe(_ context.Context, in *sns.SubscribeInput) (*sns.SubscribeOutput, error) {
	if t := n.topics[aws.ToString(in.TopicArn)]; t != nil {
		t.pending++
	}
	return &sns.SubscribeOutput{SubscriptionArn: aws.String("pending confirmation")}, nil
}

func (n notifications) GetTopicAttributes(_ context.Context, in *sns.GetTopicAttributesInput) (*sns.GetTopicAttributesOutput, error) {
	t := n.topics[aws.ToString(in.TopicArn)]
	if t == nil {
		return nil, awsfake.Error("NotFound", "Topic does not exist")
	}
	return &sns.GetTopicAttributesOutput{Attributes: map[string]string{
		"SubscriptionsConfirmed": strconv.Itoa(t.confirmed), "SubscriptionsPending": strconv.Itoa(t.pending),
	}}, nil
}
