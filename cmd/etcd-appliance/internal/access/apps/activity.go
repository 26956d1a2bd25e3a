package apps

import (
	"context"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

// sampleWrites sets the applications' rates. A change counts for each application that may make it.
func (r *Report) sampleWrites(ctx context.Context, meter effects.Meter, endpoint string) error {
	counted := make([]Rate, len(r.Applications))
	over, err := meter.SampleWrites(ctx, endpoint, effects.WriteSample, func(key string, size int) {
		for i := range r.Applications {
			app := &r.Applications[i]
			if !app.IsRoot && slices.ContainsFunc(app.permissions, func(p grants.Permission) bool { return p.Write && p.Has(key) }) {
				counted[i].Keys++
				counted[i].Bytes += float64(size)
			}
		}
	})
	seconds := max(over, time.Millisecond).Seconds()
	for i, c := range counted {
		r.Applications[i].Writes = Rate{Keys: c.Keys / seconds, Bytes: c.Bytes / seconds}
	}
	return err
}

// The values of [Application.Denied].
const (
	deniedWrites = "writes"
	deniedReads  = "perhaps reads"
)

// AddDenials adds what the daemons have seen their servers deny.
func (r *Report) AddDenials(daemons []*status.Status) {
	for _, s := range daemons {
		if s.Denied == nil {
			continue
		}
		r.DeniesReads = r.DeniesReads || s.Denied.Reads
		for i := range r.Applications {
			switch app := &r.Applications[i]; {
			case slices.Contains(s.Denied.Writers, app.Name):
				app.Denied = deniedWrites
			case app.Denied == "" && slices.Contains(s.Denied.Connected, app.Name):
				app.Denied = deniedReads
			}
		}
	}
}
