package cloudwatch

import (
	"context"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/trend"
)

// recent caches a list from the log group.
type recent[T any] struct {
	mu    sync.Mutex
	asked time.Time
	list  []T
}

// get returns the list as last read. It reads the list again in the background, so only an open page
// causes requests.
func (r *recent[T]) get(g *Group, maxAge time.Duration, read func(context.Context) ([]T, error)) []T {
	r.mu.Lock()
	defer r.mu.Unlock()
	if g == nil || time.Since(r.asked) <= maxAge {
		return r.list
	}
	r.asked = time.Now()
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), maxAge)
		defer cancel()
		if list, err := read(ctx); err == nil {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.list = list
		}
	}()
	return r.list
}

// Recent returns the latest events of the whole cluster.
func (s *Shipper) Recent() []events.Event {
	g := s.group.Load()
	return s.recentEvents.get(g, sendTimeout, func(ctx context.Context) ([]events.Event, error) {
		return g.Events(ctx, time.Time{}, status.ShownEvents)
	})
}

// LastDay returns what all daemons have measured in the time that the page shows.
func (s *Shipper) LastDay() []trend.Minute {
	g := s.group.Load()
	return s.lastDay.get(g, time.Minute, func(ctx context.Context) ([]trend.Minute, error) {
		return g.Minutes(ctx, time.Now().Add(-status.PlottedTime))
	})
}

// Statuses returns what the daemons have sent, or nothing if that cannot be read.
func (s *Shipper) Statuses(ctx context.Context) (sent []status.Status) {
	if g := s.group.Load(); g != nil {
		sent, _ = g.Statuses(ctx)
	}
	return sent
}
