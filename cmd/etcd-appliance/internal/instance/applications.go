package instance

import (
	"context"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/issued"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/monitoring"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/states"
)

const (
	issuedEvery = 10 * time.Second // so that status soon shows a renewal
	alarmEvery  = 30 * time.Second // while the alarm lacks the text of a warning
)

// watchIssued publishes the applications' certificates until ctx ends.
func watchIssued(ctx context.Context, c *config.Config, etcd *etcdv3.Etcd, board *status.Board) {
	var keeper issued.Keeper
	every(ctx, issuedEvery, func(ctx context.Context) {
		s := board.Latest()
		if s == nil || !s.TakesClients(board.Now()) {
			return
		}
		endpoint, err := ownEndpoint(c)
		if err != nil {
			return
		}
		// The control loop reports a member that cannot be read or written, and the last list still holds.
		records := &issued.Records{Etcd: etcd, Endpoints: []string{endpoint}}
		if list, err := keeper.List(ctx, records, s.Decision.To == states.LeadingHousekeeping); err == nil {
			board.Issued(list)
		}
	})
}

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
