package states

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// A disk that was emptied belongs to no instance, whatever its record says.
func TestForeign_OnlyDataOfAnotherInstance(t *testing.T) {
	for _, c := range []struct {
		disk string
		want bool
	}{
		{"member 3.7 i-a", true},
		{"broken 3.7 i-a", true},
		{"empty i-a", false},
		{"unknown i-a", false},
		{"member 3.7 i-b", false},
		{"member 3.7", false},
	} {
		if got := newCase(t, "daemon i-b of releaseetcd wants 3.7 has 3.7", "disk "+c.disk).currentTurn().origin() == ofAnother; got != c.want {
			t.Errorf("disk %s: %v", c.disk, got)
		}
	}
}

// The record beside the data names the server that last ran on it, unless it was restored from a backup. Then that
// server rejects the data, and the server of the cluster version is started instead. 2.3 takes the data of 3.0 for
// corrupt.
func TestRestart_UsesNewerServerIfRecordIsOutdated(t *testing.T) {
	const all, newer, corrupt = "installed 2.3 3.0 3.5 3.6 3.7; ", "process ended newer 2 times 5s ago: no; ", "process ended corrupt 2 times 5s ago: crc; "
	for _, c := range []struct{ what, lines, want string }{
		{"rejected, cluster version newer", all + "disk member 3.6; " + newer + "members 7 at 3.7 leader i-b: i-b, i-c", "3.7"},
		{"rejected, cluster version equal", all + "disk member 3.6; " + newer + "members 7 at 3.6 leader i-b: i-b, i-c", "3.7"},
		{"rejected, cluster version older", all + "disk member 3.6; " + newer + "members 7 at 3.5 leader i-b: i-b, i-c", "3.7"},
		{"other exit reason", all + "disk member 3.6; process ended refused 2 times 5s ago: unknown flag; members 7 at 3.7 leader i-b: i-b, i-c", "3.6"},
		{"only a peer answers, two minors newer", all + "disk member 3.5; " + newer + "peer i-b answers 7 at 3.7: i-b, i-c", "3.7"},
		{"two clusters answer, two minors newer", all + "disk member 3.5; " + newer + "peer i-b answers 7 at 3.7: i-b; peer i-c answers 8 at 3.7: i-c", "3.6"},
		{"member list read, two minors newer", all + "disk member 3.5; " + newer + "members 7 at 3.7 leader i-b: i-b, i-c", "3.7"},
		{"no record, one older server", "installed 3.6; process stopped; disk member", "3.6"},
		{"no record", all + "process stopped; disk member", "2.3"},
		{"no record, only servers newer than the wanted one", "wants 3.5; installed 3.6 3.7; process stopped; disk member", "nothing"},
		{"crashed, not rejected", all + "disk member 3.6; process ended crash 2 times 5s ago: panic; members 7 at 3.7 leader i-b: i-b, i-c", "3.6"},
		{"another server was rejected", all + "disk member 3.7; " + newer + "disk member 3.6; members 7 at 3.7 leader i-b: i-b, i-c", "3.6"},
		{"only a peer answers", all + "disk member 3.6; " + newer + "peer i-b answers 7 at 3.7: i-b, i-c", "3.7"},
		{"two clusters answer", all + "disk member 3.6; " + newer + "peer i-b answers 7 at 3.7: i-b; peer i-c answers 8 at 3.9: i-c", "3.7"},
		{"member list before peer", all + "disk member 3.5; " + newer + "peer i-b answers 7 at 3.7: i-b; members 7 at 3.6 leader i-b: i-b, i-c", "3.6"},
		{"data of 3.0", all + "disk member 2.3; " + corrupt, "3.0"},
		{"data of 3.0, no 3.0 server", "installed 2.3 3.7; disk member 2.3; " + corrupt, "2.3"},
		{"2.3 crashed, data not corrupt", all + "disk member 2.3; process ended crash 2 times 5s ago: panic", "2.3"},
		{"3.0 takes the data for corrupt too", all + "disk member 3.0; " + corrupt + "disk member 2.3", "2.3"},
		{"corrupt data of later servers", all + "disk member 3.6; " + corrupt, "3.6"},
	} {
		lines := append([]string{"daemon i-a of releaseetcd wants 3.7 has 3.7", "state Running"}, strings.Split(c.lines, "; ")...)
		started := "nothing"
		for _, command := range newCase(t, lines...).decide(t).Commands {
			if start, ok := command.(StartEtcd); ok {
				started = start.Minor.String()
			}
		}
		if started != c.want {
			t.Errorf("%s: starts %s, want %s", c.what, started, c.want)
		}
	}
}

func TestRestartDelay_DoublesUpToMaximum(t *testing.T) {
	for n := range 50 {
		id := fmt.Sprintf("i-%017x", n*7919)
		if d := restartDelay(id, 0); d != 0 {
			t.Errorf("%s: waits %v before the first start", id, d)
		}
		if d := restartDelay(id, 1); d != 0 {
			t.Errorf("%s: waits %v before the first restart, which must be immediate", id, d)
		}
		last := time.Duration(0)
		for exits := 2; exits <= 100_000; exits = exits*5/4 + 1 {
			full := maxDelay
			if exits < 12 {
				full = min(maxDelay, firstDelay<<(exits-2))
			}
			d := restartDelay(id, exits)
			if d > full || d <= full-full/4 || d > 30*time.Second {
				t.Errorf("%s: waits %v after %d exits, want up to a quarter less than %v", id, d, exits, full)
			}
			if full < maxDelay && d < last {
				t.Errorf("%s: waits %v after %d exits, less than before (%v)", id, d, exits, last)
			}
			last = d
		}
	}
}

// Instances that crash at the same time must not restart at the same time.
func TestRestartDelay_DiffersBetweenInstances(t *testing.T) {
	seen := map[time.Duration]bool{}
	for _, id := range []string{"i-a", "i-b", "i-c", "i-d", "i-e"} {
		first, again := restartDelay(id, 9), restartDelay(id, 9)
		seen[first] = true
		if first != again {
			t.Error("the jitter is random: a replay would decide differently")
		}
	}
	if len(seen) < 4 {
		t.Errorf("five instances have only %d different delays", len(seen))
	}
	least, most := maxDelay, time.Duration(0)
	for n := range 500 {
		d := restartDelay(fmt.Sprintf("i-%017x", n), 9)
		least, most = min(least, d), max(most, d)
	}
	if quarter := maxDelay / 4; most-least < quarter*95/100 {
		t.Errorf("the delays of many instances are between %v and %v, which is not a quarter of %v", least, most, maxDelay)
	}
}

func TestStartDue_WaitsForRestartDelay(t *testing.T) {
	for _, c := range []struct {
		process Process
		want    bool
	}{
		{Process{}, false},
		{Process{Running: Yes}, false},
		{Process{Running: No}, true},
		{Process{Running: No, Stopping: true}, false},
		{Process{Running: No, Exits: 1, Exited: epoch}, true},
		{Process{Running: No, Exits: 2, Exited: epoch}, false},
		{Process{Running: No, Exits: 2, Exited: epoch.Add(-firstDelay)}, true},
		{Process{Running: No, Exits: 1 << 30, Exited: epoch.Add(-maxDelay)}, true},
	} {
		o := Observation{Now: epoch, Self: Self{ID: "i-a"}, Process: c.process}
		if got := (&turn{Observation: &o}).startDue(); got != c.want {
			t.Errorf("%+v: %v, want %v", c.process, got, c.want)
		}
	}
}

// A server is started only on data of its own instance, or without an owner.
func TestStartDue_OnlyOnOwnData(t *testing.T) {
	for _, c := range []struct {
		self, disk string
		want       bool
	}{
		{"i-a", "i-a", true},
		{"i-a", "", true}, // data of another supervisor
		{"i-a", "i-b", false},
		{"", "i-a", false},
		{"", "", false},
	} {
		o := Observation{Now: epoch, Self: Self{ID: c.self}, Disk: Disk{State: DiskMember, Name: c.disk}, Process: Process{Running: No}}
		if got := (&turn{Observation: &o}).startDue(); got != c.want {
			t.Errorf("instance %q starts a server on the data of %q: %v", c.self, c.disk, got)
		}
	}
}
