package states

import "time"

const (
	// quotaWatched is the share of the quota from which fast growth is reported. Below it, that is an import.
	quotaWatched = 30
	// growthStep is the time between two samples of the database's size.
	growthStep = 10 * time.Second
	// fillingLasts is longer than a pause after a compaction, and than the period of the alarm.
	fillingLasts = time.Minute
)

// growth follows the size of the leader's data.
type growth struct {
	older, newer sizeSample
	fastAt       time.Time // when it last grew too fast
}

type sizeSample struct {
	at    time.Time
	inUse int64
}

// advance notes growth that compactions cannot keep up with, and that would fill the database within
// the pause between two of them.
func (g *growth) advance(now time.Time, d *Database, pause time.Duration) {
	if now.Sub(g.newer.at) < growthStep || d.InUse == 0 {
		return
	}
	if over := now.Sub(g.older.at); over < 3*growthStep && d.used() >= quotaWatched {
		untilCompaction := (d.InUse - g.older.inUse) * int64(pause/time.Second) / int64(over/time.Second)
		if percent(untilCompaction, d.Quota) > 100-min(d.used(), quotaReported) {
			g.fastAt = now
		}
	}
	g.older, g.newer = g.newer, sizeSample{now, d.InUse}
}
