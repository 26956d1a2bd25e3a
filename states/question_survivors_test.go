package states

import (
	"testing"
	"time"
)

// i-a has lost its disk. The claim lacks i-d, which was launched later.
func TestTotalLoss_WaitsForYoungerInstanceThatMayHaveData(t *testing.T) {
	const never = 10 * time.Minute
	for _, c := range []struct {
		what, state string
		holders     *Holders // nil: not queried
		outage      time.Duration
		want        time.Duration
	}{
		{"is empty", "running", &Holders{Empty: []string{"i-d"}}, 0, 5 * time.Second},
		{"has data", "running", &Holders{Instances: []string{"i-d"}}, 0, never},
		{"has data, but is given up", "running unhealthy", &Holders{Instances: []string{"i-d"}}, 0, 5 * time.Second},
		{"was not queried", "running", nil, 0, never},
		{"is silent", "running", &Holders{}, 0, time.Minute},
		{"is silent, and could not read the claim", "running", &Holders{}, time.Minute, 2 * time.Minute},
	} {
		d := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "disk empty", "process stopped", "archive stopped", "total-loss restore",
			"group desired 2: i-a running older, i-d "+c.state, "claim formed 7 releaseetcd-i-a-1: i-a", "peer i-d refuses")
		waited := time.Duration(0)
		for ; waited < never; waited += time.Second {
			if c.holders != nil {
				d.o.Holders = Holders{At: d.o.Now, Instances: c.holders.Instances, Empty: c.holders.Empty}
			}
			d.o.Failures = nil
			if waited <= c.outage && c.outage > 0 {
				d.o.Failures = []Failure{{Code: ZoneFailing, At: d.o.Now, Since: d.o.Now.Add(-time.Hour)}}
			}
			if d.decide(t).To == Bootstrapping {
				break
			}
			d.with(t, "tick 1s", "fresh")
		}
		if waited != c.want {
			t.Errorf("i-d %s: waited %s, want %s", c.what, waited, c.want)
		}
	}
}
