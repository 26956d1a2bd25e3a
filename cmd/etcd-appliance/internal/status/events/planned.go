package events

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// DuringCreation returns an event of a stack that is being created, which has no outage to report. A
// daemon cannot know that its cluster was deleted on purpose, and that create is bringing it back.
// isNews is false if nothing is left of the event.
func (e Event) DuringCreation() (_ Event, isNews bool) {
	const calm = "an earlier cluster of this name has no instances left"
	switch {
	case e.Code == ClusterReplaced:
		e.Why = calm
	case e.Kind == Raised && e.Report == states.AllLost:
		e.What = calm
	}
	return e, e.Code != OutageBeforeRestore && (e.Kind != Cleared || e.Report != states.AllLost)
}

// These limits end the effect of a create whose end is not recorded.
const (
	restoreStarts = time.Hour   // how long a new stack takes to start its restore
	reportsClear  = time.Minute // how long the daemons take to clear their reports once the cluster has a leader
)

// WithCreations applies [Event.DuringCreation] while a create runs.
func WithCreations(all []Event) (list []Event) {
	var until time.Time
	for _, e := range all {
		if e.Command == "create" {
			switch e.Code {
			case Started:
				until = e.Time.Add(restoreStarts)
			case Interrupted: // AWS continues
			default:
				until = time.Time{}
			}
		}
		if cleared := e.Time.Add(reportsClear); e.Kind == Leader && cleared.Before(until) {
			until = cleared
		}
		isNews := true
		if e.Time.Before(until) {
			e, isNews = e.DuringCreation()
		}
		if isNews {
			list = append(list, e)
		}
	}
	return list
}
