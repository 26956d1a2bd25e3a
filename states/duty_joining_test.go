package states

import (
	"slices"
	"testing"
	"time"
)

// joiner returns a golden case of i-d, which joins a cluster of two with an empty disk.
func joiner(t *testing.T, lines ...string) *goldenCase {
	t.Helper()
	return newCase(t, append([]string{
		"daemon i-d of releaseetcd wants 3.7 has 3.7", "state Joining", "disk empty", "process stopped",
		"group desired 3: i-a running, i-b running, i-d running", "peer i-a answers 7 at 3.7: i-a, i-b",
	}, lines...)...)
}

// The owner renews the lock after 5 seconds. After 20 seconds it does not use it any more, because the requested lease
// has expired.
func TestJoinLock_RenewedAndNotUsedAfterExpiry(t *testing.T) {
	const lease = 20 * time.Second
	for _, c := range []struct {
		age         time.Duration
		keeps, adds bool
	}{
		{0, false, true},
		{5*time.Second - 1, false, true},
		{5 * time.Second, true, true},
		{lease - 1, true, true},
		{lease, true, false},
		{time.Hour, true, false},
	} {
		d := joiner(t, "join held")
		d.o.Now = d.o.Now.Add(c.age)
		got := d.with(t, "members 7 at 3.7 leader i-a: i-a, i-b").decide(t)
		if keeps := slices.Contains(got.Commands, Command(HoldJoinLock{TTL: lease})); keeps != c.keeps || contains[AddMember](got) != c.adds {
			t.Errorf("lock held for %v: %s, commands %v", c.age, got.Why, got.Commands)
		}
	}
}

// i-d was added, its server has ended, and its disk is empty. If it started again under the same ID, it could
// contradict its earlier votes (etcd issue 3504), unless it ended before it could vote.
func TestJoin_RepeatsStartOnlyIfMemberCannotHaveVoted(t *testing.T) {
	promisedNothing := []string{"stale", "unstarted", "refused", "bootstrapped", "newer"}
	for reason := range exitReasons {
		got := joiner(t, "join held", "join added i-d", "tick 1s", "process ended "+reason+" 1 times 0s ago: last words",
			"members 7 at 3.7 leader i-a: i-a, i-b, i-d unstarted learner").decide(t)
		again := slices.Contains(promisedNothing, reason)
		if contains[StartEtcd](got) != again || contains[RemoveMember](got) == again {
			t.Errorf("exit reason %s: %s, commands %v", reason, got.Why, got.Commands)
		}
	}
}

// A voter that the cluster waits for starts in the turn that learns of its addition, so both have the same time.
func TestJoin_DoesNotRestartVoterThatStartedAtOnce(t *testing.T) {
	c := joiner(t, "daemon i-d of releaseetcd wants 3.3 has 3.3", "peer i-a answers 7 at 3.3: i-a, i-b, i-d unstarted", "members no-quorum", "join added i-d")
	if got := c.decide(t); !contains[StartEtcd](got) {
		t.Fatalf("first start: %s, commands %v", got.Why, got.Commands)
	}
	c.with(t, "process ended crash 1 times 0s ago: last words", "tick 10s", "fresh")
	if got := c.decide(t); contains[StartEtcd](got) {
		t.Errorf("empty disk, no quorum: %s, commands %v", got.Why, got.Commands)
	}
	got := c.with(t, "members 7 at 3.3 leader i-a: i-a, i-b, i-d unstarted").decide(t)
	if contains[StartEtcd](got) || !contains[RemoveMember](got) {
		t.Errorf("empty disk, quorum: %s, commands %v", got.Why, got.Commands)
	}
}

// Each change alone leaves a quorum, but both together may not.
func TestJoin_WaitsForUpgradeLock(t *testing.T) {
	for upgrade, adds := range map[string]bool{"lock free": true, "lock i-b 3.6 to 3.7": false} {
		d := joiner(t, "join held", "members 7 at 3.7 leader i-a: i-a, i-b", upgrade).decide(t)
		if contains[AddMember](d) != adds || contains[ReleaseJoinLock](d) == adds {
			t.Errorf("%s: %s, commands %v", upgrade, d.Why, d.Commands)
		}
	}
}

// A learner is removed without a check of the other members. A voter is removed only if they have a quorum without it.
func TestJoin_RemovesOwnEntryOnlyIfOthersHaveQuorum(t *testing.T) {
	for _, c := range []struct {
		what, members string
		removed       bool
	}{
		{"learner, other members not checked", "i-a unasked, i-b unasked, i-d learner unhealthy 9s", true},
		{"learner, another server answers as it", "i-a, i-b, i-d learner", true},
		{"voter, other members not checked", "i-a unasked, i-b unasked, i-d unhealthy 9s", false},
		{"voter, another server answers as it", "i-a, i-b, i-d", false},
		{"voter, others have a quorum", "i-a, i-b, i-d unhealthy 9s", true},
	} {
		if d := joiner(t, "members 7 at 3.7 leader i-a: "+c.members).decide(t); contains[RemoveMember](d) != c.removed {
			t.Errorf("%s: %s, commands %v", c.what, d.Why, d.Commands)
		}
	}
}

// etcd may reject every start of the added member, for example while a downgrade of the cluster is enabled.
func TestJoin_ReportsRepeatedExits(t *testing.T) {
	for _, c := range []struct {
		times string
		after time.Duration
		want  bool
	}{{"1", 0, false}, {"2", 0, true}, {"3", 0, true}, {"3", time.Hour, true}} {
		got := joiner(t, "join held", "join added i-d", "process ended refused "+c.times+" times 0s ago: incompatible", "tick "+c.after.String(),
			"members 7 at 3.7 leader i-a: i-a, i-b, i-d unstarted learner").decide(t)
		want := Report{Code: EtcdCrashLoop, Text: "etcd exited " + c.times + " times in a row: incompatible"}
		if slices.Contains(got.Reports, want) != c.want || len(got.Reports) > 1 {
			t.Errorf("exited %s times, %v ago: reports %q (%s)", c.times, c.after, got.Reports, got.Why)
		}
	}
}

// Two members can have the same address, if another supervisor ran its server on another port.
func TestOwnMember_FoundByNameBeforeAddress(t *testing.T) {
	named, moved := Member{ID: 1, Name: "i-d", Address: "10.0.0.4"}, Member{ID: 2, Name: "i-d", Address: "10.0.0.9"}
	added, others := Member{ID: 3, Address: "10.0.0.4"}, Member{ID: 4, Name: "etcd-4", Address: "10.0.0.4"}
	elsewhere, unstarted := Member{ID: 5, Name: "i-a", Address: "10.0.0.1"}, Member{ID: 6, Address: "10.0.0.6"}
	for _, c := range []struct {
		what string
		list []Member
		want uint64
	}{
		{"empty list", nil, 0},
		{"only other members", []Member{elsewhere, unstarted}, 0},
		{"by name", []Member{elsewhere, unstarted, named}, named.ID},
		{"by name, at another address", []Member{elsewhere, moved}, moved.ID},
		{"by address, without a name", []Member{elsewhere, unstarted, added}, added.ID},
		{"by address, with another name", []Member{elsewhere, unstarted, others}, others.ID},
		{"name before address", []Member{others, moved}, moved.ID},
		{"member without a name before one with another name", []Member{others, added}, added.ID},
	} {
		o := Observation{Self: Self{ID: "i-d", Address: "10.0.0.4"}, Cluster: Cluster{Members: c.list}}
		got := uint64(0)
		if m := (&turn{Observation: &o}).ownMember(); m != nil {
			got = m.ID
		}
		if got != c.want {
			t.Errorf("%s: member %d, want %d", c.what, got, c.want)
		}
	}
}

// The member of i-a is missing, and its instance runs. It was removed, or h-h was forced.
func TestMigration_CountsOldMembersOfClaim(t *testing.T) {
	for _, c := range []struct {
		claim, members string
		isCluster      bool
	}{
		{"h-h, h-i, h-j, i-a", "h-h, h-i, h-j", true},
		{"h-h, h-i, h-j, i-a", "h-h, h-i", true},
		{"h-h, h-i, h-j, i-a", "h-h", false},
		{"h-h, i-a", "h-h", true},
	} {
		common := []string{
			"existing h-h", "tick 1s", "group desired 1: i-a running, i-d running", "claim formed 7 releaseetcd: " + c.claim,
			"peer h-h answers 7 at 3.7: " + c.members, "peer h-i answers 7 at 3.7: " + c.members, "peer h-j answers 7 at 3.7: " + c.members,
			"members 7 at 3.7 leader h-h: " + c.members, "migration committed h-h",
		}
		fresh := []string{"daemon i-d of releaseetcd wants 3.7 has 3.7", "state Joining", "disk empty", "process stopped"}
		if got := newCase(t, append(fresh, common...)...).decide(t); contains[HoldJoinLock](got) != c.isCluster {
			t.Errorf("%+v: i-d: %s, commands %v", c, got.Why, got.Commands)
		}
		removed := []string{"daemon i-a of releaseetcd wants 3.7 has 3.7", "state Running", "disk member 3.7 joined", "process ended removed 1 times 0s ago: removed"}
		if got := newCase(t, append(removed, common...)...).decide(t); contains[SetAsideData](got) != c.isCluster {
			t.Errorf("%+v: i-a: %s, commands %v", c, got.Why, got.Commands)
		}
	}
}

func TestJoin_PollsLessDuringLongWait(t *testing.T) {
	c := newCase(t,
		"daemon i-d of releaseetcd wants 3.7 has 3.7", "state Joining", "disk empty", "process stopped",
		"group desired 4: i-a running, i-b running, i-c running, i-d running",
		"peer i-a answers 7 at 3.7: i-a, i-b, i-c", "members 7 at 3.7 leader i-a: i-a, i-b, i-c unhealthy 5s")
	if got := c.decide(t).Needs; got.Cluster != fast {
		t.Errorf("at first: %v", got)
	}
	if got := c.with(t, "tick 1m", "fresh").decide(t).Needs; got.Cluster != medium || got.Peers != medium {
		t.Errorf("after a minute: %v", got)
	}
	if got := c.with(t, "members 7 at 3.7 leader i-a: i-a, i-b, i-c").decide(t).Needs; got.Cluster != fast {
		t.Errorf("when it can join: %v", got)
	}
}
