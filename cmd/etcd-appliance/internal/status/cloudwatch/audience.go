package cloudwatch

import (
	"context"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/sns"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/monitoring"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// Unheard returns why the alarms of a group notify nobody. It is empty if they do, and if that cannot
// be read: whoever may see the status need not have access to the alarms.
func Unheard(ctx context.Context, group string) string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	settings, err := awsclient.Settings(ctx)
	if err != nil {
		return ""
	}
	// The templates give all alarms the same actions.
	out, err := cloudwatch.NewFromConfig(settings).DescribeAlarms(ctx, &cloudwatch.DescribeAlarmsInput{
		AlarmNames: []string{group + "-" + monitoring.CertificateAlarm},
	})
	if err != nil || len(out.MetricAlarms) == 0 {
		return ""
	}
	alarm := &out.MetricAlarms[0]
	if !aws.ToBool(alarm.ActionsEnabled) {
		return "the alarms reach nobody, because their actions are disabled: run aws cloudwatch enable-alarm-actions for them"
	}
	why := "they have no topic: " + addAddress
	for _, action := range alarm.AlarmActions {
		if why = silenceOf(ctx, settings, action); why == "" {
			return ""
		}
	}
	return "the alarms reach nobody, because " + why
}

const addAddress = "run etcd-appliance update --email ADDRESS"

// silenceOf returns why an action notifies nobody; empty if it may.
func silenceOf(ctx context.Context, settings aws.Config, action string) string {
	if !strings.Contains(action, ":sns:") {
		return ""
	}
	topic, err := sns.NewFromConfig(settings).GetTopicAttributes(ctx, &sns.GetTopicAttributesInput{TopicArn: &action})
	switch {
	case err != nil || topic.Attributes["SubscriptionsConfirmed"] != "0":
		return ""
	case topic.Attributes["SubscriptionsPending"] != "0":
		return "their subscription is not confirmed: open the link in the email from AWS Notifications"
	}
	return "their topic has no subscription: " + addAddress + ", or subscribe to " + action
}
