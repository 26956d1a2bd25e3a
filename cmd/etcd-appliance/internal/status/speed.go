package status

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Speed is how fast a member works, by its own metrics: mean times over up to five minutes. A value is
// missing if too little has happened.
type Speed struct {
	// The period that the averages cover.
	Over float64 `json:"overSeconds"`
	// The time to sync the write-ahead log to disk.
	Write float64 `json:"writeSeconds,omitempty"`
	// The time to commit the database to disk.
	Commit float64 `json:"commitSeconds,omitempty"`
	// The round-trip time to the leader.
	RoundTrip float64 `json:"roundTripSeconds,omitempty"`
	// The share of changes that took more than 0.1 s to apply, from 0 to 1.
	Slow float64 `json:"slowChanges"`
}

func speedOf(s states.Speed) *Speed {
	if s.Over == 0 {
		return nil
	}
	return &Speed{Over: s.Over.Seconds(), Write: s.Write.Seconds(), Commit: s.Commit.Seconds(), RoundTrip: s.RoundTrip.Seconds(), Slow: s.Slow}
}

// Limits of what is usual, beside those in package states.
const (
	slowCommit  = 25 * time.Millisecond
	slowChanges = 0.05
)

// String returns the speed in words, with a verdict where something is slow. It is empty if too little has happened.
func (s *Speed) String() string {
	var parts []string
	add := func(value float64, limit time.Duration, format string) {
		if value == 0 {
			return
		}
		text := fmt.Sprintf(format, short(value))
		if value >= limit.Seconds() {
			text += " (SLOW)"
		}
		parts = append(parts, text)
	}
	add(s.Write, states.SlowWrite, "disk write %s")
	add(s.Commit, slowCommit, "database commit %s")
	add(s.RoundTrip, states.FarAway, "round trip to the leader %s")
	if s.Slow >= slowChanges {
		parts = append(parts, fmt.Sprintf("%.0f %% of writes are SLOW: run etcd-appliance slow to see why", 100*s.Slow))
	}
	return strings.Join(parts, ", ")
}

func short(seconds float64) string {
	d := time.Duration(seconds * float64(time.Second))
	if d < 10*time.Millisecond {
		return d.Round(100 * time.Microsecond).String()
	}
	return d.Round(time.Millisecond).String()
}
