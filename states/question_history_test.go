package states

import "testing"

// i-a was forced. The others may have removed i-d and i-e since the claim was read.
func TestJoin_WaitsForVotersThatMayHaveShrunk(t *testing.T) {
	for others, joins := range map[string]bool{
		"i-b leaving, i-c leaving":                     false,
		"i-b leaving unhealthy, i-c leaving unhealthy": false,
		"i-b leaving, i-c terminated":                  true,
		"i-b running unhealthy, i-c running unhealthy": true, // the group waits for their replacements
	} {
		d := newCase(t, "daemon i-f of releaseetcd wants 3.7 has 3.7", "state Joining", "disk empty", "process stopped",
			"group desired 2: i-a running, "+others+", i-d terminated, i-e terminated, i-f running",
			"claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-c, i-d, i-e",
			"peer i-a answers 7 at 3.7: i-a", "members 7 at 3.7 leader i-a: i-a").decide(t)
		if contains[HoldJoinLock](d) != joins {
			t.Errorf("%s: %s, commands %v", others, d.Why, d.Commands)
		}
	}
}
