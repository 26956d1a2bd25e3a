package cluster

import (
	"cmp"
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
)

// ErrNoLogGroup means that a cluster has no --log-group.
var ErrNoLogGroup = errors.New("the daemons send nothing to CloudWatch")

// Source says how to reach a cluster.
type Source struct {
	AWS      aws.Config
	Group    string // empty if it does not exist
	LogGroup string // empty if the daemons send nothing to CloudWatch
	// Live are ways to query the daemons and members now, the best first.
	Live []func(context.Context) (*status.Survey, error)
}

// Survey reads the cluster. It prefers the first live survey that has members to CloudWatch.
func (s *Source) Survey(ctx context.Context) (*status.Survey, error) {
	v, liveErr := s.survey(ctx)
	var sent []status.Status
	sentErr := ErrNoLogGroup
	if s.LogGroup != "" {
		sent, sentErr = cloudwatch.OpenWith(s.AWS, s.LogGroup).Statuses(ctx)
	}
	if v == nil && sentErr != nil {
		return nil, cmp.Or(liveErr, sentErr)
	}
	cloud, now, err := s.cloud(ctx) // last, so that it is the newest
	if err != nil {
		return nil, err
	}
	if v != nil && (len(v.Members) > 0 || sentErr != nil) {
		v.Add(cloud, sent)
	} else {
		v = status.Remote(sent, cloud, now)
	}
	v.LastSent = sent
	return v, nil
}

// survey returns nil if no way works.
func (s *Source) survey(ctx context.Context) (last *status.Survey, firstErr error) {
	for _, way := range s.Live {
		v, err := way(ctx)
		switch {
		case err != nil:
			firstErr = cmp.Or(firstErr, err)
		case len(v.Members) > 0:
			return v, nil
		default:
			last = v
		}
	}
	return last, firstErr
}
