package status

import (
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
)

// ShownEvents is the number of events on the page.
const ShownEvents = 10

type viewEvent struct {
	Time     time.Time   `json:"time"`
	Ago      string      `json:"ago"`
	Kind     events.Kind `json:"kind"`
	Instance string      `json:"instance"`
	Text     string      `json:"text"`
}

// events returns the latest events of the cluster, the newest first. Without CloudWatch they are
// the events of the daemons that respond.
func (b *Board) events(seen *Survey, now time.Time) []viewEvent {
	var stored, live []events.Event
	if b.StoredEvents != nil {
		stored = slices.Clone(b.StoredEvents())
	}
	for _, s := range seen.Statuses() {
		live = append(live, s.Events...)
		stored = slices.DeleteFunc(stored, func(e events.Event) bool { // a stored copy is redacted
			return e.Instance == s.Instance && !e.Time.Before(s.Started)
		})
	}
	all, list := events.Merge(stored, live), []viewEvent{}
	for _, e := range slices.Backward(all[max(0, len(all)-ShownEvents):]) {
		list = append(list, viewEvent{e.Time, ago(now, e.Time), e.Kind, e.Instance, e.Text()})
	}
	return list
}
