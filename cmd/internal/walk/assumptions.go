package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// assumptions has a row for each unknown of docs/dev/assumptions.md. An answer says what was seen,
// and names no resource.
var assumptions = []struct {
	id     string
	answer func(*seen) string
}{
	{"scale-in-during-launch-hook", (*seen).scaleInDuringLaunch},
	{"cancel-during-refresh", (*seen).cancelDuringRefresh},
	{"surplus-after-cancel", (*seen).surplus},
	{"unhealthy-without-replacement", (*seen).unhealthy},
	{"operator-policy-suffices", ifPassed("purge", "the stack was created and purged")},
	{"kms-create-key-conditions", ifPassed("create", "the key was created")},
	{"several-unhealthy", (*seen).severalUnhealthy},
	{"rationed-marks", never("no instance fails its status checks while it runs")},
	{"reboot-keeps-instance", (*seen).rebootKeepsInstance},
	{"hook-of-dead-host", (*seen).hookOfDeadHost},
	{"health-in-launch-hook", never("no instance dies in its launch hook")},
	{"terminate-during-launch-hook", never("neither the program nor the walk makes that request")},
	{"replacement-above-max-size", (*seen).aboveMaximum},
	{"refresh-order", (*seen).refreshOrder},
	{"protection-in-refresh", (*seen).protection},
	{"rollback-version", (*seen).rollbackVersion},
	{"status-states", (*seen).states},
	{"change-set-propagation", (*seen).propagation},
	{"delete-waits-for-hooks", (*seen).hooksOfDeletion},
	{"run-command-delivery", (*seen).delivery},
	{"new-linked-role", (*seen).linkedRole},
	{"plan-of-old-account", (*seen).accountPlan},
	{"alarm-reason", never("no certificate expires, and nothing subscribes to the alarms")},
	{"alarm-evaluation-range", (*seen).alarms},
	{"first-rule-delay", (*seen).firstRuleDelay},
	{"volume-of-abandoned-launch", never("no member records a volume before it has data")},
	{"volume-round-trip", (*seen).volumeRoundTrip},
	{"volume-in-other-zone", never("three instances cover the availability zones of three volumes")},
	{"rule-outlives-group", never("the Recycle Bin does not say whose volumes it has, and the purge deletes the records")},
	{"template-url-read", ifPassed("update", "the stack was created and updated from templates that were deleted meanwhile")},
	{"listing-lag", (*seen).listingLag},
	{"autoscaling-rate-limit", (*seen).rateLimit},
}

const notObserved = "not observed: "

func never(why string) func(*seen) string { return func(*seen) string { return notObserved + why } }

func ifPassed(step, what string) func(*seen) string {
	return func(s *seen) string {
		if !slices.Contains(s.passed, step) {
			return notObserved + "the step " + step + " has not passed"
		}
		return what + ", which counts only if the credentials had no more than the walk's two policies"
	}
}

func (s *seen) linkedRole() string {
	if !strings.Contains(s.created, "the account's service-linked role") {
		return notObserved + "no create has made the role and launched an instance"
	}
	return "create made the role, and an instance was launched before the stack gave up"
}

func (s *seen) accountPlan() string {
	switch {
	case s.created == "":
		return notObserved + "no create has ended as expected"
	case strings.Contains(s.created, "whether the account's plan includes"):
		return "create could not read the plan, and its line Unchecked has the response"
	}
	return "create understood the response, which counts only for an old account and a type that the free plan lacks"
}

// timeline is samples in their order.
type timeline []*sample

func (s *seen) during(step string) timeline {
	return slices.DeleteFunc(slices.Clone(s.samples), func(one *sample) bool { return one.step != step })
}

// from returns the samples from the first one that matches.
func (t timeline) from(matches func(*sample) bool) timeline {
	if i := slices.IndexFunc(t, matches); i >= 0 {
		return t[i:]
	}
	return nil
}

// longest returns the longest time between samples that all match, and whether any does.
func (t timeline) longest(matches func(*sample) bool) (longest time.Duration, isSeen bool) {
	var since time.Time
	for _, s := range t {
		if !matches(s) {
			since = time.Time{}
			continue
		}
		since, isSeen = cmp.Or(since, s.at), true
		longest = max(longest, s.at.Sub(since))
	}
	return longest.Round(time.Second), isSeen
}

// longestOfAny is [timeline.longest] for the instance that matches the longest.
func (t timeline) longestOfAny(matches func(s *sample, id string) bool) (longest time.Duration, isSeen bool) {
	ids := map[string]instance{}
	for _, s := range t {
		maps.Copy(ids, s.instances)
	}
	for id := range ids {
		d, is := t.longest(func(s *sample) bool { return matches(s, id) })
		longest, isSeen = max(longest, d), isSeen || is
	}
	return longest, isSeen
}

// in returns the instances whose lifecycle state starts with a text.
func (s *sample) in(state string) (ids []string) {
	for id, i := range s.instances {
		if strings.HasPrefix(i.state, state) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// stays reports whether an instance is in the group, and is not being terminated.
func (s *sample) stays(id string) bool {
	i, isListed := s.instances[id]
	return isListed && !strings.HasPrefix(i.state, "Terminat")
}

// departure is an instance that has started to terminate, between two samples.
type departure struct {
	id            string
	before, after *sample
}

func (t timeline) departures() (all []departure) {
	for n := 1; n < len(t); n++ {
		for _, id := range slices.Sorted(maps.Keys(t[n-1].instances)) {
			if t[n-1].stays(id) && !t[n].stays(id) {
				all = append(all, departure{id, t[n-1], t[n]})
			}
		}
	}
	return all
}

// perStep joins the answers for those steps that have one.
func (s *seen) perStep(otherwise string, answer func(timeline) string, steps ...string) string {
	var all []string
	for _, step := range steps {
		if t := s.during(step); len(t) > 0 {
			if text := answer(t); text != "" {
				all = append(all, "in "+step+", "+text)
			}
		}
	}
	return cmp.Or(strings.Join(all, "; "), notObserved+otherwise)
}

func (s *seen) scaleInDuringLaunch() string {
	return s.perStep("no group was scaled to zero with an instance in its launch hook", func(t timeline) string {
		isWaiting := func(one *sample) bool { return len(one.in("Pending:Wait")) > 0 }
		for n := 1; n < len(t); n++ {
			if !isWaiting(t[n-1]) || !t[n].hasGroup || t[n].desired > 0 {
				continue
			}
			if held, isHeld := t[n:].longest(isWaiting); isHeld {
				return fmt.Sprintf("the instance stayed in its launch hook for %s at a capacity of 0", held)
			}
			return "the instance had left its launch hook by the first sample with a capacity of 0"
		}
		return ""
	}, "failed-create")
}

func (s *seen) cancelDuringRefresh() string {
	return notObserved + "update cancels the refresh before it calls CancelUpdateStack. Of that cancel: " + s.ownCancel()
}

func (s *seen) ownCancel() string {
	return s.perStep("no refresh was running", func(t timeline) string {
		t = t.from(func(one *sample) bool { return one.refreshes[one.newest] == "InProgress" && len(one.in("Pending")) > 0 })
		if t == nil {
			return ""
		}
		id, launching := t[0].newest, t[0].in("Pending")[0]
		const canceling = "Cancelling" //nolint:misspell // AWS spells it so
		waited, isSeen := t.longest(func(one *sample) bool {
			return one.refreshes[id] == canceling && slices.Contains(one.in("Pending"), launching)
		})
		last := t[len(t)-1].refreshes[id]
		if !isSeen {
			return "the refresh was not seen to wait for its launch, and ended as " + last
		}
		return fmt.Sprintf("the refresh waited for its launch as %s for %s, and ended as %s", canceling, waited, last)
	}, "rollback", "cancel")
}

func (s *seen) surplus() string {
	return s.perStep("no instance went after a cancel", func(t timeline) string {
		gone := t.departures()
		if len(gone) == 0 {
			return ""
		}
		which, protected := "the update's new instance", 0
		if slices.Contains(t[0].in("InService"), gone[0].id) { // the new one can be launching in the first sample
			which = "an old member"
		}
		for _, i := range gone[0].before.instances {
			if i.isProtected {
				protected++
			}
		}
		return fmt.Sprintf("%s went first, with %d instances protected", which, protected)
	}, "rollback", "cancel")
}

var losses = []string{"lost-majority", "total-loss"}

func (s *seen) unhealthy() string {
	return s.perStep("no instance was lost", func(t timeline) string {
		gone := t.departures()
		if len(gone) == 0 {
			return ""
		}
		stayed, _ := t.longestOfAny(func(one *sample, id string) bool { return one.instances[id].isUnhealthy && one.stays(id) })
		isNew := func(id string) bool { return !t[0].stays(id) }
		when := "before any replacement was in service"
		if slices.ContainsFunc(gone[0].after.in("InService"), isNew) {
			when = "after a replacement was in service"
		}
		return fmt.Sprintf("a lost instance stayed as unhealthy for up to %s, and the first went %s", stayed, when)
	}, losses...)
}

func (s *seen) severalUnhealthy() string {
	return s.perStep("no instance was lost", func(t timeline) string {
		most, surplus := 0, 0
		for _, one := range t {
			launching := len(one.in("Pending"))
			most, surplus = max(most, launching), max(surplus, launching+len(one.in("InService"))-one.desired)
		}
		if most == 0 {
			return ""
		}
		return fmt.Sprintf("up to %d replacements were launching at a time, and the group was up to %d above its size", most, surplus)
	}, losses...)
}

// hookOfDeadHost reads all samples, because the hold outlasts the step that has caused it.
func (s *seen) hookOfDeadHost() string {
	if len(s.during(losses[0]))+len(s.during(losses[1])) == 0 {
		return notObserved + "no instance was lost"
	}
	held, isHeld := timeline(s.samples).longestOfAny(func(one *sample, id string) bool {
		return one.instances[id].isDead && one.instances[id].state == "Terminating:Wait"
	})
	if !isHeld {
		return "the hook was not seen to hold an instance that EC2 had terminated"
	}
	return fmt.Sprintf("the hook held an instance that EC2 had terminated for up to %s", held)
}

func (s *seen) aboveMaximum() string {
	for _, one := range s.samples {
		if n := len(one.in("Pending")) + len(one.in("InService")); n > one.max && one.desired > 0 {
			return fmt.Sprintf("in %s, %d instances were launching or in service, with a maximum of %d", one.step, n, one.max)
		}
	}
	return notObserved + "the instances that were launching or in service never exceeded the maximum"
}

func (s *seen) refreshOrder() string {
	return s.perStep("no refresh has replaced a member", func(t timeline) string {
		byAge := t[0].in("InService")
		slices.SortStableFunc(byAge, func(a, b string) int { return s.launched[a].Compare(s.launched[b]) })
		var order []string
		for _, d := range t.departures() {
			// The founders are launched together, so several can have one rank.
			if slices.Contains(byAge, d.id) {
				order = append(order, strconv.Itoa(1+slices.IndexFunc(byAge, func(id string) bool { return s.launched[id].Equal(s.launched[d.id]) })))
			}
		}
		if order == nil {
			return ""
		}
		return "the members went in the order " + strings.Join(order, " ") + " (1 is the oldest)"
	}, "update", "rollback", "cancel")
}

func (s *seen) protection() string {
	return s.perStep("no instance was protected during a refresh", func(t timeline) string {
		lasted, isSeen := t.longestOfAny(func(one *sample, id string) bool {
			return one.instances[id].isProtected && one.refreshes[one.newest] == "InProgress"
		})
		if !isSeen {
			return ""
		}
		// The command can end the protection of all, and the refresh take one, between two samples.
		if slices.ContainsFunc(t.departures(), func(d departure) bool {
			return d.before.instances[d.id].isProtected && !slices.ContainsFunc(d.after.in("InService"), func(id string) bool {
				return d.before.instances[id].isProtected && !d.after.instances[id].isProtected
			})
		}) {
			return "a protected instance was terminated"
		}
		return fmt.Sprintf("no instance was terminated while it was protected, for %s of a running refresh", lasted)
	}, "rollback", "cancel")
}

// changes returns the values of the samples, without repeats.
func (t timeline) changes(value func(*sample) string) (all []string) {
	for _, one := range t {
		all = append(all, value(one))
	}
	return slices.Compact(all)
}

func (s *seen) rollbackVersion() string {
	return s.perStep("no update was rolled back", func(t timeline) string {
		if t[len(t)-1].stack != "UPDATE_ROLLBACK_COMPLETE" {
			return ""
		}
		return "the group had the versions " + strings.Join(t.changes(func(one *sample) string { return one.version }), " ")
	}, "rollback", "cancel")
}

func (s *seen) states() string {
	return s.perStep("no update has run", func(t timeline) string {
		return "stack/refresh were " + strings.Join(t.changes(func(one *sample) string { return one.stack + "/" + cmp.Or(one.refreshes[one.newest], "none") }), " > ")
	}, "update", "rollback", "cancel")
}

func (s *seen) propagation() string {
	if s.marked == nil {
		return notObserved + "the step update has not run"
	}
	return "a change of ClientCidr marks " + strings.Join(slices.Sorted(slices.Values(s.marked)), " ")
}

func (s *seen) hooksOfDeletion() string {
	held, isHeld := s.during("purge").longestOfAny(func(one *sample, id string) bool {
		return one.stack == "DELETE_IN_PROGRESS" && one.instances[id].state == "Terminating:Wait" && !one.instances[id].isDead
	})
	if !isHeld {
		return notObserved + "no sample of purge shows a member in its hook, which a daemon can complete between two"
	}
	return fmt.Sprintf("in purge, the hook held a member for up to %s while the stack was deleted", held)
}

func (s *seen) delivery() string {
	if len(s.scripts) == 0 {
		return notObserved + "no script has run on the host"
	}
	ran, newest, twice, late := map[int]bool{}, 0, 0, 0
	for _, text := range s.scripts {
		n, _ := strconv.Atoi(text) // the walk has written it
		if ran[n] {
			twice++
		} else if n < newest {
			late++
		}
		ran[n], newest = true, max(newest, n)
	}
	return fmt.Sprintf("of %d scripts, %d ran twice and %d out of order", len(ran), twice, late)
}

func (s *seen) alarms() string {
	var all []string
	for n := 1; n < len(s.samples); n++ {
		one := s.samples[n]
		for _, alarm := range one.firing {
			if !slices.Contains(s.samples[n-1].firing, alarm) {
				all = append(all, fmt.Sprintf("%s fired %s into %s", alarm, one.at.Sub(s.during(one.step)[0].at).Round(time.Second), one.step))
			}
		}
	}
	return notObserved + "no step leaves a known gap in the metrics. Of the alarms, " + cmp.Or(strings.Join(all, "; "), "none has fired")
}

func (s *seen) listingLag() string {
	if len(s.launched) == 0 {
		return notObserved + "no instance was launched"
	}
	lag, isSeen := timeline(s.samples).longestOfAny(func(one *sample, id string) bool { return one.stays(id) && !one.listed[id] })
	if !isSeen {
		return fmt.Sprintf("EC2 listed each of %d instances whenever the group did", len(s.launched))
	}
	return fmt.Sprintf("EC2 omitted an instance of the group for up to %s", lag)
}

func (s *seen) rateLimit() string {
	if s.throttled == 0 {
		return notObserved + "no request of the observer was throttled, and the walk does not look for the limit"
	}
	return fmt.Sprintf("%d of %d samples were throttled", s.throttled, s.throttled+len(s.samples))
}
