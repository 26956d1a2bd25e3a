package status

import (
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// silence is the age above which a status proves nothing: two heartbeats are missing.
const silence = 5 * HeartbeatEvery / 2

// Remote returns the survey of the statuses that daemons have sent. There must be one. runs reports
// whether an instance still runs: the last words of a terminated one are usually "healthy".
func Remote(sent []Status, runs func(instance string) bool, now time.Time) *Survey {
	sent = slices.SortedStableFunc(slices.Values(sent), func(a, b Status) int { return b.At.Compare(a.At) })
	var current []*Status
	for i := range sent {
		s := &sent[i]
		known := slices.ContainsFunc(current, func(o *Status) bool { return o.Instance == s.Instance })
		if !known && runs(s.Instance) && now.Sub(s.At) < silence {
			current = append(current, s)
		}
	}
	if len(current) == 0 {
		return outdated(&sent[0], now)
	}
	// A member that serves knows more than one that joins or leaves.
	here := current[max(0, slices.IndexFunc(current, func(s *Status) bool { return s.Ready && s.Member.Role == Leader }))]
	v := &Survey{Here: *here, Others: []Agent{}, Problems: []string{}, Remote: true}
	for _, s := range current {
		if s != here {
			v.Others = append(v.Others, Agent{Instance: s.Instance, Address: s.Address, Status: s})
		}
	}
	v.merge()
	v.judge()
	return v
}

// outdated returns the survey of a cluster of which only an old status is known.
func outdated(last *Status, now time.Time) *Survey {
	v := &Survey{Here: *last, Others: []Agent{}, Remote: true}
	v.merge()
	for i := range v.Members {
		v.Members[i].Health.Is = states.Unknown
	}
	v.Verdict = Verdict{
		Grade: Bad, Title: "No current status",
		Cause: "The instances are gone, their daemons are down, or they cannot reach CloudWatch. etcd-appliance events shows what happened last.",
	}
	v.Problems = []string{"no running instance sends its status; the one below is " + ago(now, last.At) + " old"}
	return v
}
