package states

import "testing"

// newLeader returns a case of i-a, which has just been elected, with this share of the quota in use.
func newLeader(t *testing.T, used, archive string) *goldenCase {
	t.Helper()
	return newCase(t,
		"daemon i-a of releaseetcd wants 3.7 has 3.7", "group desired 1: i-a running", "state LeadingHousekeeping",
		"disk member 3.7 joined", "process running 3.7", "claim formed 7 releaseetcd-i-a-1: i-a",
		"members 7 at 3.7 leader i-a: i-a uses "+used, "local i-a leader i-a revision 900", "archive "+archive)
}

func TestCompact_NewLeaderArchivesFirst(t *testing.T) {
	for _, archive := range []string{"stopped", "stopped for 2h complete 1h"} {
		c := newLeader(t, "99", archive)
		if got := c.decide(t); contains[Compact](got) {
			t.Errorf("%s: compacts before its writer has run: %v", archive, got)
		}
		// A writer that cannot start is started again and again.
		if got := c.with(t, "tick 61s", "fresh", "archive stopped for 1s: no client").decide(t); !contains[Compact](got) {
			t.Errorf("%s: lets the database fill up: %v", archive, got)
		}
	}
}

func TestCompact_IgnoresRevisionsOfEndedWriter(t *testing.T) {
	for writer, want := range map[string]bool{"running": true, "stopped": false} {
		for _, used := range []string{"10", "85"} {
			if got := newLeader(t, used, writer+" for 2h complete 1s at 800 old 700").decide(t); contains[Compact](got) != want {
				t.Errorf("writer %s, %s %% used: %v", writer, used, got)
			}
		}
	}
}
