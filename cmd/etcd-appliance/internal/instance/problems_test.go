package instance

import (
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestAnnouncer_NotifiesOnceOfEachLaterProblem(t *testing.T) {
	const name = "etcd-cluster-prod-standing-report"
	cloud := instancetest.AtDesk(t)
	settings, err := awsclient.Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	fires := func(treatMissingData string) { // the alarm has no data
		if _, err := cloudwatch.NewFromConfig(settings).PutMetricAlarm(t.Context(), &cloudwatch.PutMetricAlarmInput{
			AlarmName: new(name), Namespace: new("EtcdAppliance"), MetricName: new("Problems"), Statistic: types.StatisticMaximum, Threshold: new(0.0),
			ComparisonOperator: types.ComparisonOperatorGreaterThanThreshold, Period: new(int32(60)), EvaluationPeriods: new(int32(10)), TreatMissingData: &treatMissingData,
		}); err != nil {
			t.Fatal(err)
		}
	}
	begin := time.Now().Add(-time.Hour)
	daemons := []announcer{{zerolog.Nop(), map[states.Code]*standing{}}, {zerolog.Nop(), map[states.Code]*standing{}}}
	expect := func(minute time.Duration, problems []states.Report, want ...string) {
		t.Helper()
		for i := range daemons {
			daemons[i].announce(t.Context(), "prod", problems, begin.Add(minute*time.Minute))
		}
		if got := cloud.Notifications(settings.Region, name); !slices.Equal(got, want) {
			t.Errorf("minute %d: notified of %q, want %q", minute, got, want)
		}
	}
	old := []states.Report{{Code: states.HookMissing, Text: "no hook"}}
	both := []states.Report{old[0], {Code: states.ArchiveDamaged, Text: "a snapshot is damaged"}}
	fires("notBreaching")
	expect(0, old)
	expect(8, old)
	fires("breaching")
	expect(11, old)
	expect(12, both)
	expect(13, old) // it has not lasted
	expect(14, both)
	expect(21, both)
	expect(22, both, "archive_damaged: a snapshot is damaged")
	expect(40, both, "archive_damaged: a snapshot is damaged")
}
