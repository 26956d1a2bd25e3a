package localcloud

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/smithy-go/encoding/cbor"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

type sample struct {
	at, arrived time.Time
	value       float64
}

type dimension struct{ Name, Value string }

func seriesOf(namespace, metric string, dimensions []dimension) string {
	return fmt.Sprintln(namespace, metric, dimensions)
}

// extract stores the metrics of a message in the embedded metric format. Like CloudWatch, it
// ignores a message that lacks a value which its directive names.
func (m *monitoring) extract(message string) {
	var values map[string]any
	var header struct {
		AWS struct {
			Timestamp         int64
			CloudWatchMetrics []struct {
				Namespace  string
				Dimensions [][]string
				Metrics    []struct{ Name string }
			}
		} `json:"_aws"`
	}
	if !strings.Contains(message, `"_aws"`) || json.Unmarshal([]byte(message), &header) != nil || json.Unmarshal([]byte(message), &values) != nil {
		return
	}
	found := map[string]float64{}
	for _, d := range header.AWS.CloudWatchMetrics {
		for _, names := range d.Dimensions {
			var dimensions []dimension
			for _, name := range names {
				dimensions = append(dimensions, dimension{name, fmt.Sprint(values[name])})
			}
			for _, metric := range d.Metrics {
				value, isNumber := values[metric.Name].(float64)
				if !isNumber {
					return
				}
				found[seriesOf(d.Namespace, metric.Name, dimensions)] = value
			}
		}
	}
	for series, value := range found {
		m.samples[series] = append(m.samples[series], sample{time.UnixMilli(header.AWS.Timestamp), time.Now(), value})
	}
}

// alarm is the supported part of PutMetricAlarm.
type alarm struct {
	AlarmName, Namespace, MetricName, Statistic, ComparisonOperator, TreatMissingData string

	AlarmActions              []string
	Dimensions                []dimension
	Period, EvaluationPeriods int
	Threshold                 float64

	set           setState
	notifications []string // the reasons with which SetAlarmState has made it fire
}

// setState is the last request of SetAlarmState. It lasts until the next evaluation that disagrees
// (https://docs.aws.amazon.com/AmazonCloudWatch/latest/APIReference/API_SetAlarmState.html).
type setState struct {
	StateValue, StateReason string
	at                      time.Time
}

// state returns the state of an alarm now, and its reason.
func (m *monitoring) state(a *alarm) (value, reason string) {
	now, value := time.Now(), "OK"
	if m.fires(a, now) {
		value = "ALARM"
	}
	if a.set.StateValue != value && now.Truncate(time.Minute).After(a.set.at) {
		a.set = setState{}
	}
	return cmp.Or(a.set.StateValue, value), cmp.Or(a.set.StateReason, "Threshold Crossed")
}

// setAlarmState notifies only if the state changes.
func (m *monitoring) setAlarmState(name string, to setState) error {
	i := slices.IndexFunc(m.alarms, func(a alarm) bool { return a.AlarmName == name })
	if i < 0 {
		return awsfake.Error("ResourceNotFound", "Unknown")
	}
	a := &m.alarms[i]
	if before, _ := m.state(a); before == to.StateValue {
		return nil
	}
	a.set, a.set.at = to, time.Now()
	if to.StateValue == "ALARM" {
		a.notifications = append(a.notifications, to.StateReason)
	}
	return nil
}

// Notifications returns the reasons with which callers have made an alarm fire.
func (s *Server) Notifications(region, name string) (reasons []string) {
	s.Do(func(*awsfake.Cloud) {
		for _, a := range cmp.Or(s.monitoring[region], &monitoring{}).alarms {
			if a.AlarmName == name {
				reasons = slices.Clone(a.notifications)
			}
		}
	})
	return reasons
}

// newMetricDelay is how long the statistics of a new metric may take to appear
// (https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/publishingMetrics.html).
const newMetricDelay = 2 * time.Minute

// fires evaluates an alarm on whole periods. CloudWatch reads more periods than it needs, two in the
// examples of its guide, and counts missing data only if it lacks enough real data points.
func (m *monitoring) fires(a *alarm, at time.Time) bool {
	period, breaching := time.Duration(a.Period)*time.Second, 0
	samples := m.samples[seriesOf(a.Namespace, a.MetricName, a.Dimensions)]
	if len(samples) > 0 && at.Sub(samples[0].arrived) < newMetricDelay {
		samples = nil
	}
	for n := 1; n <= a.EvaluationPeriods+2 && breaching < a.EvaluationPeriods; n++ {
		var values []float64
		for _, s := range samples {
			if s.at.Truncate(period).Equal(at.Truncate(period).Add(-time.Duration(n)*period)) && !s.arrived.After(at) {
				values = append(values, s.value)
			}
		}
		if len(values) == 0 {
			continue
		}
		if !a.breaches(values) {
			return false
		}
		breaching++
	}
	return breaching == a.EvaluationPeriods || a.TreatMissingData == "breaching"
}

func (a *alarm) breaches(values []float64) bool {
	value := slices.Max(values)
	if a.Statistic == "Minimum" {
		value = slices.Min(values)
	}
	if a.ComparisonOperator == "LessThanThreshold" {
		return value < a.Threshold
	}
	return value > a.Threshold
}

func (a *alarm) isSupported() bool {
	return slices.Contains([]string{"Minimum", "Maximum"}, a.Statistic) && a.Period > 0 && a.Period%60 == 0 &&
		slices.Contains([]string{"LessThanThreshold", "GreaterThanThreshold"}, a.ComparisonOperator) &&
		slices.Contains([]string{"breaching", "notBreaching"}, a.TreatMissingData)
}

// Firing returns the alarms with a prefix that fire at a time, without the prefix. For a time in the
// future it assumes that no more data arrives.
func (s *Server) Firing(region, prefix string, at time.Time) (names []string) {
	s.Do(func(*awsfake.Cloud) {
		m := cmp.Or(s.monitoring[region], &monitoring{})
		for i := range m.alarms {
			if name, found := strings.CutPrefix(m.alarms[i].AlarmName, prefix); found && m.fires(&m.alarms[i], at) {
				names = append(names, name)
			}
		}
	})
	return names
}

type alarmOperations interface {
	awsfake.CloudWatch
	SetAlarmState(context.Context, *cloudwatch.SetAlarmStateInput, ...func(*cloudwatch.Options)) (*cloudwatch.SetAlarmStateOutput, error)
}

// alarms serves CloudWatch in CBOR, the protocol of the Go SDK.
func (s *Server) alarms(caller, region string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		call := awsfake.Call{Caller: caller, Region: region, Service: "cloudwatch", Action: path.Base(r.URL.Path)}
		out, status := cbor.Map{}, http.StatusOK
		body, err := readCBOR(r.Body)
		if err = cmp.Or(err, refuse(reflect.TypeFor[alarmOperations](), "cloudwatch", call.Action, body)); err == nil {
			err = s.inRegion(call, func(m *monitoring) error { return m.serveAlarms(call.Action, body, out) })
		}
		if err != nil {
			var code, message string
			status, code, message = failure(err)
			out = cbor.Map{"__type": cbor.String(code), "message": cbor.String(message)}
		}
		w.Header().Set("Smithy-Protocol", "rpc-v2-cbor")
		w.Header().Set("Content-Type", "application/cbor")
		w.WriteHeader(status)
		w.Write(cbor.Encode(out))
	})
}

// readCBOR converts a request to JSON.
func readCBOR(r io.Reader) ([]byte, error) {
	body, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	value, err := cbor.Decode(body)
	if err != nil {
		return nil, awsfake.Error("SerializationException", "The local cloud serves CloudWatch only in CBOR.")
	}
	return json.Marshal(value)
}

func (m *monitoring) serveAlarms(action string, body []byte, out cbor.Map) error {
	var in struct {
		alarm
		setState
		AlarmNames []string
	}
	switch err := json.Unmarshal(body, &in); {
	case err != nil:
		return err
	case action == "PutMetricAlarm" && in.isSupported():
		m.alarms = append(slices.DeleteFunc(m.alarms, func(a alarm) bool { return a.AlarmName == in.AlarmName }), in.alarm)
		return nil
	case action == "SetAlarmState":
		return m.setAlarmState(in.AlarmName, in.setState)
	case action != "DescribeAlarms":
		return awsfake.Error("ValidationError", "The local cloud does not support this "+action+".")
	}
	var list cbor.List
	for i := range m.alarms {
		if a := &m.alarms[i]; len(in.AlarmNames) == 0 || slices.Contains(in.AlarmNames, a.AlarmName) {
			list = append(list, m.describe(a))
		}
	}
	out["MetricAlarms"] = list
	return nil
}

func (m *monitoring) describe(a *alarm) cbor.Map {
	state, reason := m.state(a)
	actions := cbor.List{}
	for _, action := range a.AlarmActions {
		actions = append(actions, cbor.String(action))
	}
	described := cbor.Map{
		"AlarmName": cbor.String(a.AlarmName), "StateValue": cbor.String(state), "StateReason": cbor.String(reason),
		"ActionsEnabled": cbor.Bool(true), "AlarmActions": actions,
	}
	if !a.set.at.IsZero() { // the time of a change by the metric is not kept
		described["StateUpdatedTimestamp"] = &cbor.Tag{ID: 1, Value: cbor.Float64(float64(a.set.at.UnixMilli()) / 1000)}
	}
	return described
}
