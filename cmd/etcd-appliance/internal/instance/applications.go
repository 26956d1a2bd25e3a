package instance

import (
	"context"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/monitoring"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// alarmEvery is the time between two attempts to put a text into an alarm.
const alarmEvery = 30 * time.Second

// explainAlarm has the leader's daemon log each new warning, and put it into the cluster's alarm.
func explainAlarm(ctx context.Context, c *config.Config, board *status.Board, log zerolog.Logger) {
	var logged, explained, failure string
	every(ctx, alarmEvery, func(ctx context.Context) {
		s := board.Latest()
		if s == nil || s.Decision.To != states.LeadingHousekeeping || len(board.ClientCertificates()) == 0 {
			return
		}
		own := board.Status(s)
		text := strings.Join(own.ExpiryWarnings(), ". Also, ")
		if text != logged && text != "" {
			log.Warn().Msg(text)
		}
		if logged = text; text == "" || text == explained || c.LogGroup == "" {
			return
		}
		switch isDone, err := cloudwatch.Notify(ctx, own.Cluster, monitoring.CertificateAlarm, cloudwatch.News{Text: text, Key: text}); {
		case isDone:
			explained = text
		case err != nil && failure != text:
			failure = text
			log.Warn().Err(err).Msg("cannot name the user in the alarm, retrying")
		}
	})
}

// every calls f at an interval, which is also its timeout, until ctx ends.
func every(ctx context.Context, interval time.Duration, f func(context.Context)) {
	for ctx.Err() == nil {
		bounded, cancel := context.WithTimeout(ctx, interval)
		f(bounded)
		<-bounded.Done()
		cancel()
	}
}
