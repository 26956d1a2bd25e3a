package instance

import (
	"context"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/trend"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/hostmemory"
)

// sampler measures this instance for the plots.
type sampler struct {
	board   *status.Board
	metrics func(ctx context.Context, endpoint string) (effects.EtcdMetrics, error)
}

// run samples at every whole minute, so that all daemons count a change of the leader in the same one.
func (s *sampler) run(ctx context.Context) {
	var before trend.Reading
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute))):
		}
		if latest := s.board.Latest(); latest != nil && latest.Facts.Name != "" {
			now := s.read(ctx, latest)
			s.board.RecordSample(latest.Facts.Name, now.Since(&before))
			before = now
		}
	}
}

func (s *sampler) read(ctx context.Context, latest *status.Snapshot) trend.Reading {
	f := &latest.Facts
	r := trend.Reading{At: time.Now(), Instance: f.Self.ID, Started: f.Process.Started, Database: f.Local().Database, Memory: hostmemory.Read()}
	if endpoint := s.board.OwnURL(latest); endpoint != "" {
		if m, err := s.metrics(ctx, endpoint); err == nil { // the control loop reports a server that does not respond
			r.Etcd = &m
		}
	}
	return r
}
