package states

import (
	"testing"
	"time"
)

// DNS lacks i-c. The leader publishes it with facts that are at most 15 seconds old.
func TestHousekeeping_IgnoresStaleMemberFacts(t *testing.T) {
	for age, acts := range map[time.Duration]bool{0: true, 15 * time.Second: true, 15*time.Second + 1: false, 30 * time.Second: false} {
		d := leader(t, "zone published: i-a, i-b")
		d.o.Now = d.o.Now.Add(age)
		if got := d.decide(t); contains[PublishDNS](got) != acts || (got.Needs.Cluster == fast) == acts {
			t.Errorf("members checked %v ago: %s, next check after %v, commands %v", age, got.Why, got.Needs.Cluster, got.Commands)
		}
	}
}

// A server may need minutes to read a snapshot before it serves.
func TestHousekeeping_ReportsLongUpgrade(t *testing.T) {
	for held, reports := range map[time.Duration]int{0: 0, 3 * time.Minute: 0, 5 * time.Minute: 0, 5*time.Minute + 1: 1} {
		d := leader(t, "lock i-c 3.6 to 3.7")
		d.o.Now = d.o.Now.Add(held)
		if got := d.with(t, "fresh").decide(t); len(got.Reports) != reports || len(got.Commands) != 0 {
			t.Errorf("lock held for %v: %s, reports %q, commands %v", held, got.Why, got.Reports, got.Commands)
		}
	}
}

// Two minutes are two missing answers.
func TestHousekeeping_ReportsUnreachableRegion(t *testing.T) {
	for _, c := range []struct {
		silent  []string
		age     time.Duration
		reports int
	}{
		{[]string{"eu-west-1"}, 2 * time.Minute, 0},
		{[]string{"eu-west-1"}, 2*time.Minute + 1, 1},
		{nil, time.Hour, 0},
	} {
		d := leader(t)
		d.o.Group.Silent, d.o.Group.At = c.silent, d.o.Now.Add(-c.age)
		if got := d.decide(t); len(got.Reports) != c.reports {
			t.Errorf("%v unreachable for %v: reports %q", c.silent, c.age, got.Reports)
		}
	}
}

// The member of a terminated learner is removed even if other members are unhealthy. Otherwise it would block the
// instance that could restore the quorum.
func TestHousekeeping_RemovesLearnerWithoutQuorumCheck(t *testing.T) {
	for _, c := range []struct {
		what, members string
		removed       bool
	}{
		{"learner, one of three voters healthy", "i-a, i-b unasked, i-c unasked, i-d learner unhealthy 9s", true},
		{"voter, one of three other voters healthy", "i-a, i-b unasked, i-c unasked, i-d unhealthy 9s", false},
	} {
		d := leader(t, "group desired 3: i-a running, i-b running, i-c running, i-d terminated", "members 7 at 3.7 leader i-a: "+c.members).decide(t)
		if contains[RemoveMember](d) != c.removed {
			t.Errorf("%s: %s, commands %v, reports %q", c.what, d.Why, d.Commands, d.Reports)
		}
	}
}

// The instance must be running, its member unhealthy for long, and all other members healthy.
func TestReplaceUnhealthy_OnlyIfOthersAreQuorum(t *testing.T) {
	const five = "group desired 5: i-a running, i-b running, i-c running, i-d running, i-e running"
	for _, c := range []struct {
		what     string
		lines    []string
		replaced bool
	}{
		{"unhealthy for 15m", nil, true},
		{"healthy again", []string{"members 7 at 3.7 leader i-a: i-a, i-b, i-c"}, false},
		{"health not checked", []string{"members 7 at 3.7 leader i-a: i-a, i-b, i-c unasked"}, false},
		{"unhealthy learner", []string{"members 7 at 3.7 leader i-a: i-a, i-b, i-c learner unhealthy 15m"}, false},
		{"an unhealthy learner as well", []string{"group desired 3: i-a running, i-b running, i-c running, i-d running", "members 7 at 3.7 leader i-a: i-a, i-b, i-c, i-d learner unhealthy 15m"}, false},
		{"learner unhealthy for longer than a voter", []string{"group desired 3: i-a running, i-b running, i-c running, i-d running", "members 7 at 3.7 leader i-a: i-a, i-b, i-c unhealthy 1s, i-d learner unhealthy 15m"}, false},
		{"another voter unhealthy", []string{"members 7 at 3.7 leader i-a: i-a, i-b unhealthy 1s, i-c unhealthy 15m"}, false},
		{"cluster of two", []string{"group desired 2: i-a running, i-c running", "members 7 at 3.7 leader i-a: i-a, i-c unhealthy 15m"}, false},
		{"instance stopped", []string{"group desired 3: i-a running, i-b running, i-c stopped"}, false},
		{"instance leaving the group", []string{"group desired 3: i-a running, i-b running, i-c outside running"}, false},
		{"one of five", []string{five, "members 7 at 3.7 leader i-a: i-a, i-b, i-c unhealthy 15m, i-d, i-e"}, true},
		{"one of five, and another one unhealthy for 1s", []string{five, "members 7 at 3.7 leader i-a: i-a, i-b, i-c unhealthy 15m, i-d unhealthy 1s, i-e"}, true},
		{"three of five", []string{five, "members 7 at 3.7 leader i-a: i-a, i-b, i-c unhealthy 15m, i-d unhealthy 1s, i-e unhealthy 1s"}, false},
		{"group is to grow, which is blocked by the unhealthy member", []string{"group desired 5: i-a running, i-b running, i-c running, i-d running, i-e running"}, true},
		{"group is to shrink", []string{"group desired 2: i-a running, i-b running, i-c running"}, false},
		{"another instance is joining", []string{five, "members 7 at 3.7 leader i-a: i-a, i-b, i-c unhealthy 15m, i-d learner"}, true},
		{"group unknown", []string{"group unknown"}, false},
		{"group read 1m ago", []string{"members 7 at 3.7 leader i-a: i-a, i-b, i-c unhealthy 15m", "tick 1m", "members 7 at 3.7 leader i-a: i-a, i-b, i-c unhealthy 16m"}, true},
		{"group read more than 1m ago", []string{"tick 60001ms", "members 7 at 3.7 leader i-a: i-a, i-b, i-c unhealthy 16m"}, false},
	} {
		lines := append([]string{
			"daemon i-a of releaseetcd wants 3.7 has 3.7", "replaces after 15m", "state LeadingHousekeeping", "disk member 3.7 joined", "process running 3.7",
			"group desired 3: i-a running, i-b running, i-c running", "zone none", "claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-c",
			"members 7 at 3.7 leader i-a: i-a, i-b, i-c unhealthy 15m", "local i-a leader i-a",
		}, c.lines...)
		if d := newCase(t, lines...).decide(t); contains[ReplaceInstance](d) != c.replaced {
			t.Errorf("%s: %s, commands %v", c.what, d.Why, d.Commands)
		}
	}
	for _, known := range []Fact{Unknown, No} { // an earlier answer of AWS remains, but may be outdated
		d := leader(t, "replaces after 15m", "members 7 at 3.7 leader i-a: i-a, i-b, i-c unhealthy 15m")
		if d.o.Group.Known = known; contains[ReplaceInstance](d.decide(t)) {
			t.Errorf("group known: %s, but i-c is replaced", known)
		}
	}
}
