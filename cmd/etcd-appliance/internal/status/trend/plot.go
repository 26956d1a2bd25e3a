package trend

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"
)

// Plot is one metric over some time, in columns of equal length.
type Plot struct {
	Title   string `json:"title"`
	Summary string `json:"summary"`
	Top     string `json:"top"` // the value of a full column
	// Heights are from 0 to 1, for the highest minute of each column. They are nil without a sample.
	Heights []*float64 `json:"heights"`
}

// Span is the time of a plot. Its columns have whole minutes, and the last ends with Until.
type Span struct {
	Until   time.Time
	Step    time.Duration
	Columns int
}

// SpanOf returns the span with at most so many columns that reaches back to a time.
func SpanOf(since, now time.Time, columns int) Span {
	minutes := max(1, int(now.Sub(since).Round(time.Minute)/time.Minute))
	step := (minutes + columns - 1) / columns
	return Span{now.Truncate(time.Minute).UTC(), time.Duration(step) * time.Minute, (minutes + step - 1) / step}
}

// From returns the beginning of the first column.
func (s Span) From() time.Time { return s.Until.Add(-time.Duration(s.Columns) * s.Step) }

// Label returns a time in UTC, with its day if the span has more than one.
func (s Span) Label(t time.Time) string {
	if s.Until.Sub(s.From()) >= 24*time.Hour {
		return t.UTC().Format("Jan 2 15:04")
	}
	return t.UTC().Format("15:04")
}

// series is one metric in a span.
type series struct {
	columns       []*float64
	last, highest float64
	lastAt, at    time.Time // at is that of the highest value; both are zero without any
}

func (s Span) series(minutes []Minute, m metric, combine func(a, b float64) float64) series {
	out := series{columns: make([]*float64, s.Columns)}
	for i := range minutes {
		at, value := minutes[i].At, *m.in(&minutes[i])
		if value == nil || !at.After(s.From()) || at.After(s.Until) {
			continue
		}
		add(&out.columns[(at.Sub(s.From())-1)/s.Step], value, combine)
		if out.last, out.lastAt = *value, at; out.at.IsZero() || *value > out.highest {
			out.highest, out.at = *value, at
		}
	}
	return out
}

// plot scales a series to a top, or to its highest value if that is above.
func (s Span) plot(title string, values series, top float64, format func(float64) string) Plot {
	for _, value := range values.columns {
		if value != nil {
			top = max(top, *value)
		}
	}
	p := Plot{Title: title, Summary: "no data", Top: format(top), Heights: make([]*float64, s.Columns)}
	for i, value := range values.columns {
		if value != nil {
			p.Heights[i] = new(math.Round(1000**value/top) / 1000)
		}
	}
	if !values.at.IsZero() {
		p.Summary = fmt.Sprintf("%s at %s, highest %s at %s", format(values.last), s.Label(values.lastAt), format(values.highest), s.Label(values.at))
	}
	return p
}

// usualLatency is the top of the disk's plot, unless the disk was slower. So noise looks small.
const usualLatency = 10

// Plots returns the plots of a cluster.
func (s Span) Plots(minutes []Minute) []Plot {
	highest := func(m metric) series { return s.series(minutes, m, math.Max) }
	sizeTitle, limit := "Database size", highest(quota).last
	if limit > 0 {
		sizeTitle += ", of a quota of " + formatBytes(limit)
	}
	return []Plot{
		s.plot(sizeTitle, highest(size), max(limit, 1), formatBytes),
		s.plot("Requests per second", highest(requests), 1, formatNumber),
		s.plot("Disk latency of the slowest member", highest(disk), usualLatency, func(x float64) string { return formatNumber(x) + " ms" }),
		s.plot("Memory of the fullest instance", highest(memory), 100, func(x float64) string { return fmt.Sprintf("%.0f %%", x) }),
		s.plotLeaders(minutes),
	}
}

func (s Span) plotLeaders(minutes []Minute) Plot {
	p := s.plot("Changes of the leader", s.series(minutes, leaders, sum), 1, formatNumber)
	total, last := 0.0, time.Time{}
	for _, m := range minutes {
		if m.LeaderChanges != nil && m.At.After(s.From()) && !m.At.After(s.Until) {
			p.Summary = "none"
			if total += *m.LeaderChanges; *m.LeaderChanges > 0 {
				last = m.At
			}
		}
	}
	if total > 0 {
		p.Summary = fmt.Sprintf("%.0f, the last in the minute before %s", total, s.Label(last))
	}
	return p
}

func formatBytes(x float64) string { return humanize.IBytes(uint64(x)) }

func formatNumber(x float64) string {
	if x >= 10 {
		return humanize.Comma(int64(math.Round(x)))
	}
	return strconv.FormatFloat(math.Round(10*x)/10, 'f', -1, 64)
}
