package states

import (
	"testing"
	"time"
)

// A daemon that stops releases the upgrade lock only if its server answers: an earlier daemon may have stopped it.
func TestLeaving_KeepsUpgradeLockOfUnprovenServer(t *testing.T) {
	for _, c := range []struct {
		what  string
		lines []string
		back  bool
	}{
		{"old server answers", []string{"process running 3.6", "local i-a leader i-b", "lock i-a 3.6 to 3.7"}, true},
		{"old server does not answer", []string{"process running 3.6", "local silent", "lock i-a 3.6 to 3.7"}, false},
		{"new server answers", []string{"process running 3.7", "local i-a leader i-b", "lock i-a 3.6 to 3.7"}, true},
		{"new server does not answer", []string{"process running 3.7", "local silent", "lock i-a 3.6 to 3.7"}, false},
		{"new server not queried", []string{"process running 3.7", "local unknown", "lock i-a 3.6 to 3.7"}, false},
		{"old server was restarted", []string{"lock i-a 3.6 to 3.7", "tick 1s", "process stopped", "process running 3.6", "local silent"}, false},
		{"patch upgrade, server unknown", []string{"process running 3.6", "local silent", "lock i-a 3.6 to 3.6.17"}, false},
	} {
		lines := append([]string{"state Upgrading"}, c.lines...)
		if d := upgradeCandidate(t, append(lines, "ending shutdown: SIGTERM")...).decide(t); contains[ReleaseUpgradeLock](d) != c.back {
			t.Errorf("%s: %s, commands %v", c.what, d.Why, d.Commands)
		}
	}
}

// Only the leader removes the members of terminated instances.
func TestLeaving_MovesLeadershipWhileRemovalIsBlocked(t *testing.T) {
	for _, c := range []struct {
		what, group, members string
		to                   uint64
		removes              bool
	}{
		{"another member stays", "group desired 3: i-a running, i-b terminated, i-d outside running", "members 7 at 3.7 leader i-d: i-a, i-b unhealthy 9s, i-d", 0xa1, false},
		{"the other member is leaving too", "group desired 3: i-a outside running, i-b terminated, i-d outside running", "members 7 at 3.7 leader i-d: i-a, i-b unhealthy 9s, i-d", 0, true},
		{"the other members are leaving too, and this one leaves at once", "group desired 3: i-a outside running, i-b outside running, i-d outside running", "members 7 at 3.7 leader i-d: i-a, i-b, i-d", 0xa1, false},
		{"the same, health of this member not checked", "group desired 3: i-a outside running, i-b outside running, i-d outside running", "members 7 at 3.7 leader i-d: i-a, i-b, i-d unasked", 0xa1, false},
		{"no other healthy member", "group desired 3: i-b terminated, i-d outside running", "members 7 at 3.7 leader i-d: i-b unhealthy 9s, i-d", 0, true},
	} {
		d := launchingVoter(t, "hook none", c.group, c.members, "local i-d leader i-d", "ending terminating: Auto Scaling is terminating the instance").decide(t)
		to := uint64(0)
		for _, command := range d.Commands {
			if move, ok := command.(MoveLeader); ok {
				to = move.To
			}
		}
		if to != c.to || contains[RemoveMember](d) != c.removes {
			t.Errorf("%s: %s, commands %v", c.what, d.Why, d.Commands)
		}
	}
}

// Removing other members is housekeeping, which is paused during an upgrade.
func TestLeaving_RemovesOtherMembersOnlyAsLeader(t *testing.T) {
	for _, c := range []struct {
		what  string
		lines []string
		want  bool
	}{
		{"leader", nil, true},
		{"follower", []string{"local i-d leader i-a"}, false},
		{"another member is upgrading", []string{"lock i-a 3.6 to 3.7"}, false},
		{"upgrade lock unknown", []string{"lock unknown"}, false},
		{"upgrade lock never read", []string{"lock free"}, false},
	} {
		lines := []string{
			"hook none", "group desired 3: i-a outside running, i-b terminated, i-d outside running", "members 7 at 3.7 leader i-d: i-a, i-b unhealthy 9s, i-d",
			"local i-d leader i-d", "ending terminating: Auto Scaling is terminating the instance",
		}
		d := launchingVoter(t, append(lines, c.lines...)...)
		if c.what == "upgrade lock never read" {
			d.o.Cluster.Upgrade.Known = Unknown
		}
		if got := d.decide(t); contains[RemoveMember](got) != c.want {
			t.Errorf("%s: %s, commands %v", c.what, got.Why, got.Commands)
		}
	}
}

// The record of i-c is lost. If i-a was forced, i-b has no quorum without i-c.
func TestLeave_KeepsNeededDataWithoutRecordedVoters(t *testing.T) {
	for members, released := range map[string]bool{"i-a": false, "i-a, i-b": true} {
		got := newCase(t, "daemon i-c of releaseetcd wants 3.7 has 3.7", "state Running", "archive stopped",
			"disk member 3.7 joined cluster=7 member=c3", "process ended removed 1 times 0s ago: removed", "tick 1s",
			"group desired 3: i-a running, i-b running, i-c leaving", "claim formed 7 releaseetcd: i-a, i-b",
			"members 7 at 3.7 leader i-a by i-a: "+members, "ending terminating", "hook terminating 60s").decide(t)
		if contains[SetAsideData](got) != released {
			t.Errorf("members %s: %s, commands %v", members, got.Why, got.Commands)
		}
	}
}

// A pause of the daemon is no time in which Route53 has refused the withdrawal.
func TestLeaving_RestartsWaitForDNSAfterPause(t *testing.T) {
	for _, isPaused := range []bool{false, true} {
		d := withdrawingVoter(t).with(t, "tick 10m")
		if isPaused {
			d.decide(t) // its member list is as old as the pause
		}
		if got := d.with(t, "fresh").decide(t); contains[RemoveMember](got) == isPaused {
			t.Errorf("paused %t: %s, commands %v", isPaused, got.Why, got.Commands)
		}
	}
}

// The leader may have withdrawn the address since the last read, and clients still have it cached.
func TestLeaving_GivesUpOnDNSOnlyAfterRecentRead(t *testing.T) {
	d := withdrawingVoter(t).with(t, "tick 10m", "members 7 at 3.7 leader i-a: i-a, i-b, i-c")
	if got := d.decide(t); contains[RemoveMember](got) {
		t.Errorf("old read of the hosted zone: %s", got.Why)
	}
	if got := d.with(t, "fresh").decide(t); !contains[RemoveMember](got) {
		t.Errorf("recent read of the hosted zone: %s", got.Why)
	}
}

// withdrawingVoter returns a terminating follower that has started to withdraw its address.
func withdrawingVoter(t *testing.T) *goldenCase {
	t.Helper()
	d := newCase(t, "daemon i-c of releaseetcd wants 3.7 has 3.7", "state Leaving",
		"disk member 3.7 joined", "process running 3.7", "claim formed 7 releaseetcd: i-a, i-b, i-c",
		"group desired 3: i-a running, i-b running, i-c leaving", "hook ahead", "ending terminating",
		"members 7 at 3.7 leader i-a: i-a, i-b, i-c", "local i-c leader i-a",
		"zone published: i-a, i-b, i-c")
	if got := d.decide(t); !contains[PublishDNS](got) {
		t.Fatalf("no withdrawal: %s, commands %v", got.Why, got.Commands)
	}
	return d
}

// The terminated members of the claim belong to the cluster that the restored data replaces.
func TestLeaving_KeepsNewlyRestoredDataOfLastInstance(t *testing.T) {
	for record, isLost := range map[string]bool{"joined": true, "restored": false} {
		d := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "total-loss restore",
			"state Leaving", "disk member 3.7 i-a cluster=7 "+record, "process stopped",
			"claim formed 7 releaseetcd: i-a, i-b, i-c", "members no-quorum",
			"remaining members: i-a applied 90, i-b, i-c", "ending terminating",
			"group desired 3: i-a leaving, i-b terminated, i-c terminated", "hook terminating 60s",
			"tick 20m", "fresh")
		if got := d.currentTurn().isLastOfLostCluster(); got != isLost {
			t.Errorf("%s data: taken for the last of a lost cluster: %t", record, got)
		}
	}
}

// Data that was put back by hand would hold the instance, and with it the restore.
func TestLeaving_SetsAsideDataThatBlocksConfirmedRestore(t *testing.T) {
	for token, isConfirmed := range map[string]bool{"i-a-9": true, "i-a-9-auto": false} {
		got := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "state Leaving",
			"disk member 3.7 joined swapped i-a cluster=7", "process stopped", "archive stopped",
			"claim pending releaseetcd-"+token+": i-a", "restores 7", "replaced 7", "ending terminating",
			"group desired 1: i-a leaving", "hook terminating 60s", "members no-quorum").decide(t)
		if contains[SetAsideData](got) != isConfirmed {
			t.Errorf("claim %s: %s, commands %v", token, got.Why, got.Commands)
		}
	}
}

func TestWithdrawal_OutlastsOutageOfRoute53ForAnHour(t *testing.T) {
	began := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for outage, want := range map[time.Duration]time.Duration{0: 2 * time.Minute, 10 * time.Minute: 12 * time.Minute, 3 * time.Hour: 62 * time.Minute} {
		w := withdrawal{began: began, lastFailureAt: began.Add(outage)}
		if got := w.deadline(time.Minute).Sub(began); got != want {
			t.Errorf("after an outage of %s, the member leaves after %s, want %s", outage, got, want)
		}
	}
}

func TestLeave_KeepsLeadershipWhileGroupCannotBeRead(t *testing.T) {
	for age, moves := range map[string]bool{"1s": true, "10s": false} {
		got := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "state Leaving", "disk member 3.7 joined", "process running 3.7",
			"group desired 3: i-a leaving, i-b running, i-c running", "ending terminating", "hook terminating 60s", "tick "+age,
			"zone published: i-a, i-b, i-c", "members 7 at 3.7 leader i-a: i-a, i-b, i-c", "local i-a leader i-a").decide(t)
		if contains[MoveLeader](got) != moves {
			t.Errorf("the group was read %s ago: got %q, want the leadership moved: %v", age, got.Why, moves)
		}
	}
}
