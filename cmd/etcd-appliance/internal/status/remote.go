package status

import (
	"cmp"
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
		return outdated(sent, runs, now)
	}
	here := slices.MaxFunc(current, func(a, b *Status) int { return cmp.Compare(a.knowledge(), b.knowledge()) })
	v := &Survey{Here: *here, Others: []Agent{}, Problems: []string{}, Remote: true, lastArchive: furthestArchived(sent)}
	for _, s := range current {
		if s != here {
			v.Others = append(v.Others, Agent{Instance: s.Instance, Address: s.Address, Status: s})
		}
	}
	v.merge()
	v.silent = v.silentMembers(func(instance string) bool {
		return runs(instance) && !slices.ContainsFunc(current, func(s *Status) bool { return s.Instance == instance })
	})
	v.judge()
	return v
}

// knowledge ranks what a daemon can know: a member knows more than an instance that waits to join.
func (s *Status) knowledge() int {
	return countTrue(s.Ready && s.Member.Role == Leader, s.Ready, s.Member.Data.Is == states.DiskMember, len(s.Members.List) > 0)
}

func (v *Survey) silentMembers(isSilent func(instance string) bool) (instances []string) {
	for i := range v.Members {
		if id := v.Members[i].Instance; isSilent(id) {
			instances = append(instances, id)
		}
	}
	return instances
}

// furthestArchived returns the archive as the last leader has seen it; nil if none has.
func furthestArchived(newestFirst []Status) *Archive {
	for i := range newestFirst {
		if a := newestFirst[i].Archive; a != nil && a.Complete != nil {
			return a
		}
	}
	return nil
}

// outdated returns the survey of a cluster of which only an old status is known.
func outdated(sent []Status, runs func(instance string) bool, now time.Time) *Survey {
	last := &sent[0]
	v := &Survey{Here: *last, Others: []Agent{}, Remote: true, lastArchive: furthestArchived(sent)}
	v.merge()
	for i := range v.Members {
		v.Members[i].Health.Is = states.Unknown
	}
	v.Verdict = Verdict{
		Grade: Bad, Title: "No current status",
		Cause: "The instances are gone, their daemons are down, or they cannot reach CloudWatch. etcd-appliance events shows what happened last.",
	}
	v.Problems = []string{"no running instance sends its status; the one below is " + ago(now, last.At) + " old"}
	for _, instance := range v.silentMembers(runs) {
		report := states.Silence(instance)
		v.Problems = append(v.Problems, report.String())
		v.Verdict.Report, v.Verdict.Remedy = report.Code, v.remedyOf(report)
	}
	return v
}
