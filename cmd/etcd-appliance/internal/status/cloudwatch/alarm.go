package cloudwatch

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// longestReason is CloudWatch's limit for the reason of a state.
const longestReason = 1023

// News is a reason for which an alarm that already fires is to notify again.
type News struct {
	Text string
	// The news is known if the alarm's reason begins with Key, and was set after Since. Another daemon
	// can have the same news.
	Key   string
	Since time.Time
}

// Notify makes news the reason of a cluster's alarm, if its metric has raised it. It reports whether
// the alarm has that reason now.
//
// An alarm's description is fixed, but its notification has the reason of the state. Only a change
// of the state notifies, so the alarm passes through INSUFFICIENT_DATA, which has no actions. The
// metric alone decides whether it fires, so a failure here only costs the news.
func Notify(ctx context.Context, cluster, alarm string, news News) (isDone bool, err error) {
	settings, err := awsclient.Settings(ctx)
	if err != nil {
		return false, err
	}
	client, name := cloudwatch.NewFromConfig(settings), "etcd-cluster-"+cluster+"-"+alarm
	out, err := client.DescribeAlarms(ctx, &cloudwatch.DescribeAlarmsInput{AlarmNames: []string{name}})
	if err != nil {
		return false, fmt.Errorf("read the alarm %s: %w", name, err)
	}
	if len(out.MetricAlarms) == 0 || out.MetricAlarms[0].StateValue != types.StateValueAlarm { // a stack creates it last
		return false, nil
	}
	if a := &out.MetricAlarms[0]; strings.HasPrefix(aws.ToString(a.StateReason), shortened(news.Key)) && !aws.ToTime(a.StateUpdatedTimestamp).Before(news.Since) {
		return true, nil
	}
	for _, state := range []types.StateValue{types.StateValueInsufficientData, types.StateValueAlarm} {
		if _, err := client.SetAlarmState(ctx, &cloudwatch.SetAlarmStateInput{AlarmName: &name, StateValue: state, StateReason: new(shortened(news.Text))}); err != nil {
			return false, fmt.Errorf("set the state of the alarm %s: %w", name, err)
		}
	}
	return true, nil
}

func shortened(reason string) string {
	if len(reason) <= longestReason {
		return reason
	}
	return strings.ToValidUTF8(reason[:longestReason-3], "") + "..."
}
