package instance

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/monitoring"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// announceAfter is less than the ten minutes of the alarm. So an alarm that fires by then has an older
// cause, and one that does not will notify by itself.
const announceAfter = 8 * time.Minute

// announcer notifies of a problem that arises while the alarm already fires for another.
type announcer struct {
	log      zerolog.Logger
	standing map[states.Code]*standing
}

type standing struct {
	since             time.Time
	isDone, hasFailed bool
}

func announceProblems(ctx context.Context, board *status.Board, log zerolog.Logger) {
	a := announcer{log: log, standing: map[states.Code]*standing{}}
	every(ctx, alarmEvery, func(ctx context.Context) {
		if s := board.Latest(); s != nil {
			a.announce(ctx, s.Facts.Name, board.Problems(s), board.Now())
		}
	})
}

func (a *announcer) announce(ctx context.Context, cluster string, problems []states.Report, now time.Time) {
	maps.DeleteFunc(a.standing, func(code states.Code, _ *standing) bool {
		return !slices.ContainsFunc(problems, func(p states.Report) bool { return p.Code == code })
	})
	for _, p := range problems {
		s := cmp.Or(a.standing[p.Code], &standing{since: now})
		if a.standing[p.Code] = s; s.isDone || now.Sub(s.since) < announceAfter {
			continue
		}
		key := cmp.Or(string(p.Code), "problem") + ": "
		_, err := cloudwatch.Notify(ctx, cluster, monitoring.ReportAlarm, cloudwatch.News{Text: key + p.Text, Key: key, Since: s.since})
		if s.isDone = err == nil; err != nil && !s.hasFailed {
			s.hasFailed = true
			a.log.Warn().Err(err).Msg("cannot notify of a new problem through the alarm, retrying")
		}
	}
}
