package states

import "testing"

// A server on such data is stopped even if the quorum depends on it.
func TestStrayData_ServerIsStopped(t *testing.T) {
	for _, disk := range []string{"i-a", "i-b swapped", "i-b forced voters=i-b,i-c,i-d"} {
		d := newCase(t, "daemon i-b of releaseetcd wants 3.7 has 3.7", "state Running", "disk member 3.7 joined "+disk, "process running 3.7",
			"group desired 3: i-a terminated, i-b running, i-c running, i-d running", "tick 1s",
			"members 7 at 3.7 leader i-c: i-b, i-c, i-d unhealthy 9s").decide(t)
		if !contains[StopEtcd](d) {
			t.Errorf("disk %s: got %q with commands %v, want etcd stopped", disk, d.Why, d.Commands)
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
