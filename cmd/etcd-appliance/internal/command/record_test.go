package command

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

func TestRecord_TellsInterruptionFromFailure(t *testing.T) {
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		ctx  context.Context
		err  error
		want string
	}{
		{interrupted, cli.WithHint(ui.ErrAWSContinues, "resume"), "interrupted: update (AWS continues)"},
		{interrupted, errors.New("interrupted: the daemons continue"), "interrupted: update"},
		{interrupted, ui.ErrCanceled, "canceled: update"},
		{interrupted, nil, "ended: update"},
		{t.Context(), errors.New("rolled back"), "failed: update"},
	} {
		if code, line := endOf(c.ctx, c.err, "update"); string(code)+": "+line != c.want {
			t.Errorf("%v: got %s and %q, want %q", c.err, code, line, c.want)
		}
	}
}

func TestRecord_HasEndAfterErrorOfStart(t *testing.T) {
	const logGroup = "/etcd-appliance/prod"
	instancetest.AtDesk(t)
	var notes strings.Builder
	c := &Call{Terminal: &ui.Terminal{Err: &notes}, Command: &cobra.Command{Use: "create"}}
	(&cobra.Command{Use: "etcd-appliance"}).AddCommand(c.Command)
	c.record = &record{logGroup: logGroup, started: make(chan error, 1)}
	c.record.started <- context.DeadlineExceeded
	c.recordEnd(t.Context(), nil)
	if !strings.Contains(notes.String(), "deadline exceeded") {
		t.Errorf("want a warning with the error, got %q", notes.String())
	}
	group, err := cloudwatch.Open(t.Context(), logGroup)
	if err != nil {
		t.Fatal(err)
	}
	list, err := group.Events(t.Context(), time.Time{}, 10)
	if err != nil || len(list) != 1 || list[0].Code != events.Ended {
		t.Errorf("the events are %v, want the end: %v", list, err)
	}
}
