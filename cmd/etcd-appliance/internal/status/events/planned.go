package events

import (
	"regexp"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// totalLoss matches how a daemon says that a cluster has lost all instances. It cannot know that the
// cluster was deleted on purpose, and that create is bringing it back.
var totalLoss = regexp.MustCompile(`(` + string(states.AllLost) + `: )?TOTAL LOSS: [^:]*: `)

// DuringCreation returns an event of a stack that is being created, which has no outage to report.
// isNews is false if nothing is left of it.
func (e Event) DuringCreation() (_ Event, isNews bool) {
	const calm = "an earlier cluster of this name has no instances left: "
	e.What = totalLoss.ReplaceAllLiteralString(e.What, calm)
	e.Why = totalLoss.ReplaceAllLiteralString(e.Why, calm)
	return e, e.What != OutageBeforeRestore && (e.Kind != Cleared || e.Report != states.AllLost)
}

// restoreStarts is how long a new stack takes to start its restore. It ends the effect of a create
// that was killed.
const restoreStarts = time.Hour

// WithCreations applies [Event.DuringCreation] while a create runs.
func WithCreations(all []Event) (list []Event) {
	var until time.Time
	for _, e := range all {
		if state, line, _ := strings.Cut(e.What, ": "); e.Kind == Command && strings.HasPrefix(line+" ", "create ") {
			switch state {
			case "started":
				until = e.Time.Add(restoreStarts)
			case "interrupted": // AWS continues
			default:
				until = time.Time{}
			}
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
