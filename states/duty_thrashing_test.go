package states

import (
	"slices"
	"testing"
	"time"
)

func TestThrashing_IsEndedOnceItHasLasted(t *testing.T) {
	for name, c := range map[string]struct {
		lasted      time.Duration // 0: it does not thrash
		answers     Fact
		starvations int
		kills       bool
	}{
		"a server that does not thrash": {0, Yes, 0, false},
		"for a moment":                  {time.Second, Yes, 0, false},
		"for 2 s":                       {2 * time.Second, Yes, 5, true},
		"while it starts":               {14 * time.Second, Unknown, 0, false},
		"while it starts, for long":     {15 * time.Second, Unknown, 0, true},
		"while it starts a second time": {29 * time.Second, Unknown, 1, false},
	} {
		d := leader(t)
		d.o.Cluster.Local.Answers, d.o.Process.Starved.Count = c.answers, c.starvations
		if c.lasted > 0 {
			d.o.Process.Thrashing = d.o.Now.Add(-c.lasted)
		}
		if got := d.decide(t); contains[StopEtcd](got) != c.kills {
			t.Errorf("%s: commands %v", name, got.Commands)
		}
	}
}

func TestStarvation_IsReportedForLessThanAMinute(t *testing.T) {
	for ago, want := range map[time.Duration]bool{time.Second: true, 50 * time.Second: false} {
		d := leader(t)
		d.o.Process.Starved = Starvation{}.Again(d.o.Now.Add(-ago))
		if got := d.decide(t).Reports; slices.ContainsFunc(got, func(r Report) bool { return r.Code == MemoryExhausted }) != want {
			t.Errorf("after %s: reports %v", ago, got)
		}
	}
}
