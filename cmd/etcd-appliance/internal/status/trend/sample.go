// Package trend turns what each daemon measures once a minute into plots of the whole cluster.
package trend

import (
	"math"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/hostmemory"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Values are the metrics of one minute, by their names in CloudWatch. An unknown one is omitted.
type Values struct {
	// The size of the database file, in bytes.
	DatabaseSize *float64 `json:",omitempty"`
	// The database's quota, in bytes.
	DatabaseQuota *float64 `json:",omitempty"`
	// The requests of clients for keys and leases, per second.
	RequestRate *float64 `json:",omitempty"`
	// The mean time to sync the write-ahead log to disk, in milliseconds.
	DiskLatency *float64 `json:",omitempty"`
	// The instance's memory that is in use, in percent. The page cache counts as free.
	MemoryUsed *float64 `json:",omitempty"`
	// The number of changes of the leader.
	LeaderChanges *float64 `json:",omitempty"`
}

// Names returns the names of the values that are known.
func (v *Values) Names() (names []string) {
	for _, m := range metrics {
		if *m.of(v) != nil {
			names = append(names, m.name)
		}
	}
	return names
}

// Sample is what one daemon has measured in the minute that ends at a time.
type Sample struct {
	At       time.Time
	Instance string
	Values
}

// Reading is one look at an instance.
type Reading struct {
	At       time.Time
	Instance string
	Started  time.Time            // of the server, whose counters begin then
	Etcd     *effects.EtcdMetrics // nil if the server does not respond
	Database states.Database
	Memory   hostmemory.Memory
}

// Since returns what has happened since an earlier reading.
func (r *Reading) Since(before *Reading) Sample {
	s := Sample{At: r.At, Instance: r.Instance}
	if m := r.Memory; m.Total > 0 {
		s.MemoryUsed = rounded(100 * float64(m.Total-m.Available) / float64(m.Total))
	}
	if r.Etcd == nil {
		return s
	}
	if r.Database.Size > 0 {
		s.DatabaseSize = new(float64(r.Database.Size))
	}
	if r.Database.Quota > 0 {
		s.DatabaseQuota = new(float64(r.Database.Quota))
	}
	now, then := r.Etcd, before.Etcd
	if then == nil || !r.Started.Equal(before.Started) || !r.At.After(before.At) {
		return s
	}
	reads := max(0, now.ClientReads-then.ClientReads) // the estimate subtracts each request for the member list
	s.RequestRate = rounded((reads + max(0, now.Requests-then.Requests)) / r.At.Sub(before.At).Seconds())
	s.LeaderChanges = new(now.LeaderChanges - then.LeaderChanges)
	if syncs := now.Writes.Count - then.Writes.Count; syncs > 0 {
		s.DiskLatency = rounded(1000 * (now.Writes.Seconds - then.Writes.Seconds) / syncs)
	}
	return s
}

// rounded keeps the lines in CloudWatch short.
func rounded(x float64) *float64 { return new(math.Round(100*x) / 100) }
