package effects

import (
	"errors"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// A disk is slow if every one of the last intervals was: one long write in between says nothing.
func TestAskMetrics_TellsLastingSlownessFromOneMoment(t *testing.T) {
	r := clustered(t)
	r.clusterNow(true)
	seconds, count := map[string]float64{}, 0.0 // of writes so far
	r.MeasuresSpeed = true
	r.v3.metrics = func(endpoint string) (EtcdMetrics, error) {
		return EtcdMetrics{Writes: Timing{count, seconds[endpoint]}}, nil
	}
	look := func(own, others time.Duration) (a, b states.Speed) {
		for i, each := range []time.Duration{own, others, others} {
			seconds[r.url(i)] += 50 * each.Seconds()
		}
		count += 50
		r.pass(measureEvery)
		deliver, err := r.askMetrics()(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		deliver()
		o := r.Observe()
		return o.SpeedOf(o.Cluster.Members[0].ID), o.SpeedOf(o.Cluster.Members[1].ID)
	}
	for range 4 {
		look(time.Millisecond, time.Millisecond)
	}
	if own, _ := look(500*time.Millisecond, time.Millisecond); own.Fastest > 2*time.Millisecond || own.Slowest < 499*time.Millisecond || own.Write < 100*time.Millisecond {
		t.Errorf("one slow moment: %+v", own)
	}
	look(50*time.Millisecond, 2*time.Millisecond)
	look(50*time.Millisecond, 2*time.Millisecond)
	own, other := look(50*time.Millisecond, 2*time.Millisecond)
	if own.Fastest < 49*time.Millisecond || other.Slowest > 3*time.Millisecond {
		t.Errorf("a slow disk: %+v, the others %+v", own, other)
	}
	count = 0 // the servers were restarted
	if own, _ := look(0, 0); own.Fastest != 0 || own.Write != 0 {
		t.Errorf("after a restart: %+v", own)
	}
	r.MeasuresSpeed = true
	r.v3.metrics = func(string) (EtcdMetrics, error) { return EtcdMetrics{}, errors.New("no answer") }
	if own, _ := look(0, 0); own.Member != 0 {
		t.Errorf("without an answer: %+v", own)
	}
}

func TestSpeed(t *testing.T) {
	before := EtcdMetrics{Writes: Timing{100, 1}, Applied: 1000, Slow: 10, RoundTrips: map[uint64]Timing{7: {2, 0.1}}, Sent: 5e6, Defragmented: 3}
	after := EtcdMetrics{Writes: Timing{200, 1.5}, Applied: 2000, Slow: 110, RoundTrips: map[uint64]Timing{7: {4, 0.104}}, Sent: 25e6, Defragmented: 3}
	s := after.Speed(&before, 10*time.Second, 7)
	want := states.Speed{Over: 10 * time.Second, Write: 5 * time.Millisecond, RoundTrip: 2 * time.Millisecond, Slow: 0.1, Sent: 2e6}
	if s.RoundTrip = s.RoundTrip.Round(time.Microsecond); s != want {
		t.Errorf("%+v\nwant %+v", s, want)
	}
}

func TestSpeed_HasNoMoreSlowChangesThanChanges(t *testing.T) {
	now := EtcdMetrics{Applied: 11, Slow: 15}
	if got := now.Speed(&EtcdMetrics{}, time.Second, 0).Slow; got != 1 {
		t.Errorf("the share of slow changes = %v, want 1", got)
	}
}
