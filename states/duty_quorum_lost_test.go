package states

import (
	"slices"
	"testing"
	"time"
)

// A missing quorum is reported after more than a minute. Unknown facts are not reported: a server that stays silent
// becomes a missing quorum in package effects.
func TestQuorumLoss_ReportedAfterOneMinute(t *testing.T) {
	const never = 0
	for _, c := range []struct {
		what  string
		lines []string
		after time.Duration // when the report starts; never if not within an hour
	}{
		{"no quorum", []string{"members no-quorum"}, time.Minute},
		{"no quorum, local server does not answer", []string{"members no-quorum", "local silent"}, time.Minute},
		{"members not queried", []string{"members unknown", "local silent"}, never},
		{"local server does not answer, others have a quorum", []string{"local silent"}, never},
		{"healthy", nil, never},
	} {
		begin := []string{"daemon i-a of releaseetcd wants 3.7 has 3.7", "state Running", "disk member 3.7 joined", "process running 3.7",
			"members 7 at 3.7 leader i-b: i-a, i-b, i-c", "local i-a leader i-b"}
		reports := func(at time.Duration) bool {
			d := newCase(t, append(begin, append(c.lines, "tick "+at.String())...)...)
			return slices.ContainsFunc(d.decide(t).Reports, func(r Report) bool { return r.Code == QuorumLost })
		}
		switch {
		case c.after == never && reports(time.Hour):
			t.Errorf("%s: reported within an hour", c.what)
		case c.after != never && (reports(c.after) || !reports(c.after+1)):
			t.Errorf("%s: not reported just after %v", c.what, c.after)
		}
	}
}

// stagedBy returns the staging after the commands of a decision have succeeded.
func stagedBy(d *Decision) Staging {
	for _, c := range d.Commands {
		if restore, is := c.(RestoreData); is && restore.Stage {
			return Staging{Token: restore.Token}
		}
	}
	return Staging{}
}

// decideStaged decides, and decides again if data had to be staged first.
func (d *goldenCase) decideStaged(t *testing.T) Decision {
	first := d.decide(t)
	staged := stagedBy(&first)
	if staged.Token == "" {
		return first
	}
	d.o.Archive.Staging = staged
	return d.decide(t)
}

func TestRecover_NotFromUncomparedDataRestoredByHand(t *testing.T) {
	for _, byHand := range []bool{false, true} {
		c := newCase(t,
			"daemon i-a of releaseetcd wants 3.7 has 3.7", "recovers after 5m", "state Running", "disk member 3.7 joined i-a cluster=7",
			"process running 3.7", "claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-c", "members no-quorum", "local i-a leaderless",
			"remaining members: i-a applied 90, i-b, i-c", "group desired 3: i-a running, i-b terminated, i-c terminated", "fresh", "holders")
		c.o.Disk.RestoredWithPeers = byHand
		c.decide(t)
		if got := c.with(t, "tick 5m", "fresh", "holders").decideStaged(t); contains[UpdateClaim](got) == byHand {
			t.Errorf("restored by hand %t: %s", byHand, got.Why)
		}
	}
}

// Discovering does not query the members, so their responses are from an earlier attempt to join.
func TestQuorumLoss_AdvisesNoRecoveryFromOldResponses(t *testing.T) {
	for age, want := range map[string]Remedy{"1s": {Recover, "i-a"}, "2m": {Action: CheckOthers}} {
		d := newCase(t, "daemon i-d of releaseetcd wants 3.7 has 3.7", "state Discovering", "disk empty", "process stopped",
			"group desired 3: i-a running, i-b terminated, i-c terminated, i-d running",
			"members no-quorum", "remaining members: i-a applied 90, i-b, i-c", "tick "+age)
		if text, got := d.currentTurn().describeQuorumLoss(); got != want {
			t.Errorf("after %s: %v: %s", age, got, text)
		}
	}
}

// The new instances wait for the only one with data, so it recovers while its hook holds it.
func TestRecover_FromTerminatingSurvivorOnlyWhileHookHoldsIt(t *testing.T) {
	for hook, recovers := range map[string]bool{"terminating 60s": true, "none": false} {
		c := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "recovers after 5m",
			"state Leaving", "disk member 3.7 joined i-a cluster=7", "process running 3.7",
			"claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-c", "members no-quorum",
			"local i-a leaderless", "remaining members: i-a applied 90, i-b, i-c", "ending terminating",
			"group desired 3: i-a leaving, i-b terminated, i-c terminated", "hook "+hook, "fresh", "holders")
		c.decide(t)
		if got := c.with(t, "tick 5m", "fresh", "holders").decideStaged(t); contains[UpdateClaim](got) != recovers {
			t.Errorf("hook %s: %s, commands %v", hook, got.Why, got.Commands)
		}
	}
}

func TestRecover_DecisionHasItsTime(t *testing.T) {
	c := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "recovers after 5m",
		"state Running", "disk member 3.7 joined i-a cluster=7", "process running 3.7",
		"claim formed 7 releaseetcd-i-a-1: i-a, i-b, i-c", "members no-quorum",
		"local i-a leaderless", "remaining members: i-a applied 90, i-b, i-c",
		"group desired 3: i-a, i-b terminated, i-c terminated", "fresh", "holders")
	first := c.decide(t).RecoversAt
	if got := c.with(t, "tick 4m", "fresh", "holders").decide(t); first.IsZero() || !got.RecoversAt.Equal(first) {
		t.Errorf("first %s, then %s: %s", first, got.RecoversAt, got.Why)
	}
	if got := c.with(t, "tick 1m", "fresh", "holders").decideStaged(t); !contains[UpdateClaim](got) || !got.RecoversAt.IsZero() {
		t.Errorf("%s: %s", got.RecoversAt, got.Why)
	}
}
