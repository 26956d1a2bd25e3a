package command

import (
	"context"
	"errors"
	"testing"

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
