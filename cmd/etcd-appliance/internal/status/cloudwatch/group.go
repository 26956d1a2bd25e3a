// Package cloudwatch keeps logs, events, statuses and metrics in one log group, which outlives the
// instances and the stack: docs/decisions/0019-cloudwatch.md.
package cloudwatch

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	logs "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/trend"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// The streams that all instances share. The log of an instance is in a stream with its ID.
const (
	eventStream  = "events"
	statusStream = "status"
	sampleStream = "samples"
)

// retentionDays applies to a log group that a daemon creates.
const retentionDays = 90

// ErrNothing means that no daemon has written to a log group.
var ErrNothing = errors.New("no daemon has written to it")

// GroupOf returns the log group that the templates give a cluster.
func GroupOf(cluster string) string { return "/etcd-appliance/" + cluster }

type call[In, Out any] func(context.Context, *In, ...func(*logs.Options)) (*Out, error)

// Calls are the calls that are used. A field with the whole client would link all others: see package awsclient.
type Calls struct {
	CreateLogGroup     call[logs.CreateLogGroupInput, logs.CreateLogGroupOutput]
	PutRetentionPolicy call[logs.PutRetentionPolicyInput, logs.PutRetentionPolicyOutput]
	CreateLogStream    call[logs.CreateLogStreamInput, logs.CreateLogStreamOutput]
	PutLogEvents       call[logs.PutLogEventsInput, logs.PutLogEventsOutput]
	GetLogEvents       call[logs.GetLogEventsInput, logs.GetLogEventsOutput]
}

// Group is a log group. Only one goroutine may write to it.
type Group struct {
	name  string
	calls Calls
	isNew bool // this process has created it, and has not set its retention yet
}

// Open returns a log group in the configured region, whether or not it exists.
func Open(ctx context.Context, name string) (*Group, error) {
	settings, err := awsclient.Settings(ctx)
	if err != nil {
		return nil, err
	}
	return OpenWith(settings, name), nil
}

// OpenWith is [Open] for a caller that has the SDK's configuration, and so its cached credentials.
func OpenWith(settings aws.Config, name string) *Group {
	c := logs.NewFromConfig(settings)
	return &Group{name: name, calls: Calls{c.CreateLogGroup, c.PutRetentionPolicy, c.CreateLogStream, c.PutLogEvents, c.GetLogEvents}}
}

// errRejected means that CloudWatch has dropped lines, and would do so again.
var errRejected = errors.New("CloudWatch has rejected the time of some lines: check the clock")

// put is the only function that sends text, so none escapes [redact]. The lines are in order of time.
func (g *Group) put(ctx context.Context, stream string, lines []line) error {
	in := &logs.PutLogEventsInput{LogGroupName: &g.name, LogStreamName: &stream}
	for _, l := range lines {
		in.LogEvents = append(in.LogEvents, types.InputLogEvent{Timestamp: &l.at, Message: aws.String(redact(l.text))})
	}
	out, err := g.calls.PutLogEvents(ctx, in)
	if isMissing(err) {
		if err = g.create(ctx, stream); err == nil {
			out, err = g.calls.PutLogEvents(ctx, in)
		}
	}
	if err == nil && out.RejectedLogEventsInfo != nil {
		return errRejected
	}
	return err
}

// create creates a stream, and the group only if that is missing: an operator's group keeps its settings.
func (g *Group) create(ctx context.Context, stream string) error {
	in := &logs.CreateLogStreamInput{LogGroupName: &g.name, LogStreamName: &stream}
	_, err := g.calls.CreateLogStream(ctx, in)
	if isMissing(err) {
		_, err = g.calls.CreateLogGroup(ctx, &logs.CreateLogGroupInput{LogGroupName: &g.name})
		if g.isNew = err == nil; g.isNew || exists(err) {
			_, err = g.calls.CreateLogStream(ctx, in)
		}
	}
	if exists(err) {
		return nil
	}
	return err
}

// expire sets the retention of a new group.
func (g *Group) expire(ctx context.Context) (err error) {
	if g.isNew {
		_, err = g.calls.PutRetentionPolicy(ctx, &logs.PutRetentionPolicyInput{LogGroupName: &g.name, RetentionInDays: aws.Int32(retentionDays)})
		g.isNew = err != nil
	}
	return err
}

func isMissing(err error) bool { return errors.As(err, new(*types.ResourceNotFoundException)) }

func exists(err error) bool { return errors.As(err, new(*types.ResourceAlreadyExistsException)) }

// Record adds the event of a command.
func (g *Group) Record(ctx context.Context, e events.Event) error {
	return errors.Join(g.put(ctx, eventStream, []line{lineOf(e.Time, e)}), g.expire(ctx))
}

// Events returns the newest events since a time, up to a limit, the oldest first.
func (g *Group) Events(ctx context.Context, since time.Time, limit int) ([]events.Event, error) {
	list, _, err := g.LastEvents(ctx, since, limit)
	return list, err
}

// LastEvents is [Group.Events], and reports whether the limit has cut off older ones.
func (g *Group) LastEvents(ctx context.Context, since time.Time, limit int) (list []events.Event, isCut bool, err error) {
	list, err = newest(ctx, g, eventStream, since, limit+1, fromJSON[events.Event])
	if isCut = len(list) > limit; isCut { // before the repeated ones are merged
		list = list[1:]
	}
	return events.Merge(slices.DeleteFunc(list, func(e events.Event) bool { return e.Kind == "" })), isCut, err
}

// Statuses returns the last statuses that the daemons have sent, however old they are.
func (g *Group) Statuses(ctx context.Context) (list []status.Status, err error) {
	beats, err := newest(ctx, g, statusStream, time.Time{}, 100, fromJSON[heartbeat])
	for i := range beats {
		if beats[i].Status.API == status.API {
			list = append(list, beats[i].Status)
		}
	}
	if err == nil && len(list) == 0 {
		err = g.failed(ErrNothing)
	}
	return list, err
}

// mostSamples are those of two weeks, with room for clusters in several regions.
const mostSamples = 300_000

// Minutes returns what the daemons have measured since a time.
func (g *Group) Minutes(ctx context.Context, since time.Time) ([]trend.Minute, error) {
	samples, err := newest(ctx, g, sampleStream, since, mostSamples, fromJSON[trend.Sample])
	return trend.Minutes(samples), err
}

// Line is a line of an instance's log.
type Line struct {
	At     time.Time
	Fields map[string]any
}

// Log returns the newest lines of an instance that are wanted, up to a limit, the oldest first.
func (g *Group) Log(ctx context.Context, instance string, since time.Time, limit int, isWanted func(*Line) bool) ([]Line, error) {
	return newest(ctx, g, instance, since, limit, func(at time.Time, text []byte) (l Line, ok bool) {
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber() // a revision has more digits than a float
		l.At, ok = at, decoder.Decode(&l.Fields) == nil && l.Fields != nil
		return l, ok && isWanted(&l)
	})
}

func fromJSON[T any](_ time.Time, text []byte) (one T, ok bool) {
	err := json.Unmarshal(text, &one)
	return one, err == nil
}

// newest reads a stream backwards. A page can be short or empty before the end, which only a
// repeated token shows (API_GetLogEvents). It skips the lines that decode rejects.
func newest[T any](ctx context.Context, g *Group, stream string, since time.Time, limit int, decode func(time.Time, []byte) (T, bool)) (list []T, err error) {
	in := &logs.GetLogEventsInput{LogGroupName: &g.name, LogStreamName: &stream, StartTime: aws.Int64(max(0, since.UnixMilli()))}
	for skipped := 0; len(list) < limit; { // pages grow while lines are rejected
		in.Limit = aws.Int32(int32(min(max(limit-len(list), skipped), 10000))) //nolint:gosec // it is small
		page, cancel := context.WithTimeout(ctx, time.Minute)                  // for each, so that a slow link only takes longer
		out, err := g.calls.GetLogEvents(page, in)
		cancel()
		if isMissing(err) {
			err = ErrNothing
		}
		if err != nil {
			return nil, g.failed(err)
		}
		for _, e := range slices.Backward(out.Events) {
			if one, ok := decode(time.UnixMilli(aws.ToInt64(e.Timestamp)).UTC(), []byte(aws.ToString(e.Message))); !ok {
				skipped++
			} else if len(list) < limit {
				list = append(list, one)
			}
		}
		if out.NextBackwardToken == nil || *out.NextBackwardToken == aws.ToString(in.NextToken) {
			break
		}
		in.NextToken = out.NextBackwardToken
	}
	slices.Reverse(list)
	return list, nil
}

func (g *Group) failed(err error) error { return fmt.Errorf("read the log group %s: %w", g.name, err) }
