package states

import "testing"

// A leader that cannot move its leadership continues with housekeeping.
func TestWarnedLeader_MovesLeadershipFirst(t *testing.T) {
	for _, c := range []struct {
		what              string
		lines             []string
		yields, publishes bool
	}{
		{"another member stays", nil, true, false},
		{"no other member stays", []string{"group desired 3: i-a running, i-b outside running, i-c outside running"}, false, true},
		{"server cannot move its leadership", []string{"process running 3.2", "members 7 at 3.2 leader i-a: i-a, i-b, i-c", "wants 3.2", "installed 3.2"}, false, true},
	} {
		d := leader(t, append([]string{"zone published: i-a, i-b", "ending warned: system-reboot"}, c.lines...)...).decide(t)
		if contains[MoveLeader](d) != c.yields || contains[PublishDNS](d) != c.publishes {
			t.Errorf("%s: %s, commands %v", c.what, d.Why, d.Commands)
		}
	}
}
