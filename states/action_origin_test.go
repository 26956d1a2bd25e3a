package states

import "testing"

// A server on the data of another instance is stopped if that instance may run its own, or if the other members have
// had a quorum without it since it was found.
func TestForeignServer_StoppedOnlyIfNotNeeded(t *testing.T) {
	for _, c := range []struct {
		what  string
		lines []string
		want  bool
	}{
		{"owner is running", []string{"group desired 3: i-a running, i-c running, i-d running"}, true},
		{"all other members healthy", []string{"members 7 at 3.7 leader i-c: i-a, i-c, i-d"}, true},
		{"another member unhealthy", []string{"members 7 at 3.7 leader i-c: i-a, i-c, i-d unhealthy 9s"}, false},
		{"another member not checked", []string{"members 7 at 3.7 leader i-c: i-a, i-c, i-d unasked"}, false},
		{"another member is a learner", []string{"members 7 at 3.7 leader i-c: i-a, i-c, i-d learner"}, false},
		{"additional learner does not count", []string{"members 7 at 3.7 leader i-c: i-a, i-c, i-d, i-e learner"}, true},
		{"three of five healthy", []string{"members 7 at 3.7 leader i-c: i-a, i-c, i-d, i-e, i-f unhealthy 9s"}, true},
		{"two of five healthy", []string{"members 7 at 3.7 leader i-c: i-a, i-c, i-d, i-e unhealthy 9s, i-f unhealthy 9s"}, false},
		{"no other members", []string{"members 7 at 3.7 leader i-a: i-a"}, false},
		{"members not checked", nil, false},
		{"members checked before this state", []string{"members 7 at 3.7 leader i-c: i-a, i-c, i-d", "state Discovering"}, false},
		{"quorum lost since the check", []string{"members 7 at 3.7 leader i-c: i-a, i-c, i-d", "members no-quorum"}, false},
	} {
		d := newCase(t, append([]string{
			"daemon i-b of releaseetcd wants 3.7 has 3.7", "state Discovering", "disk member 3.7 joined i-a", "process running 3.7",
			"group desired 3: i-a terminated, i-c running, i-d running", "tick 1s",
		}, c.lines...)...)
		if got := contains[StopEtcd](d.decide(t)); got != c.want {
			t.Errorf("%s: server is stopped: %v", c.what, got)
		}
	}
}

// Such data is set aside after a member list was read through a quorum without its server.
func TestForeignData_SetAsideOnlyWithQuorum(t *testing.T) {
	const list = "members 7 at 3.7 leader i-c: i-a, i-c, i-d"
	for _, c := range []struct {
		what  string
		lines []string
		want  bool
	}{
		{"list read in this state", []string{"tick 1s", list}, true},
		{"list read before this state", []string{list, "state Discovering"}, false},
		{"list not read", []string{"tick 1s"}, false},
		{"quorum lost after the list was read", []string{"tick 1s", list, "tick 1s", "members no-quorum"}, false},
		{"list read while the server was running", []string{"tick 1s", list, "process ended stopped 0 times 0s ago"}, false},
		{"list read after the server had ended", []string{"tick 1s", "process ended stopped 0 times 0s ago", "tick 1s", list}, true},
	} {
		d := newCase(t, append([]string{"daemon i-b of releaseetcd wants 3.7 has 3.7", "state Discovering", "disk member 3.7 joined i-a", "process stopped"}, c.lines...)...)
		if got := contains[SetAsideData](d.decide(t)); got != c.want {
			t.Errorf("%s: data is set aside: %v", c.what, got)
		}
	}
}
