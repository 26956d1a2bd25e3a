package states

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func reportOf(d Decision, code Code) (Report, bool) {
	i := slices.IndexFunc(d.Reports, func(r Report) bool { return r.Code == code })
	if i < 0 {
		return Report{}, false
	}
	return d.Reports[i], true
}

// lasting lets the same facts stand for a while, and returns the last decision.
func (d *goldenCase) lasting(t *testing.T, minutes int) (last Decision) {
	t.Helper()
	for range minutes + 1 {
		last = d.with(t, "fresh").decide(t)
		d.with(t, "tick 1m")
	}
	return last
}

// No state of an instance may last without a repair, or a report that says what to do.
func TestInstances_AreRepairedOrReported(t *testing.T) {
	for _, c := range []struct {
		name, instance, member string
		removed                bool
		report                 Code
		remedy                 Action
	}{
		{"terminated", "terminated", ", i-d unhealthy 1m", true, "", ""},
		{"in standby, and stopped", "outside stopped", ", i-d unhealthy 6m", true, MemberUnhealthy, Terminate},
		{"detached, and stopped", "detached stopped", ", i-d unhealthy 6m", true, MemberUnhealthy, Terminate},
		{"stopped in the group", "stopped", ", i-d unhealthy 6m", false, MemberUnhealthy, Terminate},
		{"detached, and unhealthy", "detached", ", i-d unhealthy 6m", false, MemberUnhealthy, Terminate},
		{"detached, and healthy", "detached", ", i-d", false, MemberSurplus, Return},
		{"in standby, and unhealthy", "outside", ", i-d unhealthy 6m", false, MemberUnhealthy, Terminate},
		{"in standby, and healthy", "outside", ", i-d", false, MemberSurplus, Return},
		{"in another group", "stranger", ", i-d", false, MemberUnknown, Correct},
		{"unable to join", "running", "", false, LaunchFailing, Investigate},
		{"unable to finish its join", "running", ", i-d learner unhealthy 6m", false, JoinSlow, Investigate},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := leader(t, "group desired 3: i-a running, i-b running, i-c running, i-d "+c.instance,
				"members 7 at 3.7 leader i-a: i-a, i-b, i-c"+c.member).lasting(t, 10)
			report, isReported := reportOf(got, c.report)
			if contains[RemoveMember](got) != c.removed || isReported != (c.report != "") || report.Remedy().Action != c.remedy {
				t.Errorf("%s: commands %v, reports %v", got.Why, got.Commands, got.Reports)
			}
		})
	}
}

func TestHousekeeping_KeepsMemberThatIsStoppedBriefly(t *testing.T) {
	got := leader(t, "group desired 2: i-a running, i-b running, i-c outside stopped", "members 7 at 3.7 leader i-a: i-a, i-b, i-c unhealthy 4m").decide(t)
	if contains[RemoveMember](got) {
		t.Errorf("commands %v", got.Commands)
	}
}

func TestLaunches_AreReportedUntilOneSucceeds(t *testing.T) {
	const three = "group desired 3: i-a running, i-b running, i-c running"
	d := leader(t)
	for _, step := range []struct {
		facts    string
		minutes  int
		reported bool
	}{
		{three + ", i-d running", 6, false},
		{three + ", i-d terminated", 1, false},
		{three + ", i-e running", 2, true},
		{three + ", i-e terminated", 2, true},
		{three + ", i-f running, i-g running", 0, true},
		{"members 7 at 3.7 leader i-a: i-a, i-b, i-c, i-f", 9, false}, // a roll has new instances all the time
	} {
		if _, reported := reportOf(d.with(t, step.facts).lasting(t, step.minutes), LaunchFailing); reported != step.reported {
			t.Fatalf("%s: reported: %t", step.facts, reported)
		}
	}
}

func TestLaunch_IsAbandonedIfItCannotJoin(t *testing.T) {
	const formed = "claim formed 7 releaseetcd-i-a-1: i-a, i-b"
	for name, c := range map[string]struct {
		facts     []string
		abandoned bool
	}{
		"no member is reachable":    {[]string{formed, "peer i-a silent", "peer i-b silent"}, true},
		"a member's server is down": {[]string{formed, "peer i-a refuses", "peer i-b silent"}, false},
		"the quorum is terminated":  {[]string{formed, "peer i-a silent", "group desired 2: i-a running, i-b terminated, i-d running"}, false},
		"it has data set aside":     {[]string{formed, "peer i-a silent", "peer i-b silent", "disk empty aside"}, false},
	} {
		d := newCase(t, "daemon i-d of releaseetcd wants 3.7 has 3.7", "disk empty", "process stopped", "group desired 2: i-a running, i-b running, i-d running")
		got := d.with(t, c.facts...).with(t, "hook launching 60s").lasting(t, 15)
		if slices.ContainsFunc(got.Commands, func(c Command) bool { hook, _ := c.(CompleteHook); return hook.Abandon }) != c.abandoned {
			t.Errorf("%s: %s: commands %v", name, got.Why, got.Commands)
		}
	}
}

func TestHousekeeping_WithdrawsMemberThatAcceptsNoClients(t *testing.T) {
	for closed, withdrawn := range []bool{false, true, false} { // one address cannot take all clients
		d := leader(t)
		for i := range closed {
			d.o.Cluster.Members[i+1].RefusesClients = true
		}
		got := d.decide(t)
		if _, reported := reportOf(got, MemberUnhealthy); contains[PublishDNS](got) != withdrawn || reported != (closed > 0) {
			t.Errorf("%d closed: commands %v, reports %v", closed, got.Commands, got.Reports)
		}
	}
}

func TestTakeover_NeedsProofThatOnlyTheLeaderCannotArchive(t *testing.T) {
	ago := func(seconds int) time.Time { return epoch.Add(-time.Duration(seconds) * time.Second) }
	for name, c := range map[string]struct {
		sign   DaemonLease
		access ArchiveAccess
		takes  bool
	}{
		"it fails while this instance succeeds": {DaemonLease{Member: 0xa1, Last: ago(3)}, ArchiveAccess{Yes, ago(1), ago(15)}, true},
		"S3 has just returned for all":          {DaemonLease{Member: 0xa1, Last: ago(8)}, ArchiveAccess{Yes, ago(1), ago(15)}, false},
		"S3 may just have failed for all":       {DaemonLease{Member: 0xa1, Last: ago(1)}, ArchiveAccess{Yes, ago(3), ago(15)}, false},
		"this instance fails too":               {DaemonLease{Member: 0xa1, Last: ago(3)}, ArchiveAccess{No, ago(1), ago(15)}, false},
		"the sign is an earlier leader's":       {DaemonLease{Member: 0xc3, Last: ago(3)}, ArchiveAccess{Yes, ago(1), ago(15)}, false},
		"the leader shows nothing":              {DaemonLease{}, ArchiveAccess{Yes, ago(1), ago(15)}, false},
	} {
		d := leader(t, "daemon i-b of releaseetcd wants 3.7 has 3.7", "state Running", "local i-b leader i-a for 1h")
		d.o.DaemonLeases, d.o.ArchiveAccess = DaemonLeases{At: epoch, CutOff: c.sign}, c.access
		if got := d.decide(t); contains[MoveLeader](got) != c.takes {
			t.Errorf("%s: commands %v", name, got.Commands)
		}
	}
}

func TestTakeover_NeedsProofThatLeadersDaemonIsSilent(t *testing.T) {
	for name, c := range map[string]struct {
		of          []DaemonLease
		read, moved time.Duration // ago
		takes       bool
	}{
		"silent":                 {[]DaemonLease{{Member: 0xa1, Last: epoch.Add(-silentAfter)}}, 0, time.Hour, true},
		"restarting":             {[]DaemonLease{{Member: 0xa1, Last: epoch.Add(-silentAfter + time.Second)}}, 0, time.Hour, false},
		"has never had a lease":  {[]DaemonLease{{Member: 0xa1, Last: epoch.Add(-silentAfter), NeverSeen: true}}, 0, time.Hour, true},
		"not read yet":           {nil, 0, time.Hour, false},
		"a follower's is silent": {[]DaemonLease{{Member: 0xc3, Last: epoch.Add(-time.Hour)}}, 0, time.Hour, false},
		"not read for long":      {[]DaemonLease{{Member: 0xa1, Last: epoch.Add(-time.Hour)}}, 21 * time.Second, time.Hour, false},
		"a move has just failed": {[]DaemonLease{{Member: 0xa1, Last: epoch.Add(-time.Hour)}}, 0, time.Second, false},
	} {
		d := leader(t, "daemon i-b of releaseetcd wants 3.7 has 3.7", "state Running", "local i-b leader i-a for 1h")
		d.o.DaemonLeases, d.o.Upkeep.YieldedAt = DaemonLeases{At: epoch.Add(-c.read), Of: c.of}, epoch.Add(-c.moved)
		if got := d.decide(t); contains[MoveLeader](got) != c.takes {
			t.Errorf("%s: commands %v", name, got.Commands)
		}
	}
}

func TestLaunch_OfVoterIsAbandonedIfItDoesNotServe(t *testing.T) {
	const members = "members 7 at 3.7 leader i-a: i-a, i-b, "
	for facts, abandoned := range map[string]bool{
		"fresh":                             true,
		members + "i-c, i-d unhealthy 119s": false,
		members + "i-c, i-d":                false,
		members + "i-c unhealthy 1s, i-d unhealthy 2m":       false,
		members + "i-c, i-d learner unhealthy 20m":           false,
		"members 7 at 3.7 leader i-a: i-a, i-d unhealthy 2m": false,
		"group desired 3: i-a, i-b, i-c, i-d running":        false,
		"lock i-d 3.6 to 3.7":                                false,
	} {
		d := leader(t, "group desired 3: i-a, i-b, i-c, i-d launching", members+"i-c, i-d unhealthy 2m", "fresh", facts)
		if got := d.decide(t); contains[AbandonLaunch](got) != abandoned {
			t.Errorf("%s: %s: commands %v", facts, got.Why, got.Commands)
		}
	}
}

// A mark would outlast the silence: the instance could join later, and fill the group without counting as healthy.
func TestLaunch_OfSilentInstanceIsAbandonedInsteadOfMarked(t *testing.T) {
	for facts, want := range map[string]struct{ isAbandoned, isMarked bool }{
		"fresh":                {isAbandoned: true},
		"peer i-d silent 899s": {},
		"group desired 3: i-a, i-b, i-c, i-d running":                           {isMarked: true},
		"members 7 at 3.7 leader i-a: i-a, i-b, i-c, i-d learner unhealthy 15m": {isMarked: true}, // the mark lets the leader remove the member
	} {
		d := leader(t, "replaces after 15m", "group desired 3: i-a, i-b, i-c, i-d launching", "peer i-d silent 15m", "fresh", facts)
		if got := d.decide(t); contains[AbandonLaunch](got) != want.isAbandoned || contains[ReplaceInstance](got) != want.isMarked {
			t.Errorf("%s: %s: commands %v", facts, got.Why, got.Commands)
		}
	}
}

// After recover, the group still has the members that were given up.
func TestHousekeeping_NamesInstanceThatKeepsGroupFull(t *testing.T) {
	for facts, reported := range map[string]bool{
		"peer i-b silent 1m":                  true,
		"peer i-b silent 59s":                 false,
		"peer i-b refuses":                    false,
		"group desired 3: i-a, i-b unhealthy": false,
		"group desired 3: i-a, i-b launching": false,
	} {
		got := leader(t, "group desired 3: i-a, i-b", "members 7 at 3.7 leader i-a: i-a", "fresh", "peer i-b silent 1m", facts).decide(t)
		r, is := reportOf(got, InstanceUnreachable)
		if is != reported || is && (r.Remedy() != Remedy{Replace, "i-b"} || strings.Contains(got.Why, "do not replace")) {
			t.Errorf("%s: %s: reports %v", facts, got.Why, got.Reports)
		}
	}
}
