package effects

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Meter measures what applications store and write. etcd has no metric by user.
type Meter interface {
	// Size reads all keys of some ranges in pages, and returns their size with their values.
	Size(ctx context.Context, endpoint string, ranges []grants.Permission) (int64, error)
	// SampleWrites watches all keys for at most some time, and returns for how long.
	SampleWrites(ctx context.Context, endpoint string, over time.Duration, each func(key string, size int)) (time.Duration, error)
}

// WriteSample is how long writes are watched.
const WriteSample = 2 * time.Second

// measuringRest is how many times as long as a measurement the next one waits. So a server spends at
// most a tenth of one core's time on measurements.
const measuringRest = 9

// usageMemory is what the leader has measured.
type usageMemory struct {
	apps     []grants.Application // the applications that may write
	sizes    map[string]measuredSize
	written  map[string]int64
	putBytes float64 // in the server's metrics: of all writes since its start
}

type measuredSize struct {
	bytes    int64
	at       time.Time
	ranges   string
	putBytes float64 // at that time
	revision int64
}

func rangesOf(app *grants.Application) string { return fmt.Sprint(app.Writable()) }

// setApplications forgets the size of an application whose ranges have changed.
func (e *Effects) setApplications() {
	u := &e.usage
	u.apps = slices.DeleteFunc(e.access.state.Applications(), func(a grants.Application) bool {
		return !e.access.state.IsEnforced || a.IsRoot || len(a.Writable()) == 0
	})
	sizes := map[string]measuredSize{}
	var list []states.Application
	for i := range u.apps {
		app := &u.apps[i]
		if size := u.sizes[app.Name]; size.ranges == rangesOf(app) {
			sizes[app.Name] = size
		}
		list = append(list, states.Application{
			Name: app.Name, MaxSize: app.MaxSize, IsStopped: app.IsStopped,
			Size: sizes[app.Name].bytes, SizeAt: sizes[app.Name].at, Written: u.written[app.Name],
		})
	}
	u.sizes, e.facts.Access.Applications = sizes, list
}

// refreshUsage measures only on the leader. Its measurements are void once another member has led.
func (e *Effects) refreshUsage(needs states.Needs) {
	u, local := &e.usage, e.facts.Local()
	if !local.Serves() || local.Leader != local.MemberID || !e.hasOwnAccess() {
		if len(u.sizes)+len(u.written) > 0 {
			u.sizes, u.written = nil, nil
			e.setApplications()
		}
		return
	}
	if len(u.apps) > 0 {
		e.refresh(&e.writes, needs.Writes)
	}
	e.sizesNeeded = needs.Sizes
	if e.nextToMeasure() != nil {
		e.refresh(&e.sizes, time.Second)
	}
}

// nextToMeasure returns the application with the oldest size among those that are due; nil if none is.
func (e *Effects) nextToMeasure() (next *grants.Application) {
	u := &e.usage
	for i := range u.apps {
		app := &u.apps[i]
		if e.isSizeDue(app) && (next == nil || u.sizes[app.Name].at.Before(u.sizes[next.Name].at)) {
			next = app
		}
	}
	return next
}

// isSizeDue spares an application until all clients together have written enough to take it over its limit.
func (e *Effects) isSizeDue(app *grants.Application) bool {
	last := e.usage.sizes[app.Name]
	age, hasChanged := e.Now().Sub(last.at), last.revision != e.facts.Local().Revision
	switch written := e.usage.putBytes - last.putBytes; {
	case e.sizesNeeded > 0 && age >= e.sizesNeeded && hasChanged:
		return true
	case app.MaxSize == 0:
		return false
	case app.IsStopped:
		return age >= measureEvery && hasChanged
	default:
		return last.at.IsZero() || written < 0 || (written > 0 && float64(last.bytes)+written > float64(app.MaxSize))
	}
}

// measuredAt prefers a follower, because every write waits for the leader.
func (e *Effects) measuredAt() string {
	for i := range e.facts.Cluster.Members {
		if m := &e.facts.Cluster.Members[i]; m.ID != e.facts.Local().MemberID && !m.Learner && m.Health == states.Yes {
			return m.ClientURL
		}
	}
	return e.clientURL(e.facts.Self.Address)
}

func (e *Effects) askSize() task {
	app, endpoint := e.nextToMeasure(), e.measuredAt()
	name, ranges := app.Name, app.Writable()
	size := measuredSize{at: e.Now(), ranges: rangesOf(app), putBytes: e.usage.putBytes, revision: e.facts.Local().Revision}
	return func(ctx context.Context) (_ func(), err error) {
		size.bytes, err = e.V3.Size(ctx, endpoint, ranges)
		return func() {
			e.sizes.minInterval = (measuringRest + 1) * e.Now().Sub(size.at)
			if err == nil && e.usage.sizes != nil {
				e.usage.sizes[name] = size
				e.setApplications()
			}
		}, err
	}
}

func (e *Effects) askWrites() task {
	apps, endpoint := e.usage.apps, e.measuredAt()
	return func(ctx context.Context) (func(), error) {
		written := map[string]int64{}
		_, err := e.V3.SampleWrites(ctx, endpoint, WriteSample, func(key string, size int) {
			for i := range apps {
				if apps[i].Writes(key) {
					written[apps[i].Name] += int64(size)
				}
			}
		})
		return func() {
			if len(written) > 0 { // a pause between two bursts changes no name
				e.usage.written = written
				e.setApplications()
			}
		}, err
	}
}
