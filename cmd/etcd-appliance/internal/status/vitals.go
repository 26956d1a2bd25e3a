package status

import (
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// HeartbeatEvery is half the period of the alarms, so that no period is without data.
const HeartbeatEvery = 30 * time.Second

// restoreNews is how long a restore raises its alarm.
const restoreNews = 5 * time.Minute

// lastingAfter is how long an alarm of etcd must have ended before clients count as served.
const lastingAfter = 10 * time.Second

// replaceTime is how long the next instance of a roll may take. A roll lacks a voter most of the time.
const replaceTime = 5 * time.Minute

// Vitals are the metrics in CloudWatch, by their names there.
type Vitals struct {
	// 1 if clients can write through this member, otherwise 0.
	Serving int
	// The number of problems that `status` lists, as far as this instance knows them. It excludes
	// certificates that are due, and what is normal while an instance is replaced.
	Problems int
	// 1 for five minutes after this instance has restored the cluster, otherwise 0.
	Restored int
	// The number of applications' certificates that are due for renewal, at most 10. It is sent only
	// if there are any.
	Expiring int `json:",omitempty"`
	// 1 if the database is nearly full, or can be full within minutes. It is sent only then.
	Filling int `json:",omitempty"`
	// The age of the latest recovery point, in seconds. Only the leader sends it.
	ArchiveAge *float64 `json:",omitempty"`
}

// Vitals returns the metrics of a snapshot. They follow from the judgement that status shows, as far
// as this daemon can make it alone.
func (b *Board) Vitals(s *Snapshot) Vitals {
	now, f := b.Now(), &s.Facts
	own := surveyOf(b.Status(s))
	restored := slices.ContainsFunc(s.Events, func(e events.Event) bool { return e.Kind == events.Restore && now.Sub(e.Time) < restoreNews })
	v := Vitals{
		// The repair of a full database disarms the alarm again and again, for moments.
		Serving:  countTrue(own.Verdict.Grade != Bad && s.takesWrites(now) && now.Sub(s.alarmed) >= lastingAfter),
		Problems: len(s.problems(own, now)),
		Restored: countTrue(restored),
		Expiring: len(own.Here.ExpiryWarnings()),
		Filling: countTrue(slices.ContainsFunc(s.Decision.Reports, func(r states.Report) bool {
			return r.Code == states.DatabaseFilling || r.Code == states.DatabaseNearlyFull
		})),
	}
	if f.Archive.Running && !f.Archive.Complete.IsZero() {
		v.ArchiveAge = new(now.Sub(f.Archive.Complete).Round(time.Second).Seconds())
	}
	return v
}

// Problems returns what [Vitals.Problems] counts. A condition that is no report has no code.
func (b *Board) Problems(s *Snapshot) []states.Report {
	return s.problems(surveyOf(b.Status(s)), b.Now())
}

func (s *Snapshot) problems(own *Survey, now time.Time) (list []states.Report) {
	alive, _ := s.Alive(now)
	judgesMembers := s.Decision.To == states.LeadingHousekeeping && now.Sub(s.grown) >= replaceTime
	isWhole := s.healthyVoters() >= s.Facts.Group.Desired
	for _, p := range own.found {
		isNormal := (p.ofMembers && !judgesMembers) || (p.isExpected && isWhole)
		if isLeftOut := p.ofApplication || (alive && isNormal); !isLeftOut {
			list = append(list, p.Report)
		}
	}
	return list
}

func countTrue(conditions ...bool) int {
	return len(slices.DeleteFunc(conditions, func(holds bool) bool { return !holds }))
}

func (s *Snapshot) takesWrites(now time.Time) bool {
	return s.TakesClients(now) && s.Facts.Local().Alarm == ""
}

// hasGrown reports whether the cluster has a new voter.
func hasGrown(before, now *states.Cluster) bool {
	return len(before.Members) > 0 && slices.ContainsFunc(now.Members, func(m states.Member) bool {
		was, listed := before.Member(m.ID)
		return !m.Learner && (!listed || was.Learner)
	})
}

func (s *Snapshot) healthyVoters() (n int) {
	for i := range s.Facts.Cluster.Members {
		if m := &s.Facts.Cluster.Members[i]; !m.Learner && m.Health == states.Yes {
			n++
		}
	}
	return n
}

// Summary changes when an observer should get a new status immediately.
type Summary struct {
	state                            states.State
	serving, ready, archived, locked bool
	terminating, unserved, lost      bool
	review, changing                 bool
	reports, members, healthy        int
	drift, served                    states.Fact
	due                              time.Time // of the first application's certificate, once it has come
}

// Summary returns the summary of a snapshot.
func (b *Board) Summary(s *Snapshot) Summary {
	now, f := b.Now(), &s.Facts
	ready, _ := s.Ready(now)
	unserved := !f.Service.Unserved.IsZero()
	return Summary{
		s.Decision.To, s.takesWrites(now), ready, !f.Archive.Complete.IsZero(), f.Cluster.Upgrade.Lock.Owner != "",
		f.Ending.Terminating == states.Yes, unserved, unserved && s.Ended.Sub(f.Service.Unserved) >= electionGrace,
		s.clients().Review, f.Changing(),
		len(s.Decision.Reports), len(f.Cluster.Members), s.healthyVoters(), b.dns(s).Drift.Is, f.Served(), b.firstDue(now, f.Disk.Trust),
	}
}

// IsComplete reports whether this is the leader of a cluster that has all its voters, is in DNS,
// and can be restored from its archive.
func (b *Board) IsComplete(s *Snapshot) bool {
	if s == nil || s.Decision.To != states.LeadingHousekeeping || !s.takesWrites(b.Now()) {
		return false
	}
	f := &s.Facts
	whole := f.Group.Known == states.Yes && s.healthyVoters() >= f.Group.Desired && f.Group.Hook.Holds != states.Launching
	published := !f.DNS.Configured || b.dns(s).Drift.Is == states.No
	archived := !f.Archive.Configured || !f.Archive.Complete.IsZero() && f.Archive.Error == ""
	return whole && published && archived
}
