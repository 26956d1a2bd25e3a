package states

import (
	"strings"
	"testing"
	"time"
)

// lockOwner returns a golden case of i-a, which has just acquired the upgrade lock and may stop its server.
func lockOwner(t *testing.T, lines ...string) *goldenCase {
	t.Helper()
	return upgradeCandidate(t, append([]string{"state Upgrading", "lock i-a 3.6 to 3.7", "tick 1s", "fresh"}, lines...)...)
}

// All conditions are checked under the lock. The daemon waits for unknown facts, and releases the lock if a condition
// does not hold any more.
func TestStopOldServer_OnlyIfConditionsHold(t *testing.T) {
	const stops, waits, returns = "stops", "waits", "returns"
	for _, c := range []struct {
		what  string
		lines []string
		want  string
	}{
		{"all conditions hold", nil, stops},
		{"no quorum", []string{"members no-quorum"}, waits},
		{"lock not read", []string{"lock unknown"}, waits},
		{"local server does not answer", []string{"local silent"}, waits},
		{"local server not queried", []string{"local unknown"}, waits},
		{"members checked in another state", []string{"tick 1ms", "state Upgrading"}, waits},
		{"members checked before the lock was acquired", []string{"lock free", "tick 1ms", "lock i-a 3.6 to 3.7"}, waits},
		{"another member unhealthy", []string{"members 7 at 3.6 leader i-b: i-a 3.6.16, i-b 3.6.16, i-c unhealthy 1s"}, returns},
		{"another member about to leave", []string{"group desired 3: i-a running, i-b running, i-c leaving"}, returns},
		{"running version wanted again", []string{"wants 3.6"}, returns},
		{"upgrade halted by another instance", []string{"halted i-b 3.6 to 3.7"}, returns},
		{"another patch installed since", []string{"wants 3.6", "lock i-a 3.6 to 3.6.17", "installed 3.6.18", "tick 1s", "fresh"}, returns},
		{
			"record of an earlier step", // by a daemon that was rolled back
			[]string{"wants 3.6", "process running 3.7", "lock i-a 3.5 to 3.6", "tick 1s", "members 7 at 3.6 leader i-b: i-a 3.7.1, i-b 3.6.16, i-c 3.6.16", "local i-a leader i-b"}, returns,
		},
	} {
		d := lockOwner(t, c.lines...).decide(t)
		got := waits
		switch {
		case contains[StopForUpgrade](d):
			got = stops
		case contains[ReleaseUpgradeLock](d):
			got = returns
		}
		if got != c.want || got == waits && len(d.Commands) > 0 {
			t.Errorf("%s: %s (%s), want %s", c.what, got, d.Why, c.want)
		}
	}
}

// upgradedMember returns a golden case of i-a, whose new server serves.
func upgradedMember(t *testing.T, lines ...string) *goldenCase {
	t.Helper()
	return lockOwner(t, append([]string{
		"disk member 3.7 joined snapshot=100", "process running 3.7", "tick 1s",
		"members 7 at 3.6 leader i-b: i-a 3.7.1, i-b 3.6.16, i-c 3.6.16", "local i-a leader i-b",
	}, lines...)...)
}

// The lock is released by a member that serves and has been healthy for long enough, or that was removed.
func TestCheckNewServer_ReleasesLockOnceHealthy(t *testing.T) {
	self := func(words string) string { return "members 7 at 3.6 leader i-b: " + words + "i-b 3.6.16, i-c 3.6.16" }
	for _, c := range []struct {
		what  string
		lines []string
		want  bool
	}{
		{"healthy", nil, true},
		{"local server does not answer", []string{"local silent"}, false},
		{"local server not queried", []string{"local unknown"}, false},
		{"no quorum", []string{"members no-quorum"}, false},
		{"member list older than the server", []string{"tick 1s", "process running 3.7"}, false},
		{"no leader", []string{"local i-a leaderless"}, false},
		{"unhealthy", []string{self("i-a unhealthy 1s, ")}, false},
		{"health not checked", []string{self("i-a unasked, ")}, false},
		{"not in the member list", []string{self("")}, true}, // joins would wait for it
		{"leader not in the member list", []string{"local i-a leader i-d"}, true},
		{"healthy for 29s", []string{"soak 30s", "local i-a leader i-b for 29s"}, false},
		{"healthy for 30s", []string{"soak 30s", "local i-a leader i-b for 30s"}, true},
	} {
		if d := upgradedMember(t, c.lines...).decide(t); contains[ReleaseUpgradeLock](d) != c.want || d.To != Upgrading {
			t.Errorf("%s: releases the lock: %v (%s)", c.what, !c.want, d.Why)
		}
	}
}

// A new server has five minutes before it is reported.
func TestCheckNewServer_ReportsSlowStart(t *testing.T) {
	for _, local := range []string{"local silent", "local unknown"} {
		for after, want := range map[time.Duration]bool{time.Minute: false, startTimeout: false, startTimeout + 1: true, time.Hour: true} {
			d := upgradedMember(t, local, "process running 3.7", "tick "+after.String(), "fresh").decide(t)
			if got := len(d.Reports) > 0; got != want || !strings.Contains(d.Why, "waiting for etcd 3.7 to serve") {
				t.Errorf("%s for %v: %s, reported: %v", local, after, d.Why, got)
			}
		}
	}
}

// The record contains the cause, for operators and for other instances.
func TestHalt_RecordIsComplete(t *testing.T) {
	d := lockOwner(t, "disk member 3.7 joined", "process ended refused 3 times 1h ago: unknown flag")
	want := d.o.Cluster.Upgrade.Lock
	want.Why = "unknown flag"
	if got := d.decide(t); len(got.Commands) != 2 || got.Commands[0] != (HaltUpgrade{want}) {
		t.Errorf("%+v, want a halt %+v", got.Commands, want)
	}
}

// The report would stand for the whole refresh, and raise the alarm for standing reports.
func TestUpgrade_IsNotReportedAsBlockedByRefresh(t *testing.T) {
	for instance, reported := range map[string]bool{"leaving": false, "running": true} {
		got := leader(t, "installed 3.6 3.7", "process running 3.6", "group desired 3: i-a running, i-b running, i-c running, i-d "+instance,
			"members 7 at 3.6 leader i-a: i-a 3.6.16, i-b 3.6.16, i-c 3.6.16, i-d 3.6.16").lasting(t, 2)
		if _, is := reportOf(got, UpgradeBlocked); is != reported {
			t.Errorf("i-d is %s: %s: reports %v", instance, got.Why, got.Reports)
		}
	}
}
