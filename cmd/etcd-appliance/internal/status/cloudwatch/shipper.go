package cloudwatch

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/trend"
)

const (
	sendEvery   = time.Second
	sendTimeout = 10 * time.Second
	lastTimeout = 2 * time.Second // for the lines of a daemon that exits
)

// Shipper sends what a daemon logs and knows. No method but [Shipper.Run] waits for CloudWatch, and its
// memory is bounded: during an outage it drops the oldest lines.
type Shipper struct {
	name                           string
	group                          atomic.Pointer[Group]
	log, events, statuses, samples queue
	recentEvents                   recent[events.Event]
	lastDay                        recent[trend.Minute]

	beaten  time.Time
	summary status.Summary // of the last heartbeat
}

// NewShipper returns a shipper for a log group. It makes no request.
func NewShipper(group string) *Shipper { return &Shipper{name: group} }

// Write queues a line of the log.
func (s *Shipper) Write(text []byte) (int, error) {
	s.log.add(line{time.Now().UnixMilli(), bytes.Clone(text)})
	return len(text), nil
}

// WriteLevel implements [zerolog.LevelWriter]. It skips debug lines, in which etcd prints whole requests.
func (s *Shipper) WriteLevel(level zerolog.Level, text []byte) (int, error) {
	if level < zerolog.InfoLevel {
		return len(text), nil
	}
	return s.Write(text)
}

// Emit queues an event.
func (s *Shipper) Emit(e events.Event) { s.events.add(lineOf(e.Time, e)) }

// Record queues a sample of a cluster.
func (s *Shipper) Record(cluster string, sample trend.Sample) {
	s.samples.add(lineOf(sample.At, newMeasured(cluster, sample)))
}

// Run sends until ctx ends, and then once more.
func (s *Shipper) Run(ctx context.Context, board *status.Board, log zerolog.Logger) {
	for pause := sendEvery; ctx.Err() == nil; {
		select {
		case <-ctx.Done():
			continue
		case <-time.After(pause):
		}
		s.beat(board)
		switch err := s.send(ctx, board, sendTimeout); {
		case err == nil:
			s.statuses.takeDropped() // newer ones replace them
			if n := s.log.takeDropped() + s.events.takeDropped(); n > 0 || pause > sendEvery {
				log.Warn().Int("dropped", n).Msg("caught up with CloudWatch")
			}
			pause = sendEvery
		case pause == sendEvery && ctx.Err() == nil:
			log.Warn().Err(err).Str("log_group", s.name).Msg("cannot write to CloudWatch, retrying")
			fallthrough
		default:
			pause = min(2*pause, status.HeartbeatEvery)
		}
	}
	_ = s.send(context.WithoutCancel(ctx), board, lastTimeout) // the journal has the lines too
}

// beat queues a heartbeat if one is due, or if the state of the cluster has changed.
func (s *Shipper) beat(board *status.Board) {
	snapshot, now := board.Latest(), time.Now()
	if snapshot == nil || snapshot.Facts.Name == "" {
		return
	}
	if summary := board.Summary(snapshot); summary != s.summary || now.Sub(s.beaten) >= status.HeartbeatEvery {
		s.summary, s.beaten = summary, now
		s.statuses.add(lineOf(now, newHeartbeat(now, board.Status(snapshot), board.Vitals(snapshot))))
	}
}

func (s *Shipper) send(ctx context.Context, board *status.Board, timeout time.Duration) (err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	g := s.group.Load()
	if g == nil { // the metadata service names the region, and may be down
		if g, err = Open(ctx, s.name); err != nil {
			return err
		}
		s.group.Store(g)
	}
	instance := ""
	if snapshot := board.Latest(); snapshot != nil {
		instance = snapshot.Facts.Self.ID
	}
	flush := func(q *queue, stream string) (err error) {
		if batch := q.take(); len(batch) > 0 {
			if err = g.put(ctx, stream, batch); err != nil && !errors.Is(err, errRejected) {
				q.putBack(batch)
			}
		}
		return err
	}
	return cmp.Or(flush(&s.statuses, statusStream), flush(&s.events, eventStream), flush(&s.samples, sampleStream),
		flush(&s.log, cmp.Or(instance, "starting")), g.expire(ctx))
}
