package status

import (
	"fmt"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/trend"
)

// PlottedTime is how far the plots of the page reach back.
const PlottedTime = 24 * time.Hour

// pageColumns have 15 minutes each in a whole day, and three pixels on a phone.
const pageColumns = 96

type viewTrend struct {
	Plots []trend.Plot `json:"plots"`
	From  string       `json:"from"`
	Until string       `json:"until"`
	Note  string       `json:"note"`
}

// trend begins with the first sample, so that the plots of a young cluster are not mostly empty.
func (b *Board) trend(now time.Time) viewTrend {
	if b.StoredMinutes == nil {
		return viewTrend{Plots: []trend.Plot{}, Note: "The plots need CloudWatch, which this cluster does not use."}
	}
	minutes := b.StoredMinutes()
	if len(minutes) == 0 {
		return viewTrend{Plots: []trend.Plot{}, Note: "No samples have been read from CloudWatch yet."}
	}
	length := min(max(now.Sub(minutes[0].At)+time.Minute, time.Hour), PlottedTime)
	span := trend.SpanOf(now.Add(-length), now, pageColumns)
	return viewTrend{
		span.Plots(minutes), span.Label(span.From()), span.Label(span.Until),
		fmt.Sprintf("Times are UTC. A bar has %d min, and shows its highest minute.", int(span.Step.Minutes())),
	}
}
