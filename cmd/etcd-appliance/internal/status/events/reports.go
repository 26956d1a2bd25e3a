package events

import (
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// settleTime is how long a report must stand, or be gone, before that is an event. Many come and go
// within a second while the cluster changes.
const settleTime = 5 * time.Second

// standing is a report, of which there is one for each code. Its text can change.
type standing struct {
	code        states.Code
	since, seen time.Time
	raised      bool
}

func (r *Recorder) noteReports(f *states.Observation, reports []states.Report) {
	for _, report := range reports {
		i := slices.IndexFunc(r.reports, func(s standing) bool { return s.code == report.Code })
		if i < 0 {
			i, r.reports = len(r.reports), append(r.reports, standing{code: report.Code, since: f.Now})
		}
		s := &r.reports[i]
		if s.seen = f.Now; !s.raised && f.Now.Sub(s.since) >= settleTime {
			s.raised = true
			r.add(f, Event{Kind: Raised, Report: s.code, What: report.String()})
		}
	}
	r.reports = slices.DeleteFunc(r.reports, func(s standing) bool {
		hasEnded := f.Now.Sub(s.seen) >= settleTime
		if hasEnded && s.raised {
			r.add(f, Event{Kind: Cleared, Report: s.code, What: string(s.code)})
		}
		return hasEnded
	})
}
