package trend

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/hostmemory"
	"github.com/etcd-appliance/etcd-appliance/states"
)

var noon = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)

func expectJSON(t *testing.T, value any, want string) {
	t.Helper()
	if got, err := json.Marshal(value); err != nil || string(got) != want {
		t.Errorf("got  %s, %v\nwant %s", got, err, want)
	}
}

func TestSince_HasRatesOnlyForOneRunOfTheServer(t *testing.T) {
	before := Reading{At: noon, Etcd: &effects.EtcdMetrics{ClientReads: 100, Requests: 50, LeaderChanges: 1, Writes: effects.Timing{Count: 10, Seconds: 1}}}
	now := Reading{
		At: noon.Add(time.Minute), Database: states.Database{Size: 5, Quota: 9}, Memory: hostmemory.Memory{Total: 8, Available: 6},
		Etcd: &effects.EtcdMetrics{ClientReads: 400, Requests: 350, LeaderChanges: 3, Writes: effects.Timing{Count: 110, Seconds: 1.25}},
	}
	expectJSON(t, now.Since(&before).Values, `{"DatabaseSize":5,"DatabaseQuota":9,"RequestRate":10,"DiskLatency":2.5,"MemoryUsed":25,"LeaderChanges":2}`)
	now.Started = noon.Add(time.Second)
	expectJSON(t, now.Since(&before).Values, `{"DatabaseSize":5,"DatabaseQuota":9,"MemoryUsed":25}`)
	now.Etcd = nil
	sample := now.Since(&before)
	expectJSON(t, sample.Names(), `["MemoryUsed"]`)
}

func TestMinutes_CombineTheInstancesAndCountARepetitionOnce(t *testing.T) {
	first := Sample{noon.Add(time.Second), "i-a", Values{new(5.0), new(9.0), new(10.0), new(1.0), new(20.0), new(1.0)}}
	second := Sample{noon.Add(-time.Second), "i-b", Values{new(6.0), new(8.0), new(30.0), nil, new(10.0), new(1.0)}}
	expectJSON(t, Minutes([]Sample{first, second, first}), `[{"at":"2027-01-01T12:00:00Z","database_size":6,"database_quota":8,`+
		`"requests_per_second":40,"disk_latency_ms":1,"memory_used_percent":20,"leader_changes":1}]`)
}

func TestText_ShowsAPeakAndAGapWhereTheyWere(t *testing.T) {
	var minutes []Minute
	for i := 1; i <= 120; i++ {
		m := Minute{At: noon.Add(time.Duration(i) * time.Minute), RequestRate: new(500.0), LeaderChanges: new(0.0)}
		if i == 61 {
			m.RequestRate, m.LeaderChanges = new(2000.0), new(2.0)
		}
		if i <= 100 || i > 110 {
			minutes = append(minutes, m)
		}
	}
	text := SpanOf(noon, noon.Add(2*time.Hour+20*time.Second), TextColumns).Text(minutes)
	const requests = `Requests per second: 500 at 14:00, highest 2,000 at 13:01
    2,000 │                              █
          │                              █
          │                              █
        0 │██████████████████████████████████████████████████·····█████
           12:00                      13:00                       14:00
`
	for _, want := range []string{requests, "Database size: no data\n", "Changes of the leader: 2, the last in the minute before 13:01\n"} {
		if !strings.Contains(text, want) {
			t.Errorf("want\n%s\nin\n%s", want, text)
		}
	}
}

func TestSpanOf_CoversTheTimeWithAtMostItsColumns(t *testing.T) {
	for _, length := range []time.Duration{time.Second, time.Minute, 61 * time.Minute, 24 * time.Hour, 14 * 24 * time.Hour} {
		s := SpanOf(noon.Add(-length), noon, TextColumns)
		if s.Columns > TextColumns || s.From().After(noon.Add(-length)) || s.Text(nil) == "" {
			t.Errorf("%s has the span %+v", length, s)
		}
	}
}

func TestSince_CountsWritesWhileAToolPollsTheMemberList(t *testing.T) {
	before := Reading{At: noon, Etcd: &effects.EtcdMetrics{}}
	now := Reading{At: noon.Add(time.Minute), Etcd: &effects.EtcdMetrics{ClientReads: -900, Requests: 600}}
	if got := *now.Since(&before).RequestRate; got != 10 {
		t.Errorf("the rate is %v, want 10", got)
	}
}
