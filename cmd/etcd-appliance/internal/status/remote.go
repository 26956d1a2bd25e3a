package status

import (
	"cmp"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// silence is the age above which a status proves nothing: two heartbeats are missing.
const silence = 5 * HeartbeatEvery / 2

// Remote returns the survey of the statuses that daemons have sent. There must be one. Only running
// instances count: the last status of a terminated one is usually "healthy".
func Remote(sent []Status, cloud *Cloud, now time.Time) *Survey {
	sent = slices.SortedStableFunc(slices.Values(sent), func(a, b Status) int { return b.At.Compare(a.At) })
	v := &Survey{Others: []Agent{}, Remote: true, At: now.UTC(), cloud: cloud, lastArchive: furthestArchived(sent)}
	var current []*Status
	for _, id := range cloud.running() {
		i := slices.IndexFunc(sent, func(s Status) bool { return s.Instance == id })
		isCurrent := i >= 0 && now.Sub(sent[i].At) < silence
		switch {
		case v.isShuttingDown(id) && (!isCurrent || !sent[i].showsService()): // its silence and its problems are expected
		case isCurrent:
			current = append(current, &sent[i])
		default:
			v.unheard = append(v.unheard, id)
		}
	}
	if len(current) == 0 {
		v.judgeOutdated(&sent[0])
		return v
	}
	slices.SortStableFunc(current, func(a, b *Status) int { return b.At.Compare(a.At) })
	current = v.withoutOvertaken(current)
	here := slices.MaxFunc(current, func(a, b *Status) int { return cmp.Compare(a.knowledge(), b.knowledge()) })
	v.Here = *here
	for _, s := range current {
		if s != here {
			v.Others = append(v.Others, Agent{Instance: s.Instance, Address: s.Address, Status: s})
		}
	}
	v.merge()
	v.judge()
	return v
}

// knowledge ranks what a daemon can know: a member knows more than an instance that waits to join.
func (s *Status) knowledge() int {
	return countTrue(s.Ready && s.Member.Role == Leader, s.Ready, s.Member.Data.Is == states.DiskMember, len(s.Members.List) > 0)
}

func (v *Survey) silentMembers() (instances []string) {
	for i := range v.Members {
		if id := v.Members[i].Instance; slices.Contains(v.unheard, id) {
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

// judgeOutdated judges a cluster of which only an old status is known.
func (v *Survey) judgeOutdated(last *Status) {
	v.Here, v.isOutdated = *last, true
	v.merge()
	for i := range v.Members {
		v.Members[i].Health.Is = states.Unknown
	}
	v.Verdict = Verdict{
		Grade: Bad, Title: "No current status",
		Cause: "The instances are gone or dead, their daemons are down, or they cannot reach CloudWatch. To see what happened last, run etcd-appliance events.",
	}
	v.Problems = []string{"no running instance sends its status; the status below is " + ago(v.At, last.At) + " old"}
	for _, report := range v.cloud.Suspension {
		v.Problems, v.Verdict.Report = append(v.Problems, report.String()), report.Code
		v.Verdict.Cause += " " + sentence(report.Text)
	}
	// The remedy for one silent daemon is left out: it ends in a replacement, which needs a quorum.
	for _, instance := range v.silentMembers() {
		report := states.Silence(instance)
		v.Problems, v.Verdict.Report = append(v.Problems, report.String()), report.Code
	}
}
