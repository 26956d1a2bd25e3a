package states

import (
	"strings"
	"testing"
	"time"
)

// Each case changes one condition of a recovery. i-b is the only other voter, and i-d its replacement.
func TestRecovery_NeedsEachCondition(t *testing.T) {
	const never, lost = time.Hour, "group desired 3: i-a running, i-b terminated, "
	for _, c := range []struct {
		what, facts string
		want        time.Duration
	}{
		{"the other voter is terminated", "", 15 * time.Second},
		{"an operator decides", "recovers after 0s", never},
		{"it is still shutting down", "group desired 3: i-a running, i-b shutting-down, i-d launching", never},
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
		for ; waited < never && !contains[UpdateClaim](d.decideStaged(t)); waited += 5 * time.Second {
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
		{"the same without automatic recovery", "group desired 2: i-a terminated, i-b terminated, i-c unhealthy, i-d launching, i-e launching|recovers after 0s", never},
		{"they are still shutting down", "group desired 2: i-a shutting-down, i-b shutting-down, i-c terminated, i-d launching, i-e launching", never},
		{"a former member is", lost + "i-e launching, i-f shutting-down", 5 * time.Second},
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
