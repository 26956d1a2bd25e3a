package states

import (
	"strings"
	"testing"
	"time"
)

// A snapshot must cover the entries written before the whole cluster had left the older server, but not more. If that
// index is unknown, it must cover all entries.
func TestLastOldEntry_BeforeClusterVersionChanged(t *testing.T) {
	for _, c := range []struct {
		what    string
		version string
		settled uint64
		want    uint64
	}{
		{"index of the cluster version known", "3.6", 40, 40},
		{"index of the cluster version unknown", "3.6", 0, 90},
		{"other members run an older server", "3.5", 40, 90},
	} {
		o := Observation{Process: Process{Minor: minorOf("3.6")}}
		o.Cluster.Version, o.Cluster.Settled, o.Cluster.Local.Applied = minorOf(c.version), c.settled, 90
		if got := (&turn{Observation: &o}).lastOldEntry(); got != c.want {
			t.Errorf("%s: %d, want %d", c.what, got, c.want)
		}
	}
}

// upgradeCandidate returns a golden case of i-a, a follower that runs 3.6.16 and wants 3.7, with nothing that blocks
// it.
func upgradeCandidate(t *testing.T, lines ...string) *goldenCase {
	t.Helper()
	return newCase(t, append([]string{
		"daemon i-a of releaseetcd wants 3.7 has 3.6 3.7", "state Running", "disk member 3.6 joined snapshot=100", "process running 3.6",
		"group desired 3: i-a running, i-b running, i-c running", "lock free",
		"members 7 at 3.6 leader i-b: i-a 3.6.16 applied 90, i-b 3.6.16 applied 90, i-c 3.6.16 applied 90", "local i-a leader i-b",
	}, lines...)...)
}

// The record is all that the next daemon, and an operator, know about the upgrade.
func TestUpgradeLock_RecordIsComplete(t *testing.T) {
	d := upgradeCandidate(t).decide(t)
	want := HoldUpgradeLock{UpgradeLock{Owner: "i-a", Member: 0xa1, From: minor36, To: minor37, Index: 90}}
	if len(d.Commands) != 1 || d.Commands[0] != want {
		t.Errorf("%+v, want %+v", d.Commands, want)
	}
}

func TestNextMinor_OneStepOrReason(t *testing.T) {
	for _, c := range []struct {
		what  string
		lines []string
		to    string // empty if none
		why   string // a part of the reason
	}{
		{"next minor", nil, "3.7", ""},
		{"already running", []string{"wants 3.6"}, "", ""},
		{"no version configured", []string{"wants 0.0"}, "", ""},
		{"running version unknown", []string{"process running 0.0"}, "", ""},
		{"no quorum", []string{"members no-quorum"}, "", "waiting for the cluster version to be read"},
		{"another member is older", []string{"members 7 at 3.5 leader i-b: i-a 3.6.16, i-b 3.5.35, i-c 3.6.16"}, "", "waiting for the other members to run etcd 3.6"},
		{"another member is older, data already migrated", []string{"members 7 at 3.5 leader i-b: i-a 3.6.16, i-b 3.5.35, i-c 3.6.16", "local i-a leader i-b storage 3.6"}, "", "waiting for the other members to run etcd 3.6"},
		{"server not installed", []string{"installed 3.6"}, "", "no 3.7 server is installed"},
		{"next server not installed", []string{"installed 3.5 3.7", "process running 3.5", "members 7 at 3.5 leader i-b: i-a, i-b, i-c"}, "", "the next step is etcd 3.6"},
		{"back, others still run the older minor", []string{"wants 3.6", "process running 3.7", "members 7 at 3.6 leader i-b: i-a 3.7.1, i-b 3.6.16, i-c 3.6.16"}, "3.6", ""},
		{"back, whole cluster upgraded", []string{"wants 3.6", "process running 3.7", "members 7 at 3.7 leader i-b: i-a, i-b, i-c unstarted"}, "", "cannot be downgraded: the whole cluster runs it; to go back, run: " +
			"etcdctl --endpoints=http://10.0.0.1:2379,http://10.0.0.2:2379 downgrade validate 3.6 && etcdctl --endpoints=http://10.0.0.1:2379,http://10.0.0.2:2379 downgrade enable 3.6; "},
		{"back by two minors, whole cluster upgraded", []string{"wants 3.5", "process running 3.7", "members 7 at 3.7 leader i-b: i-a, i-b, i-c"}, "", "downgrade enable 3.6; "},
		{"back, server not installed", []string{"wants 3.6", "installed 3.7", "process running 3.7", "members 7 at 3.7 leader i-b: i-a, i-b, i-c"}, "", "needs that version installed"},
		{"back, installed patch too old to run beside the others", []string{"wants 3.6", "installed 3.6.10 3.7", "process running 3.7", "members 7 at 3.7 leader i-b: i-a, i-b, i-c"}, "", "needs 3.6.11 or later installed instead of 3.6.10"},
		{"back, oldest patch that may run beside the others", []string{"wants 3.6", "installed 3.6.11 3.7", "process running 3.7", "members 7 at 3.7 leader i-b: i-a, i-b, i-c"}, "", "downgrade enable 3.6; "},
		{"back to the first minor that permits it", []string{"wants 3.5", "installed 3.5 3.6", "members 7 at 3.6 leader i-b: i-a, i-b, i-c"}, "", "downgrade enable 3.5; "},
		{"back, not supported", []string{"wants 3.4", "installed 3.4 3.5", "process running 3.5", "members 7 at 3.5 leader i-b: i-a, i-b, i-c"}, "", "clusters before 3.6 do not support downgrades"},
		{"back, downgrade enabled", []string{"wants 3.5", "process running 3.7", "members 7 at 3.7 leader i-b: i-a, i-b, i-c", "local i-a leader i-b downgrade 3.6"}, "", "waiting for all members to respond"},
		{"back by two minors, first downgrade enabled", []string{"wants 3.5", "installed 3.5 3.6", "members 7 at 3.6 leader i-b: i-a, i-b, i-c", "local i-a leader i-b downgrade 3.6"}, "", "runs 3.6 again"},
		{"back, data migrated", []string{"wants 3.6", "process running 3.7", "members 7 at 3.6 leader i-b: i-a 3.7.1, i-b 3.7.1, i-c 3.7.1", "local i-a leader i-b storage 3.6"}, "3.6", ""},
		{"back, cluster version two minors lower", []string{"wants 3.6", "process running 3.7", "members 7 at 3.5 leader i-b: i-a 3.7.1, i-b 3.6.16, i-c 3.6.16"}, "3.6", ""},
		{"back, data not migrated yet", []string{"wants 3.6", "process running 3.7", "members 7 at 3.6 leader i-b: i-a 3.7.1, i-b 3.7.1, i-c 3.7.1", "local i-a leader i-b storage 3.7"}, "", "from version 3.7 to 3.6"},
		{
			"back to a placeholder version", []string{"wants 3.0", "installed 3.0 3.1", "process running 3.1", "members 7 at 3.0 leader i-b: i-a 3.1.20, i-b 3.1.20, i-c 3.1.20"},
			"", "waiting for the cluster version to settle",
		},
		{"installed patch not safe", []string{"wants 3.5", "installed 3.4 3.5.2", "process running 3.4", "members 7 at 3.4 leader i-b: i-a, i-b, i-c"}, "", "versions before 3.5.3 are not safe"},
		{"installed patch unknown", []string{"wants 3.5", "installed 3.4 3.5", "process running 3.4", "members 7 at 3.4 leader i-b: i-a, i-b, i-c"}, "3.5", ""},
	} {
		to, why := upgradeCandidate(t, c.lines...).currentTurn().nextMinor()
		if (to.Known() || c.to != "") && to.String() != c.to || (why == "") != (c.why == "") || !strings.Contains(why, c.why) {
			t.Errorf("%s: to %s (%s), want %s (%s)", c.what, to, why, c.to, c.why)
		}
	}
}

func TestNextUpgrade_PatchOrMinor(t *testing.T) {
	running := func(version string) string {
		return "members 7 at 3.6 leader i-b: i-a " + version + ", i-b 3.6.16, i-c 3.6.16"
	}
	for _, c := range []struct {
		what  string
		lines []string
		goal  string // empty if none
		why   string // a part of the reason
	}{
		{"installed patch running", []string{"wants 3.6", "installed 3.6.16"}, "", ""},
		{"newer patch installed", []string{"wants 3.6", "installed 3.6.17"}, "3.6.17", ""},
		{"older patch installed", []string{"wants 3.6", "installed 3.6.15"}, "", "the next restart would downgrade it"},
		{"older patch installed and configured", []string{"wants 3.6.15", "installed 3.6.15"}, "3.6.15", ""},
		{"configured patch running", []string{"wants 3.6.16", "installed 3.6.16"}, "", ""},
		{"installed patch is not the configured one", []string{"wants 3.6.17", "installed 3.6.15"}, "", "etcd 3.6.17 is configured"},
		{"installed patch unknown", []string{"wants 3.6.16", "installed 3.6"}, "", ""},
		{"running patch unknown", []string{"wants 3.6", "installed 3.6.17", "local unknown"}, "", ""},
		{"newer patch installed, but the minor comes first", []string{"installed 3.6.17 3.7"}, "3.7", ""},
		{"running patch too old for the next minor", []string{"installed 3.6.17 3.7", running("3.6.5"), "local i-a leader i-b"}, "3.6.17", ""},
		{"running patch too old for the next minor, no newer one installed", []string{"installed 3.6.4 3.7", running("3.6.5"), "local i-a leader i-b"}, "3.7", ""},
	} {
		lock, why := upgradeCandidate(t, c.lines...).currentTurn().nextUpgrade()
		goal := ""
		if lock.To.Known() {
			goal = lock.Goal()
		}
		if goal != c.goal || (why == "") != (c.why == "") || !strings.Contains(why, c.why) {
			t.Errorf("%s: to %q (%s), want %q (%s)", c.what, goal, why, c.goal, c.why)
		}
	}
}

// An instance that will, or may, change its server polls the upgrade lock.
func TestChanging_IfAnotherServerIsWanted(t *testing.T) {
	for _, c := range []struct {
		minor, wanted, runs, installed string // "-" in the last two means unknown
		want                           bool
	}{
		{"3.6", "3.6", "3.6.16", "3.6.16", false},
		{"3.6", "3.7", "3.6.16", "3.6.16", true},
		{"3.6", "3.7", "-", "-", true},
		{"3.6", "3.6", "3.6.16", "3.6.17", true},
		{"3.6", "3.6", "3.6.16", "3.6.15", true}, // the older version may be configured later
		{"3.6", "3.6", "3.6.16", "-", false},
		{"3.6", "3.6", "-", "3.6.17", false},
		{"3.6", "3.6", "3.5.35", "3.6.17", false}, // answer of the previous server
		{"0.0", "3.7", "-", "-", false},           // no server has run yet
	} {
		o := Observation{Wanted: minorOf(c.wanted), Process: Process{Minor: minorOf(c.minor)}}
		o.Cluster.Local.Version = exactVersion(c.runs)
		if v := exactVersion(c.installed); v.Known() {
			o.Patches = []Version{v}
		}
		if got := o.Changing(); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// An operator has enabled a downgrade to 3.5 while the members were being upgraded to 3.7.
func TestUpgradeBlocked_ByMemberTwoMinorsNewer(t *testing.T) {
	for last, want := range map[string]string{"3.5.35": "", "3.6.16": "", "3.7.3": "go back to etcd 3.6", "unhealthy 9s": "i-e to respond"} {
		d := upgradeCandidate(t, "group desired 5: i-a running",
			"members 7 at 3.5 leader i-b: i-a 3.6.16, i-b 3.6.16, i-c 3.6.16, i-d 3.6.16, i-e "+last, "local i-a leader i-b downgrade 3.5")
		why := d.currentTurn().upgradeBlocked(&UpgradeLock{Owner: "i-a", Member: 0xa1, From: minor36, To: minorOf("3.5")})
		if (why == "") != (want == "") || !strings.Contains(why, want) {
			t.Errorf("%s: %q, want %q", last, why, want)
		}
	}
}

// A member must not be stopped because of outdated or unknown facts.
func TestUpgradeBlocked_ByStaleOrMissingFacts(t *testing.T) {
	five := func(e string) []string {
		return []string{"group desired 5: i-a running, i-b running, i-c running, i-d running, i-e terminated", "members 7 at 3.6 leader i-b: i-a, i-b, i-c, i-d, i-e " + e}
	}
	for _, c := range []struct {
		what  string
		lines []string
		but   func(*Observation)
		why   string // a part of the reason
	}{
		{"all conditions hold", nil, nil, ""},
		{"group not known after a failed request", nil, func(o *Observation) { o.Group.Known = No }, "current state of the auto-scaling group"},
		{"group never read", nil, func(o *Observation) { o.Group.Known = Unknown }, "current state of the auto-scaling group"},
		{"group read 1m ago", []string{"tick 1m", "members 7 at 3.6 leader i-b: i-a, i-b, i-c"}, nil, ""},
		{"group read more than 1m ago", []string{"tick 60001ms", "members 7 at 3.6 leader i-b: i-a, i-b, i-c"}, nil, "current state of the auto-scaling group"},
		{"no quorum", []string{"members no-quorum"}, nil, "checking the other members"},
		{"members checked in another state", []string{"tick 1ms", "state Running"}, nil, "checking the other members"},
		{"member list newer than the health check", nil, func(o *Observation) { o.Cluster.At = o.Cluster.At.Add(1) }, "checking the other members"},
		{"terminated member unhealthy", five("unhealthy 9s"), nil, "waiting for the leader to remove i-e"},
		{"terminated member never started", five("unstarted"), nil, "waiting for member 10.0.0.5 to be a voter"},
		{"terminated member not checked", five("unasked"), nil, "waiting for the leader to remove i-e"},
		{"terminated member still healthy", five(""), nil, ""},
		{"member unhealthy, its instance unknown", append(five("unhealthy 9s"), "group desired 5: i-a running"), nil, ""},
	} {
		d := upgradeCandidate(t, c.lines...)
		if c.but != nil {
			c.but(&d.o)
		}
		why := d.currentTurn().upgradeBlocked(&UpgradeLock{Owner: "i-a", Member: 0xa1, From: minor36, To: minor37})
		if (why == "") != (c.why == "") || !strings.Contains(why, c.why) {
			t.Errorf("%s: %q, want %q", c.what, why, c.why)
		}
	}
}

// A halt is released only if the failed upgrade would not be repeated.
func TestHalt_ReleasedOnlyIfObsolete(t *testing.T) {
	for _, c := range []struct {
		what  string
		lines []string
		want  bool
	}{
		{"same version still wanted", []string{"halted i-a 3.6 to 3.7"}, false},
		{"version no longer wanted", []string{"halted i-a 3.6 to 3.7", "wants 3.6"}, true},
		{"version no longer wanted, record unreadable", []string{"halted i-a 3.6 to 3.7", "wants 3.6", "lock unknown"}, false},
		{"version no longer wanted, halted by another instance", []string{"halted i-b 3.6 to 3.7", "wants 3.6"}, false},
		{"next server no longer installed", []string{"halted i-a 3.6 to 3.7", "installed 3.6"}, false},
		{"that server has run since", []string{"halted i-a 3.5 to 3.6"}, true},
		{"member replaced", []string{"halted i-a 3.6 to 3.7", "members 7 at 3.6 leader i-b: i-a#c7 3.6.16, i-b 3.6.16, i-c 3.6.16", "local i-a#c7 leader i-b"}, true},
		{"patch: still installed", []string{"halted i-a 3.6 to 3.6.17", "wants 3.6", "installed 3.6.17"}, false},
		{"patch: another one installed", []string{"halted i-a 3.6 to 3.6.17", "wants 3.6", "installed 3.6.18"}, true},
		{"patch: installed patch unknown", []string{"halted i-a 3.6 to 3.6.17", "wants 3.6", "installed 3.6"}, false},
		{"patch: running", []string{"halted i-a 3.6 to 3.6.16", "wants 3.6", "installed 3.6.16"}, true},
		{"no halt, own ID unknown", []string{"self unknown"}, false},
	} {
		if got := contains[ReleaseUpgradeLock](upgradeCandidate(t, c.lines...).decide(t)); got != c.want {
			t.Errorf("%s: halt released: %v", c.what, got)
		}
	}
}

func TestUpgradeLock_UnreadIsNotFree(t *testing.T) {
	for _, known := range []Fact{Unknown, No} {
		d := upgradeCandidate(t)
		d.o.Cluster.Upgrade.Known = known
		if got := d.decide(t); len(got.Commands) > 0 || !strings.Contains(got.Why, "waiting for the upgrade lock to be read") {
			t.Errorf("lock read: %s: %s, %v", known, got.Why, got.Commands)
		}
	}
}

// The leader leaves a free lock to its followers for 20 s.
func TestUpgradeLock_LeaderWaitsForFollowers(t *testing.T) {
	for after, want := range map[time.Duration]bool{0: false, 19 * time.Second: false, leaderWait - 1: false, leaderWait: true} {
		d := upgradeCandidate(t, "state LeadingHousekeeping", "claim formed 7 releaseetcd-1: i-a, i-b, i-c", "zone published: i-a, i-b, i-c", "local i-a leader i-a",
			"tick "+after.String(), "fresh")
		if got := contains[HoldUpgradeLock](d.decide(t)); got != want {
			t.Errorf("after %v the leader requests the lock: %v", after, got)
		}
	}
}

// The lock is polled often at first. What blocks the upgrade is reported after a minute, but waiting for the lock never
// is.
func TestUpgrade_ReportedIfBlockedForOneMinute(t *testing.T) {
	for _, c := range []struct {
		after   time.Duration
		lines   []string
		cluster time.Duration
		reports int
	}{
		{newLockPeriod - 1, nil, fast, 0},
		{newLockPeriod, nil, restCluster, 0},
		{reportAfter, nil, restCluster, 0},
		{reportAfter + 1, nil, restCluster, 1},
		{time.Hour, nil, restCluster, 1},
		{time.Hour, []string{"lock i-b 3.6 to 3.7"}, restCluster, 0},
	} {
		d := upgradeCandidate(t, append(c.lines, "members 7 at 3.6 leader i-b: i-a, i-b, i-c unhealthy 9s", "tick "+c.after.String(), "fresh")...)
		if got := d.decide(t); got.Needs.Cluster != c.cluster || len(got.Reports) != c.reports {
			t.Errorf("after %v, %v: queries every %v, reports %q", c.after, c.lines, got.Needs.Cluster, got.Reports)
		}
	}
}

// The command for a downgrade names the members, whose URLs any member can change.
func TestDowngrade_OffersNoTextOfMembersToShell(t *testing.T) {
	o := Observation{Servers: []MinorVersion{minor36, minor37}, Process: Process{Running: Yes, Minor: minor37}}
	o.Cluster.Members = []Member{{ID: 1, ClientURL: "http://10.0.0.1:2379"}, {ID: 2, ClientURL: "http://10.0.0.2:2379/;id"}, {ID: 3, ClientURL: "https://[::1]:2379"}}
	why := (&turn{Observation: &o}).downgradeBlocked()
	if !strings.Contains(why, "--endpoints=http://10.0.0.1:2379,https://[::1]:2379 downgrade") {
		t.Error(why)
	}
}
