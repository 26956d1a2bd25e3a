package cloudwatch

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/states"
)

var board = status.NewBoard("test", states.Config{})

func mustSend(t *testing.T, s *Shipper) {
	t.Helper()
	if err := s.send(t.Context(), board, time.Minute); err != nil {
		t.Fatal(err)
	}
}

func TestShipper_KeepsNewestLinesWhileCloudWatchHangs(t *testing.T) {
	cloud, s := instancetest.AtDesk(t), NewShipper("g")
	t.Setenv("AWS_ACCESS_KEY_ID", "i-0a")
	cloud.SetOutage("logs", localcloud.Hanging)
	s.Emit(events.Event{Time: time.Now(), Kind: events.Leader, What: "early"})
	ctx, giveUp := context.WithCancel(t.Context())
	failed := make(chan error)
	go func() { failed <- s.send(ctx, board, time.Hour) }()
	const lines = 100_000
	for n := range lines { // JSON makes six bytes of each <
		fmt.Fprintf(s, `{"message": "%s %d"}`, strings.Repeat("<", 500), n)
	}
	if giveUp(); <-failed == nil {
		t.Fatal("the request has not hung")
	}
	queued := len(s.log.lines)
	if queued*500 > queueSize || queued+s.log.takeDropped() != lines {
		t.Errorf("%d lines are queued, or the others are not counted", queued)
	}
	cloud.SetOutage("logs", localcloud.NoOutage)
	mustSend(t, s)
	days, streams := cloud.LogGroup("eu-central-1", "g")
	if log := streams["starting"]; days != 90 || len(streams[eventStream]) != 1 || len(log) != queued || !strings.Contains(log[queued-1], " 99999") {
		t.Errorf("retention of %d days, events %q, %d of %d lines", days, streams[eventStream], len(log), queued)
	}
}

func TestShipper_SurvivesJumpsOfTheClock(t *testing.T) {
	instancetest.AtDesk(t)
	s, now := NewShipper("g"), time.Now()
	for _, hours := range []time.Duration{0, -30, -1, -1000, -1} { // one is sent twice
		s.Emit(events.Event{Time: now.Add(hours * time.Hour), Kind: events.Leader, What: fmt.Sprint(int(hours))})
	}
	if s.send(t.Context(), board, time.Minute) == nil {
		t.Error("the loss of the oldest event is not reported")
	}
	mustSend(t, s)
	mustSend(t, s)
	list, err := s.group.Load().Events(t.Context(), time.Time{}, 10)
	if len(list) != 3 || list[0].What+list[1].What+list[2].What != "-30-10" {
		t.Errorf("%v, %v", list, err)
	}
}

func TestShipper_SendsNoUserData(t *testing.T) {
	cloud, s := instancetest.AtDesk(t), NewShipper("g")
	log := zerolog.New(s)
	etcd := log.With().Str("component", "etcd").Logger()
	etcd.Warn().Str("request", "SECRET").Str("took", "kept").Strs("new-field", []string{"SECRET"}).Msg("apply request took too long")
	etcd.Warn().Msg(`W | etcdserver: kept range request "key:\"/SECRET\" " with result "size:5" took too long`)
	etcd.Warn().Msg(`panic: kept key[0]=(hex)SECRET on leaf page`)
	log.Warn().Err(fmt.Errorf("kept: the key %q differs", `a"SECRET`)).Send()
	log.Warn().Strs("commands", []string{`kept "a" and "SECRET …`}).Send()
	log.Warn().Msg(`Post "https://user:SECRET@proxy": kept`)
	etcd.Info().Str("detail", "{range_begin:/SECRET; range_end:; response_count:1; }").Msg("trace[1] range, kept")
	etcd.Debug().Msg("SECRET")
	mustSend(t, s)
	_, streams := cloud.LogGroup("eu-central-1", "g")
	if sent := strings.Join(streams["starting"], "\n"); strings.Contains(sent, "SECRET") || strings.Count(sent, "kept") != 7 {
		t.Error(sent)
	}
}
