package states

import (
	"strings"
	"testing"
)

func TestJoin_OnlyWithSettingsThatDoNoHarm(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		what, harm string
		own        int64
		theirs     Database
		alarm      string
		blocked    string
	}{
		{"smaller quota with room", "", 2 * gib, Database{Size: gib, Quota: 8 * gib}, "", ""},
		{"smaller quota without room", "", 2 * gib, Database{Size: 3 * gib, Quota: 8 * gib}, "", "too large"},
		{"smaller quota that is soon full", "", 2 * gib, Database{Size: 2*gib - 1, Quota: 8 * gib}, "", "too large"},
		{"smaller quota that is three quarters full", "", 2 * gib, Database{Size: 3 * gib / 2, Quota: 8 * gib}, "", ""},
		{"they have no quota", "", 2 * gib, Database{Size: 3 * gib, Quota: -1}, "", "too large"},
		{"same quota, full", "", 2 * gib, Database{Size: 2*gib + 1, Quota: 2 * gib}, "NOSPACE", ""},
		{"larger quota, full", "", 8 * gib, Database{Size: 2*gib + 1, Quota: 2 * gib}, "NOSPACE", ""},
		{"smaller quota, full", "", gib, Database{Size: 2*gib + 1, Quota: 2 * gib}, "NOSPACE", "too large"},
		{"etcd 3.5, larger than this quota", "", 2 * gib, Database{Size: 3 * gib}, "", "too large"},
		{"etcd 3.5, full", "", 2 * gib, Database{Size: 2*gib + 1}, "NOSPACE", ""},
		{"harmful flag", "it would refuse writes", 2 * gib, Database{Size: gib, Quota: 2 * gib}, "", "refuse writes"},
	} {
		instance := joiner(t, "hook launching 15m", "members 7 at 3.7 leader i-a: i-a, i-b")
		instance.config.Quota, instance.config.Harm = c.own, c.harm
		instance.machine.config = instance.config
		leader := &instance.o.Cluster.Members[0]
		leader.Database, leader.Alarm = c.theirs, c.alarm
		first := instance.decide(t)
		if joins := contains[HoldJoinLock](first) || contains[AddMember](first); joins != (c.blocked == "") || !strings.Contains(first.Why, c.blocked) {
			t.Errorf("%s: got %q with %v, want it blocked by %q", c.what, first.Why, first.Commands, c.blocked)
		}
		later := instance.with(t, "tick 2m", "fresh", "polled").decide(t)
		if abandons := contains[CompleteHook](later); abandons != (c.blocked != "") {
			t.Errorf("%s: after two minutes got %v, want it to abandon: %t", c.what, later.Commands, !abandons)
		}
	}
}

func TestJoin_WithTheSmallestQuotaOfAnyMember(t *testing.T) {
	const mib = 1 << 20
	for other, joins := range map[int64]bool{32 * mib: true, 64 * mib: false} {
		instance := joiner(t, "members 7 at 3.7 leader i-a: i-a, i-b")
		instance.config.Quota = 32 * mib
		instance.machine.config = instance.config
		members := instance.o.Cluster.Members
		members[0].Database, members[1].Database = Database{Size: 31 * mib, Quota: 128 * mib}, Database{Size: 31 * mib, Quota: other}
		if got := instance.decide(t); contains[HoldJoinLock](got) != joins {
			t.Errorf("beside a quota of %d MiB: %s", other/mib, got.Why)
		}
	}
}
