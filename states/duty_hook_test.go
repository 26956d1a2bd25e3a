package states

import (
	"strings"
	"testing"
)

// launchingVoter returns a golden case of i-d, a healthy voter that its launching hook has held since now.
func launchingVoter(t *testing.T, lines ...string) *goldenCase {
	t.Helper()
	return newCase(t, append([]string{
		"daemon i-d of releaseetcd wants 3.7 has 3.6 3.7", "state Running", "disk member 3.7 joined snapshot=100", "process running 3.7",
		"group desired 3: i-a running, i-b running, i-d running", "hook launching 60s", "lock free", "claim formed 7 releaseetcd-i-a-1: i-a, i-b", "zone published: i-a, i-b, i-d",
		"members 7 at 3.7 leader i-a: i-a 3.7.1 applied 90, i-b 3.7.1 applied 90, i-d 3.7.1 applied 90", "local i-d leader i-a",
	}, lines...)...)
}

func TestLaunch_CompletesOnlyWithHealthyVoter(t *testing.T) {
	for _, c := range []struct {
		what     string
		lines    []string
		complete bool
	}{
		{"healthy voter", nil, true},
		{"no quorum", []string{"members no-quorum"}, false},
		{"member list not read", []string{"members unknown"}, false},
		{"not in DNS", []string{"zone published: i-a, i-b"}, false},
		{"DNS not read", []string{"zone unread"}, false},
		{"not in DNS for 1h", []string{"zone published: i-a, i-b", "tick 1h", "fresh"}, true},
		{"DNS belongs to another cluster", []string{"claim formed 99 releaseetcd-i-x-1: i-x", "zone published: i-x"}, true},
		{"no zone configured", []string{"zone none"}, true},
		{"learner", []string{"members 7 at 3.7 leader i-a: i-a, i-b, i-d learner", "local i-d leader i-a learner"}, false},
		{"no leader", []string{"local i-d leaderless"}, false},
		{"health not checked", []string{"members 7 at 3.7 leader i-a: i-a, i-b, i-d unasked"}, false},
		{"not in the member list", []string{"members 7 at 3.7 leader i-a: i-a, i-b"}, false},
		{"daemon is stopping", []string{"ending shutdown: SIGTERM"}, false},
		{"upgrade is possible", []string{"process running 3.6", "members 7 at 3.6 leader i-a: i-a 3.6.16, i-b 3.6.16, i-d 3.6.16"}, false},
		{"upgrade blocked for 4m59s", []string{
			"process running 3.6", "members 7 at 3.6 leader i-a: i-a 3.6.16, i-b 3.6.16, i-d 3.6.16", "tick 4m59s", "fresh",
		}, false},
		{"upgrade blocked for 5m", []string{
			"process running 3.6", "members 7 at 3.6 leader i-a: i-a 3.6.16, i-b 3.6.16, i-d 3.6.16", "tick 5m", "fresh",
		}, true},
	} {
		d := launchingVoter(t, c.lines...).decide(t)
		if contains[CompleteHook](d) != c.complete {
			t.Errorf("%s: %s, commands %v", c.what, d.Why, d.Commands)
		}
	}
}

func TestLaunch_AbandonedAfterTwoMinutes(t *testing.T) {
	trouble := []string{"state Joining", "disk empty", "process stopped", "installed 3.7", "peer i-a answers 7 at 3.5: i-a, i-b"}
	for _, c := range []struct {
		what    string
		after   string
		members string
		abandon bool
	}{
		{"wrong version for 1m59s", "1m59s", "members 7 at 3.5 leader i-a: i-a 3.5.35, i-b 3.5.35", false},
		{"wrong version for 2m", "2m", "members 7 at 3.5 leader i-a: i-a 3.5.35, i-b 3.5.35", true},
		{"no quorum", "15m", "members no-quorum", false},
	} {
		instance := launchingVoter(t, append(trouble, c.members)...)
		instance.decide(t)
		d := instance.with(t, "tick "+c.after, "fresh", "polled").decide(t)
		if contains[CompleteHook](d) != c.abandon {
			t.Errorf("%s: %s, commands %v, reports %q", c.what, d.Why, d.Commands, d.Reports)
		}
	}
	blind := launchingVoter(t, "process stopped", "disk unknown: input/output error", "members unknown", "local unknown")
	blind.decide(t)
	if d := blind.with(t, "tick 15m").decide(t); !contains[CompleteHook](d) {
		t.Errorf("disk unreadable, so the cluster was never queried: %s, commands %v, reports %q", d.Why, d.Commands, d.Reports)
	}
}

// The reason for a transition is separate. What the launch waits for is appended to the reason for the new state.
func TestLaunch_WaitIsPartOfTheReasonOfTheNewState(t *testing.T) {
	d := launchingVoter(t, "members 7 at 3.7 leader i-a: i-a, i-b, i-d learner", "local i-d leader i-a learner").decide(t)
	if len(d.Because) == 0 || strings.Contains(strings.Join(d.Because, ""), "launch") || !strings.HasSuffix(d.Why, "launch not complete: waiting for the member to be a healthy voter") {
		t.Errorf("%s because of %q: %s", d.To, d.Because, d.Why)
	}
}

// Auto Scaling terminates the instance once the hook is complete.
func TestTermination_CompletesOnceServerHasStopped(t *testing.T) {
	stopped := []string{"process ended stopped 1 times 0s ago: SIGTERM"}
	ending := "ending terminating: Auto Scaling is terminating the instance"
	for _, c := range []struct {
		what       string
		lines      []string
		does, ends bool
	}{
		{"etcd stopped", append(stopped, ending), true, false},
		{"etcd running", []string{ending}, false, false},
		{"etcd crashed before it left the cluster", []string{"process ended crash 1 times 0s ago: panic", ending}, false, false},
		{"only the daemon stops", append(stopped, "ending shutdown: SIGTERM"), false, true},
		{"both stop, time left", append(stopped, ending, "ending shutdown: SIGTERM", "tick 4999ms"), true, false},
		{"both stop, no time left", append(stopped, ending, "ending shutdown: SIGTERM", "tick 5s"), false, true},
	} {
		d := launchingVoter(t, append([]string{"hook terminating 60s"}, c.lines...)...).decide(t)
		if contains[CompleteHook](d) != c.does || d.Done != c.ends || d.To != Leaving {
			t.Errorf("%s: in %s %s, commands %v, done %v", c.what, d.To, d.Why, d.Commands, d.Done)
		}
	}
	if d := launchingVoter(t, "hook terminating 60s", "tick 1m").decide(t); len(d.Commands) != 0 {
		t.Errorf("termination not announced by the metadata yet: commands %v", d.Commands)
	}
}

// The first heartbeat is sent at once.
func TestHeartbeat_RepeatedAfterThirdOfTimeout(t *testing.T) {
	for _, c := range []struct {
		lines []string
		beats bool
	}{
		{nil, true},
		{[]string{"tick 20s", "hook beat", "tick 19999ms"}, false},
		{[]string{"tick 20s", "hook beat", "tick 20s"}, true},
	} {
		d := launchingVoter(t, append([]string{"members no-quorum"}, c.lines...)...).decide(t)
		if contains[HookHeartbeat](d) != c.beats {
			t.Errorf("%q: %s, commands %v", c.lines, d.Why, d.Commands)
		}
	}
}

// The hook is extended for 5 minutes if the server does not recover, and for as long as AWS permits if the other
// members have no quorum yet.
func TestTermination_DelayedWhileServerCanRecover(t *testing.T) {
	ending := []string{"hook terminating 60s", "ending terminating: Auto Scaling is terminating the instance"}
	few := "members 7 at 3.7 leader i-a: i-a, i-b unhealthy 9s, i-d"
	for _, c := range []struct {
		what  string
		lines []string
		beats bool
	}{
		{"etcd crashing for 4m59s", []string{"process ended corrupt 3 times 9s ago: crc mismatch", "tick 4m59s"}, true},
		{"etcd crashing for 5m", []string{"process ended corrupt 3 times 9s ago: crc mismatch", "tick 5m"}, false},
		{"etcd does not answer", []string{"local silent", "tick 5m"}, false},
		{"no quorum", []string{"members no-quorum", "tick 5m"}, false},
		{"cluster never queried", []string{"members unknown", "local i-d leader i-a", "tick 5m"}, false},
		{"others have no quorum without it", []string{few, "tick 5h", "fresh"}, true},
		{"local server is unhealthy although it reports a leader", []string{"members 7 at 3.7 leader i-a: i-a, i-b unhealthy 9s, i-d unhealthy 9s", "tick 5h", "fresh"}, false},
		{"health of the local server not checked", []string{"members 7 at 3.7 leader i-a: i-a, i-b unhealthy 9s, i-d unasked", "tick 5h", "fresh"}, false},
		{"etcd does not stop for 5h", []string{few, "process stopping 3.7", "tick 5h", "fresh"}, false},
		{"etcd does not stop for 4m59s", []string{few, "process stopping 3.7", "tick 4m59s", "fresh"}, true},
		{"system shuts down, etcd still running", []string{few, "ending shutdown: SIGTERM", "tick 5h", "fresh"}, true},
	} {
		d := launchingVoter(t, append(ending, c.lines...)...).decide(t)
		if contains[HookHeartbeat](d) != c.beats {
			t.Errorf("%s: %s, commands %v", c.what, d.Why, d.Commands)
		}
	}
}

func TestTermination_OutlastsOutageOfRoute53(t *testing.T) {
	const patience = 3 // minutes: propagation, TTL and one more
	for _, failure := range []Failure{{Code: ZoneFailing}, {What: PublishDNSFailure}} {
		for outage, want := range map[int]int{0: patience, 20: 20 + patience, 300: 60 + patience} {
			d := launchingVoter(t, "propagation 60s", "state Leaving", "ending terminating", "hook terminating 900s",
				"group desired 3: i-a running, i-b running, i-d leaving")
			failure.Since = d.o.Now
			minutes := 0
			for ; minutes <= want; minutes++ {
				if d.o.Failures, failure.At = nil, d.o.Now; minutes <= outage {
					d.o.Failures = []Failure{failure}
				}
				if contains[RemoveMember](d.with(t, "fresh").decide(t)) {
					break
				}
				d.with(t, "tick 1m")
			}
			if minutes != want {
				t.Errorf("%s%s for %d minutes: stays for %d, want %d", failure.Code, failure.What, outage, minutes, want)
			}
		}
	}
}

func TestLaunch_OfAnotherInstanceIsAbandonedOnlyIfThatIsTerminated(t *testing.T) {
	for words, want := range map[string]bool{
		"terminated launching": true, "running launching": false, "stopped launching": false, "no-address launching": false, "terminated": false,
	} {
		d := launchingVoter(t, "group desired 3: i-a running, i-b running, i-d running, i-e "+words).decide(t)
		if contains[AbandonLaunch](d) != want {
			t.Errorf("%s: commands %v", words, d.Commands)
		}
	}
}
