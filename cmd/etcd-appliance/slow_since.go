package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/trend"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// longestPlot bounds the download, which is 2 MB a day for three instances.
const longestPlot = 14 * 24 * time.Hour

// plotSince needs no member, so it also works for a cluster that is down or deleted.
func plotSince(ctx context.Context, c *command.Call, since time.Time) error {
	now := time.Now()
	switch length := now.Sub(since); {
	case length > longestPlot+time.Minute:
		return cli.UsageError(cli.WithHint(errors.New("--since reaches back more than 14 days"), "the cluster's dashboard in CloudWatch shows 15 months"))
	case length < time.Minute:
		return cli.UsageError(cli.WithHint(errors.New("--since reaches back less than a minute"), "use a value such as 1h, or leave it out to measure now"))
	}
	if _, err := c.Config(); err != nil {
		return err
	}
	group, err := c.Log(ctx)
	if err != nil {
		return err
	}
	span := trend.SpanOf(since, now, trend.TextColumns)
	minutes, err := group.Minutes(ctx, span.From())
	if errors.Is(err, cloudwatch.ErrNothing) && c.Stack != nil && c.Stack.Group != "" {
		return cli.WithHint(errors.New("no daemon has sent a sample yet"), "check again in a minute")
	}
	if err != nil {
		return c.ExplainLog(err)
	}
	if c.JSON {
		return c.PrintJSON(minutes)
	}
	_, err = fmt.Fprint(c.Out, span.Text(minutes))
	return err
}
