package states

import (
	"testing"
	"time"
)

func TestClaim_IsReadLessOftenWhileWritesFail(t *testing.T) {
	for what, claim := range map[string]string{
		CreateClaimFailure: "claim absent",
		UpdateClaimFailure: "claim formed 7 releaseetcd-i-a-1: i-a, i-b",
	} {
		for lasted, want := range map[time.Duration]time.Duration{time.Second: medium, time.Minute: slow} {
			c := leader(t, claim)
			c.o.Failures = []Failure{{What: what, Since: c.o.Now.Add(-lasted), At: c.o.Now}}
			if d := c.decide(t); d.Needs.Zone != want {
				t.Errorf("%s has failed for %s: reads every %s, want %s", what, lasted, d.Needs.Zone, want)
			}
		}
	}
}

// A start that fails on a full disk counts as no exit.
func TestClaim_IsReadWhileServerStaysDown(t *testing.T) {
	for down, reads := range map[string]bool{"1s": false, "11s": true} {
		d := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "state Running", "disk member 3.7 joined", "process stopped",
			"claim formed 7 releaseetcd-i-a-1: i-b", "tick "+down).decide(t)
		if (d.Needs.Zone != 0) != reads {
			t.Errorf("down for %s: needs %v", down, d.Needs)
		}
	}
}
