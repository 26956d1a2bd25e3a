package archiver

import (
	"context"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Recorder stores facts in the archive that must outlive this instance.
type Recorder struct{ ports *Ports }

// RecordVolumes retries until the record is stored, also after the member has left that cluster.
// The writer reports an archive that cannot be reached.
func (r *Recorder) RecordVolumes(c states.RecordVolumes) {
	record := archive.MemberVolumes{Cluster: c.Cluster, Instance: c.Instance, Zone: c.AvailabilityZone, Volumes: strings.Fields(c.Volumes)}
	r.keepTrying(func(ctx context.Context) error { return archive.RecordVolumes(ctx, r.ports.Store, record) })
}

// RecordReboot retries until the record is stored.
func (r *Recorder) RecordReboot(instance string, at time.Time) {
	r.keepTrying(func(ctx context.Context) error { return archive.RecordReboot(ctx, r.ports.Store, instance, at) })
}

// RecordRemovals retries until the records are stored.
func (r *Recorder) RecordRemovals(removals grants.Records) {
	r.keepTrying(func(ctx context.Context) error { return archive.RecordRemovals(ctx, r.ports.Store, removals) })
}

func (r *Recorder) keepTrying(store func(context.Context) error) {
	r.ports.Beside(func(ctx context.Context) {
		for ctx.Err() == nil && store(ctx) != nil {
			r.ports.Clock.Sleep(ctx, retryAfter)
		}
	})
}
