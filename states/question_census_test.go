package states

import (
	"testing"
	"time"
)

// i-a has an empty disk, and no server responds.
func TestTotalLoss_WaitsAsTheCensusSays(t *testing.T) {
	const never = 10 * time.Minute
	for _, c := range []struct {
		what, state, claim, holders string
		want                        time.Duration
	}{
		{"is empty", "running", "i-a", "holders empty i-d", 5 * time.Second},
		{"is empty and older", "running older", "i-a", "holders empty i-d", 5 * time.Second},
		{"is empty, and a member", "running", "i-a, i-d", "holders empty i-d", 5 * time.Second},
		{"has data", "running", "i-a", "holders i-d", never},
		{"has data, but is unhealthy", "running unhealthy", "i-a", "holders i-d", 2 * time.Minute},
		{"was not queried", "running", "i-a", "fresh", never},
		{"is silent", "running", "i-a", "holders", 2 * time.Minute},
		{"is silent and older", "running older", "i-a", "holders", never},
		{"is silent, and a member", "running", "i-a, i-d", "holders", never},
		{"is stopped", "stopped", "i-a", "holders", never},
		{"is an unhealthy minority", "running unhealthy", "i-a, i-c, i-d", "holders", never},
		{"is unhealthy, and may be serving", "running unhealthy", "i-d", "holders", never},
	} {
		d := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "disk empty", "process stopped", "archive stopped",
			"total-loss restore", "group desired 2: i-a running, i-c terminated, i-d "+c.state,
			"claim formed 7 releaseetcd-i-a-1: "+c.claim, "peer i-d refuses")
		waited := time.Duration(0)
		for ; waited < never && d.with(t, c.holders).decide(t).To != Bootstrapping; waited += time.Second {
			d.with(t, "tick 1s", "fresh")
		}
		if waited != c.want {
			t.Errorf("i-d %s: waited %s, want %s", c.what, waited, c.want)
		}
	}
}

// Three of five members are terminated, and i-a has data.
func TestRecovery_WaitsAsTheCensusSays(t *testing.T) {
	const never = 10 * time.Minute
	for _, c := range []struct {
		what, state, applied, holders string
		want                          time.Duration
	}{
		{"has less", "running", " applied 80", "holders i-b", time.Minute},
		{"has lost its disk", "running", "", "holders empty i-b", time.Minute},
		{"has data, and no server", "running", "", "holders i-b", never},
		{"hangs", "running", "", "holders", never},
		{"hangs, and is marked unhealthy, so it is terminated first", "running unhealthy", "", "holders", never},
	} {
		d := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "recovers after 1m", "state Running",
			"disk member 3.7 joined cluster=7 member=a1", "process running 3.7", "local i-a leaderless",
			"group desired 5: i-a running, i-b "+c.state+", i-c terminated, i-d terminated, i-e terminated",
			"claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-c, i-d, i-e", "peer i-b refuses", "members no-quorum",
			"remaining members: i-a applied 90, i-b"+c.applied+", i-c, i-d, i-e")
		waited := time.Duration(0)
		for ; waited < never && !contains[UpdateClaim](d.with(t, c.holders).decideStaged(t)); waited += time.Second {
			d.with(t, "tick 1s", "fresh")
		}
		if waited != c.want {
			t.Errorf("i-b %s: waited %s, want %s", c.what, waited, c.want)
		}
	}
}
