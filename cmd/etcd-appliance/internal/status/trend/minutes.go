package trend

import (
	"maps"
	"math"
	"slices"
	"time"
)

// Minute is the cluster in one minute. A value that no daemon has reported is omitted.
type Minute struct {
	// The end of the minute.
	At time.Time `json:"at"`
	// The size of the largest database file, in bytes.
	DatabaseSize *float64 `json:"database_size,omitempty"`
	// The smallest quota, in bytes.
	DatabaseQuota *float64 `json:"database_quota,omitempty"`
	// The requests of clients for keys and leases per second, on all members together.
	RequestRate *float64 `json:"requests_per_second,omitempty"`
	// The mean time that the slowest member has taken to sync its write-ahead log, in milliseconds.
	DiskLatency *float64 `json:"disk_latency_ms,omitempty"`
	// The memory in use on the fullest instance, in percent.
	MemoryUsed *float64 `json:"memory_used_percent,omitempty"`
	// The number of changes of the leader.
	LeaderChanges *float64 `json:"leader_changes,omitempty"`
}

// metric is one of the [Values], and how the values of several instances combine.
type metric struct {
	name    string
	of      func(*Values) **float64
	in      func(*Minute) **float64
	combine func(a, b float64) float64
}

func sum(a, b float64) float64 { return a + b }

var (
	size     = metric{"DatabaseSize", func(v *Values) **float64 { return &v.DatabaseSize }, func(m *Minute) **float64 { return &m.DatabaseSize }, math.Max}
	quota    = metric{"DatabaseQuota", func(v *Values) **float64 { return &v.DatabaseQuota }, func(m *Minute) **float64 { return &m.DatabaseQuota }, math.Min}
	requests = metric{"RequestRate", func(v *Values) **float64 { return &v.RequestRate }, func(m *Minute) **float64 { return &m.RequestRate }, sum}
	disk     = metric{"DiskLatency", func(v *Values) **float64 { return &v.DiskLatency }, func(m *Minute) **float64 { return &m.DiskLatency }, math.Max}
	memory   = metric{"MemoryUsed", func(v *Values) **float64 { return &v.MemoryUsed }, func(m *Minute) **float64 { return &m.MemoryUsed }, math.Max}
	// Each member sees the same change.
	leaders = metric{"LeaderChanges", func(v *Values) **float64 { return &v.LeaderChanges }, func(m *Minute) **float64 { return &m.LeaderChanges }, math.Max}

	metrics = []metric{size, quota, requests, disk, memory, leaders}
)

// add combines a value with what a place has.
func add(to **float64, value *float64, combine func(a, b float64) float64) {
	switch {
	case value == nil:
	case *to == nil:
		*to = value
	default:
		*to = new(combine(**to, *value))
	}
}

// Minutes combines the samples of all instances, the oldest first. A sample that was sent twice counts once.
func Minutes(samples []Sample) []Minute {
	type source struct {
		instance string
		at       int64
	}
	seen, minutes := map[source]bool{}, map[int64]*Minute{}
	for i := range samples {
		s := &samples[i]
		at := s.At.Round(time.Minute).UTC()
		if seen[source{s.Instance, at.Unix()}] {
			continue
		}
		seen[source{s.Instance, at.Unix()}] = true
		if minutes[at.Unix()] == nil {
			minutes[at.Unix()] = &Minute{At: at}
		}
		for _, m := range metrics {
			add(m.in(minutes[at.Unix()]), *m.of(&s.Values), m.combine)
		}
	}
	list := make([]Minute, 0, len(minutes))
	for _, at := range slices.Sorted(maps.Keys(minutes)) {
		list = append(list, *minutes[at])
	}
	return list
}
