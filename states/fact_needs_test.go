package states

import (
	"testing"
	"time"
)

func TestSoonest_ReturnsShortestNeed(t *testing.T) {
	for _, c := range []struct {
		needs Needs
		want  time.Duration
	}{
		{Needs{}, time.Second},
		{Needs{Group: time.Minute, Cluster: 2 * time.Second}, time.Second},
		{Needs{Group: time.Minute, Peers: 150 * time.Millisecond}, 150 * time.Millisecond},
		{Needs{Zone: 10 * time.Millisecond, Peers: 150 * time.Millisecond}, 10 * time.Millisecond},
	} {
		if got := c.needs.Soonest(); got != c.want {
			t.Errorf("%+v: soonest is %v, want %v", c.needs, got, c.want)
		}
	}
}

func TestAtMost_NeverRaisesNeed(t *testing.T) {
	for _, c := range []struct{ need, age, want time.Duration }{{0, time.Second, time.Second}, {time.Minute, time.Second, time.Second}, {1, time.Second, 1}} {
		if atMost(&c.need, c.age); c.need != c.want {
			t.Errorf("%v, want %v", c.need, c.want)
		}
	}
}

func TestPaceAfter_SlowsDown(t *testing.T) {
	for _, c := range []struct{ since, pace time.Duration }{
		{0, time.Second},
		{30*time.Second - 1, time.Second},
		{30 * time.Second, 10 * time.Second},
		{5*time.Minute - 1, 10 * time.Second},
		{5 * time.Minute, 30 * time.Second},
		{time.Hour, 30 * time.Second},
	} {
		if got := paceAfter(c.since); got != c.pace {
			t.Errorf("problem for %v: AWS is queried after %v, want %v", c.since, got, c.pace)
		}
	}
}
