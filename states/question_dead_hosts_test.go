package states

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	twoDead   = "group desired 3: i-a running, i-b unhealthy, i-c unhealthy, i-d launching"
	restoring = "claim pending releaseetcd-i-a-2 at 3.7: i-a|replaced 7|"
	allDead   = "group desired 3: i-a unhealthy, i-b unhealthy, i-c unhealthy, i-d launching"
)

// survivor is i-a, after the hosts of i-b and i-c have died. The replacement i-d waits for a quorum.
func survivor(t *testing.T) *goldenCase {
	return newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "recovers after 15s", "total-loss restore", "state Running",
		"disk member 3.7 joined i-a cluster=7", "process running 3.7", "archive stopped", "zone published: i-a, i-b, i-c",
		"claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-c", "members no-quorum", "local i-a leaderless",
		"remaining members: i-a applied 90, i-b, i-c", twoDead, "peer i-b silent 30s", "peer i-c silent 30s", "peer i-d refuses", "mark 1m ago")
}

// replacement is i-d, after all hosts have died.
func replacement(t *testing.T) *goldenCase {
	return newCase(t, "daemon i-d of releaseetcd wants 3.7 has 3.7", "recovers after 15s", "total-loss restore", "disk empty",
		"process stopped", "archive stopped", "zone published: i-a, i-b, i-c", "claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-c",
		allDead, "hook launching 15m", "peer i-a silent 30s", "peer i-b silent 30s", "peer i-c silent 30s", "mark 1m ago")
}

// untilRelease lets time pass, with facts that are set again in each turn. It returns the last
// decision, and how long it took until one ended a hook; an hour if none did.
func (d *goldenCase) untilRelease(t *testing.T, again ...string) (last Decision, waited time.Duration) {
	for ; waited < time.Hour; waited += 10 * time.Second {
		if d.o.Mark.Error == "" {
			d.o.Mark.ReadAt = d.o.Now
		}
		if last = d.with(t, "fresh", "holders empty i-d").with(t, again...).decide(t); contains[CompleteHookOf](last) {
			break
		}
		d.with(t, "tick 10s")
	}
	return last, waited
}

func outageReport(d *Decision) Report {
	i := slices.IndexFunc(d.Reports, func(r Report) bool { return r.Code == QuorumLost || r.Code == BootstrapBlocked })
	if i < 0 {
		return Report{}
	}
	return d.Reports[i]
}

// Each case lacks one condition of the first, and its report must say which.
func TestDeadMajority_IsReleasedOnlyIfARecoveryFollows(t *testing.T) {
	for _, c := range []struct {
		what        string
		begin       func(*testing.T) *goldenCase
		once, again string
		blocked     string // empty: released after five minutes
	}{
		{"two hosts are dead", survivor, "", "", ""},
		{"one is dead, and one terminated", survivor, "group desired 3: i-a running, i-b unhealthy, i-c terminated, i-d launching", "", ""},
		{"there is no archive", survivor, "archive none", "", ""},
		{"the archive is behind", survivor, "mark 3h ago", "", ""},
		{"the survivor was cut off before", survivor, "zone published: i-b, i-c", "", ""},
		{"an operator decides", survivor, "recovers after 0s", "", "OnQuorumLoss"},
		{"one passes its checks", survivor, "group desired 3: i-a running, i-b unhealthy, i-c running, i-d launching", "", "i-c passes EC2's status checks"},
		{"one is launching", survivor, "group desired 3: i-a running, i-b unhealthy, i-c launching, i-d launching", "", "the group may not check i-c until its launch"},
		{"one is stopped", survivor, "group desired 3: i-a running, i-b unhealthy, i-c stopped unhealthy, i-d launching", "", "i-c is stopped"},
		{"one has rebooted", survivor, "peer i-c refuses", "", "i-c runs"},
		{"one responds on its client port", survivor, "remaining members: i-a applied 90, i-b, i-c applied 90", "", "the quorum may return"},
		{"one serves", survivor, "", "probes leaderless: i-b serves, i-c", "the quorum may return"},
		{"they archive", survivor, "", "mark 30s ago", "a leader still writes"},
		{"the archive is unreadable", survivor, "mark fails access denied", "", "access denied"},
		{"the survivor and the archive are behind", survivor, "zone published: i-b, i-c|mark 3h ago", "", "no current archive"},
		{"the survivor is behind, without an archive", survivor, "zone published: i-b, i-c|archive none|mark unread", "", "no current archive"},
		{"the claim is another cluster's", survivor, "claim formed 8 releaseetcd-i-a-2: i-a, i-b, i-c", "", "does not belong"},
		{"a stopped instance may have data", survivor, twoDead + ", i-e stopped", "", "i-e, which is stopped"},

		{"all are dead", replacement, "", "", ""},
		{"the last one is dead", replacement, "group desired 3: i-a terminated, i-b terminated, i-c unhealthy, i-d launching", "", ""},
		{"all are dead right after a recovery", replacement, "replaced 5|mark 1m ago of cluster 5", "", ""},
		{"the host that restores is dead", replacement, restoring + "restores 7|mark 3h ago", "", ""},
		{"the survivor that recovers is dead", replacement, restoring + "restores 7 kept|mark 3h ago", "", "no current archive"},
		{"all are dead, and an operator decides", replacement, "recovers after 0s", "", "OnQuorumLoss"},
		{"all are dead, and nothing is restored", replacement, "total-loss new", "", "--on-total-loss"},
		{"all are dead, and the archive is behind", replacement, "mark 21m ago", "", "no current archive"},
		{"all are dead, and the archive has no mark", replacement, "mark none", "", "no current archive"},
		{"all are dead, and the mark is another cluster's", replacement, "mark 1m ago of cluster 8", "", "no current archive"},
		{"all are cut off, and archive", replacement, "", "mark 30s ago", "a leader still writes"},
		{"a third passes its checks", replacement, "group desired 3: i-a running, i-b unhealthy, i-c unhealthy, i-d launching|peer i-a refuses", "", "i-a runs"},
	} {
		facts := func(list string) []string { return strings.FieldsFunc(list, func(r rune) bool { return r == '|' }) }
		got, waited := c.begin(t).with(t, facts(c.once)...).untilRelease(t, facts(c.again)...)
		report := outageReport(&got)
		switch says := strings.Contains(report.Text, c.blocked) && report.Remedy().Action != Wait; {
		case c.blocked == "" && (waited != deadHostWait || report.Remedy().Action != Wait || !strings.Contains(report.Text, "from 12:05:00 UTC")):
			t.Errorf("%s: released after %s, with the report %q and the remedy %v", c.what, waited, report, report.Remedy())
		case c.blocked != "" && (waited < time.Hour || !says):
			t.Errorf("%s: waited %s with the report %q and the remedy %v, want it blocked by %q", c.what, waited, report, report.Remedy(), c.blocked)
		}
	}
}

func TestDeadMajority_WaitsAgainAfterAHostHasResponded(t *testing.T) {
	d := survivor(t).with(t, "fresh", "holders empty i-d")
	d.decide(t)
	d.with(t, "tick 4m", "fresh", "peer i-c refuses").decide(t)
	if _, waited := d.with(t, "peer i-c silent 0s").untilRelease(t); waited != deadHostWait {
		t.Errorf("released after %s", waited)
	}
}

func TestDeadMajority_EndsOnlyTheHooksThatWaitForIt(t *testing.T) {
	for others, want := range map[string]string{
		"i-c unhealthy, i-d launching": "complete the launching hook of i-d",
		"i-c unhealthy held":           "complete the terminating hook of i-c",
		"i-c unhealthy leaving":        "", // its load balancers drain
		"i-c unhealthy, i-d held":      "", // its own daemon works
		"i-c unhealthy, i-e launching": "", // its daemon does not respond
	} {
		got, _ := survivor(t).with(t, "group desired 3: i-a running, i-b unhealthy, "+others).untilRelease(t)
		if ended := fmt.Sprint(got.Commands); contains[CompleteHookOf](got) != (want != "") || !strings.Contains(ended, want) {
			t.Errorf("%s: got %s, want %q", others, ended, want)
		}
	}
}

func TestDeadMajority_AbandonsReplacementThatHangs(t *testing.T) {
	for facts, abandoned := range map[string]bool{
		"peer i-d silent 2m":   true,
		"peer i-d silent 119s": false,
		"peer i-d refuses":     false,
		"claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-c, i-d":            false,
		"group desired 3: i-a running, i-b, i-c unhealthy, i-d launching": false,
	} {
		if got := survivor(t).with(t, "peer i-d silent 2m", facts, "fresh").decide(t); contains[AbandonLaunch](got) != abandoned {
			t.Errorf("%s: commands %v", facts, got.Commands)
		}
	}
}

// Without a member list, an older replacement may have joined unseen.
func TestDeadMajority_AbandonsOlderReplacementOnlyWithTheRelease(t *testing.T) {
	for mark, want := range map[string]time.Duration{"mark 1m ago": deadHostWait, "mark none": time.Hour} {
		d := replacement(t).with(t, allDead+", i-e launching older", "peer i-e silent 3m", mark)
		waited := time.Duration(0)
		for ; waited < time.Hour && !contains[AbandonLaunch](d.with(t, "fresh", "holders").decide(t)); waited += 10 * time.Second {
			d.with(t, "tick 10s")
		}
		if waited != want {
			t.Errorf("%s: abandoned after %s, want %s", mark, waited, want)
		}
	}
}

func TestDeadMajority_IsReportedIfTheGroupKeepsIt(t *testing.T) {
	d := survivor(t).with(t, "group desired 3: i-a running, i-b unhealthy, i-c unhealthy") // EC2 has no capacity
	got, _ := d.untilRelease(t)
	if r := outageReport(&got); !strings.Contains(r.Text, "replace i-b --force") || r.Remedy().Action == Wait {
		t.Errorf("report %q, remedy %v", r, r.Remedy())
	}
}

// Each case changes one condition of a recovery. i-b is the only other voter, and i-d its replacement.
func TestRecovery_NeedsEachCondition(t *testing.T) {
	const never, lost = time.Hour, "group desired 3: i-a running, i-b terminated, "
	for _, c := range []struct {
		what, facts string
		want        time.Duration
	}{
		{"the other voter is terminated", "", 15 * time.Second},
		{"an operator decides", "recovers after 0s", never},
		{"it is stopped", "group desired 3: i-a running, i-b stopped, i-d launching", never},
		{"it is marked unhealthy", "group desired 3: i-a running, i-b unhealthy, i-d launching", never},
		{"EC2 cannot describe it", "group desired 3: i-a running, i-b given-up-10m, i-d launching", never},
		{"the local server has a leader", "local i-a leader i-b", never},
		{"the claim is unread", "claim unread", never},
		{"the claim is another cluster's", "claim formed 8 releaseetcd-i-a-2: i-a, i-b", never},
		{"the claim has a voter that EC2 cannot describe", lost + "i-c given-up-10m|claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-c", never},
		{"a migration is open", "existing h-h|claim formed 7 releaseetcd-i-a-1: i-a, i-b, h-h", never},

		{"the replacement hangs", "peer i-d silent", 15 * time.Second},
		{"it hangs in service", lost + "i-d running|peer i-d silent", never},
		{"it hangs, and is older", lost + "i-d launching older|peer i-d silent", 15 * time.Second},
		{"it was seen to vote, and its server is down", "peer i-d answers 7 at 3.7: i-a, i-b, i-d|peer i-d refuses served", totalLossWait},
		{"it has data that no list explains", "holders i-d", never},
		{"it loads as a learner", "remaining members: i-a applied 90, i-b, i-d learner|holders i-d", 15 * time.Second},
		{"it is a learner that is ahead", "remaining members: i-a applied 90, i-b, i-d learner applied 91|holders i-d", 15 * time.Second},
		{"it is a learner that hangs", "remaining members: i-a applied 90, i-b, i-d learner|peer i-d silent", 15 * time.Second},
		{"it is a learner, and the claim knows better", "remaining members: i-a applied 90, i-b, i-d learner|claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-d", never},
	} {
		d := survivor(t).with(t, lost+"i-d launching", "claim formed 7 releaseetcd-i-a-1: i-a, i-b", "remaining members: i-a applied 90, i-b", "holders")
		d.with(t, strings.FieldsFunc(c.facts, func(r rune) bool { return r == '|' })...)
		waited := time.Duration(0)
		for ; waited < never && !contains[UpdateClaim](d.decide(t)); waited += 5 * time.Second {
			d.with(t, "tick 5s", "fresh")
			d.o.Holders.At = d.o.Now
		}
		if waited != c.want {
			t.Errorf("%s: waited %s, want %s", c.what, waited, c.want)
		}
	}
}

// No server responds, and i-d is empty.
func TestTotalLoss_NeedsEachCondition(t *testing.T) {
	const never, lost = time.Hour, "group desired 2: i-a terminated, i-b terminated, i-c terminated, i-d launching, "
	for _, c := range []struct {
		what, facts string
		want        time.Duration
	}{
		{"all are terminated", "", 5 * time.Second},
		{"another replacement hangs", "peer i-e silent|holders", 5 * time.Second},
		{"an older one hangs", lost + "i-e launching older|peer i-e silent|holders", never},
		{"it has data", "holders i-e", never},
		{"a former member has long been dead", lost + "i-e launching, i-f unhealthy older|peer i-f silent 2m", 5 * time.Second},
		{"EC2 cannot describe the majority", "group desired 2: i-a terminated, i-b given-up-10m, i-c given-up-10m, i-d launching, i-e launching", never},
		{"the majority is marked unhealthy", "group desired 2: i-a terminated, i-b unhealthy, i-c unhealthy, i-d launching, i-e launching", never},
		{"a minority is marked unhealthy", "group desired 2: i-a terminated, i-b terminated, i-c unhealthy, i-d launching, i-e launching", never},
		{"the same without automatic recovery", "group desired 2: i-a terminated, i-b terminated, i-c unhealthy, i-d launching, i-e launching|recovers after 0s", totalLossWait},
		{"one is stopped", "group desired 2: i-a terminated, i-b terminated, i-c stopped, i-d launching, i-e launching", never},
		{"an operator decides", "total-loss halt", never},
		{"the claim is unread", "claim unread", never},
	} {
		d := replacement(t).with(t, lost+"i-e launching", "peer i-e refuses", "holders empty i-e")
		d.with(t, strings.FieldsFunc(c.facts, func(r rune) bool { return r == '|' })...)
		waited := time.Duration(0)
		for ; waited < never && d.decide(t).To != Bootstrapping; waited += 5 * time.Second {
			d.with(t, "tick 5s", "fresh")
			d.o.Holders.At = d.o.Now
		}
		if waited != c.want {
			t.Errorf("%s: waited %s, want %s", c.what, waited, c.want)
		}
	}
}

func TestLearner_MakesWayOnlyIfAllVotersAreTerminated(t *testing.T) {
	for facts, stops := range map[string]bool{
		"fresh": true,
		"group desired 3: i-a terminated, i-b unhealthy, i-d launching": false,
		"claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-c":               false,
		"remaining members: i-a, i-b, i-d":                              false,
		"disk member 3.7 joined i-d cluster=7":                          false,
		"recovers after 0s":                                             false,
		"total-loss halt":                                               false,
	} {
		d := replacement(t).with(t, "state Joining", "disk member 3.7 i-d cluster=7", "process running 3.7", "local silent",
			"members no-quorum", "remaining members: i-a, i-b, i-d learner", "claim formed 7 releaseetcd-i-a-1: i-a, i-b",
			"group desired 3: i-a terminated, i-b terminated, i-d launching", facts)
		if got := d.decide(t); contains[StopEtcd](got) != stops {
			t.Errorf("%s: %s: commands %v", facts, got.Why, got.Commands)
		}
		if got := d.with(t, "process stopped").decide(t); contains[SetAsideData](got) != stops {
			t.Errorf("%s, stopped: %s: commands %v", facts, got.Why, got.Commands)
		}
	}
}
