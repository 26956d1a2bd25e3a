package states

import "testing"

// i-a was forced, and its daemon does not run.
func TestJoin_WaitsWhileListLacksQuorumOfClaim(t *testing.T) {
	for others, joins := range map[string]bool{
		"i-b running, i-c leaving":    false,
		"i-b running, i-c terminated": true,
	} {
		d := newCase(t, "daemon i-f of releaseetcd wants 3.7 has 3.7", "state Joining", "disk empty", "process stopped",
			"group desired 3: i-a running, "+others+", i-f running", "claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-c",
			"peer i-a answers 7 at 3.7: i-a", "members 7 at 3.7 leader i-a: i-a").decide(t)
		if got := contains[HoldJoinLock](d); got != joins {
			t.Errorf("%s: joins: got %v, want %v: %s", others, got, joins, d.Why)
		}
	}
}

// The claim cannot be updated, and must not keep the cluster from growing.
func TestJoin_DoesNotWaitForOtherNewInstances(t *testing.T) {
	d := newCase(t, "daemon i-c of releaseetcd wants 3.7 has 3.7", "state Joining", "disk empty", "process stopped", "claim unread",
		"group desired 5: i-a running, i-b running, i-c running, i-d running, i-e running",
		"peer i-a answers 7 at 3.7: i-a", "members 7 at 3.7 leader i-a: i-a").decide(t)
	if !contains[HoldJoinLock](d) {
		t.Errorf("got %q, want the join lock acquired", d.Why)
	}
}
