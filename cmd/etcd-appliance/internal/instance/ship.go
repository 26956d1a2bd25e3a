package instance

import (
	"context"
	"io"
	"sync"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// openLog returns the log of the daemon. With a log group, CloudWatch gets a copy, and the events
// and the status of the board, until flush is called.
func openLog(c *config.Config, board *status.Board, out io.Writer) (log zerolog.Logger, flush func()) {
	if c.LogGroup == "" || c.DryRun {
		return cli.NewLogger(c.LogFormat, c.LogLevel, out), func() {}
	}
	shipper := cloudwatch.NewShipper(c.LogGroup)
	board.Recorder.Emit, board.StoredEvents = shipper.Emit, shipper.Recent
	board.StoredStatuses, board.StoredMinutes, board.RecordSample = shipper.Statuses, shipper.LastDay, shipper.Record
	log = cli.NewLogger(c.LogFormat, c.LogLevel, out, shipper)
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { shipper.Run(ctx, board, log.With().Str("component", "cloudwatch").Logger()) })
	return log, func() { stop(); running.Wait() }
}
