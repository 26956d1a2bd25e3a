package cloudwatch

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/monitoring"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// longestReason is CloudWatch's limit for the reason of a state.
const longestReason = 1023

// ExplainExpiry makes a text the reason of a cluster's alarm for expiring certificates, once its
// metric has raised it. It reports whether there is nothing left to do.
//
// An alarm's description is fixed, but its notification has the reason of the state. Only a change
// of the state notifies, so the alarm passes through INSUFFICIENT_DATA, which has no actions. The
// metric alone decides whether it fires, so a failure here only costs the text.
func ExplainExpiry(ctx context.Context, cluster, text string) (isDone bool, err error) {
	settings, err := awsclient.Settings(ctx)
	if err != nil {
		return false, err
	}
	if len(text) > longestReason {
		text = text[:longestReason-3] + "..." // names are ASCII
	}
	client, name := cloudwatch.NewFromConfig(settings), "etcd-cluster-"+cluster+"-"+monitoring.CertificateAlarm
	out, err := client.DescribeAlarms(ctx, &cloudwatch.DescribeAlarmsInput{AlarmNames: []string{name}})
	switch {
	case err != nil:
		return false, fmt.Errorf("read the alarm %s: %w", name, err)
	case len(out.MetricAlarms) == 0, out.MetricAlarms[0].StateValue != types.StateValueAlarm: // a stack creates it last
		return false, nil
	case aws.ToString(out.MetricAlarms[0].StateReason) == text: // from an earlier leader
		return true, nil
	}
	for _, state := range []types.StateValue{types.StateValueInsufficientData, types.StateValueAlarm} {
		if _, err := client.SetAlarmState(ctx, &cloudwatch.SetAlarmStateInput{AlarmName: &name, StateValue: state, StateReason: &text}); err != nil {
			return false, fmt.Errorf("set the state of the alarm %s: %w", name, err)
		}
	}
	return true, nil
}
