package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// watchStatusEvery is the refresh interval of --watch.
const watchStatusEvery = 2 * time.Second

func newStatusCommand() *cobra.Command {
	var watch, live bool
	cmd := builder.New(&cobra.Command{
		Use:   "status",
		Short: "show the state of a cluster, and what to do about a problem",
		Long: `Show whether a cluster is healthy, the state of each member, and what to do
about any problem.

On your own machine, the command reads the status that the daemons last sent to
CloudWatch, so it needs no network access to the instances. It queries the
daemons directly with --instance, on an instance, or if the cluster does not use
CloudWatch.

The exit code is 0 if the cluster is healthy, 1 if it has a problem, 75 while a
change such as an update is in progress, and 69 if the status cannot be read.`,
		Example: `  etcd-appliance status prod
  etcd-appliance status prod --watch`,
	}, command.Spec{
		Needs: command.LogGroup, Credentials: command.Instance, Lists: true, Checks: true,
		When: func(_ *command.Call, spec *command.Spec) {
			spec.Checks = !live // a container's health check must exit with 1
			if watch {
				spec.Endless, spec.Prints = true, command.Data
			}
		},
	}, func(ctx context.Context, c *command.Call) error {
		settings, err := c.Config()
		if err != nil {
			return err
		}
		if live {
			return askAlive(ctx, &settings)
		}
		if watch {
			return watchStatus(ctx, c)
		}
		return showStatus(ctx, c)
	})
	flags := cmd.Flags()
	flags.BoolVar(&watch, "watch", false, "refresh every 2 s until Ctrl-C")
	flags.BoolVar(&live, "live", false, "only set the exit code: 0 if the daemon's control loop is running (for container health checks)")
	for _, mark := range []cli.Mark{cli.Manual, cli.NamesCluster, cli.NeedsNoAWS} {
		mark.Set(flags, "live")
	}
	config.AddSettings(flags, config.Usage{"config", "the daemon's configuration file"},
		config.Usage{"status-address", "address of the status endpoint (default: the daemon's setting)"})
	cmd.MarkFlagsMutuallyExclusive("live", "watch")
	cmd.MarkFlagsMutuallyExclusive("live", "json")
	return cmd
}

// askAlive requests /healthz, which depends only on the daemon: a container must not be stopped because its cluster is unhealthy.
func askAlive(ctx context.Context, c *config.Config) error {
	address, err := cluster.StatusAddress(c)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/healthz", nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("the control loop of the daemon at %s is stalled: %s", address, response.Status)
	}
	return nil
}

var errNotHealthy = errors.New("the cluster is not healthy")

func showStatus(ctx context.Context, c *command.Call) error {
	notices := accountNotices(ctx, c)
	v, err := c.Survey(ctx)
	if err != nil {
		return err
	}
	v.Notices = append(v.Notices, notices()...)
	if err := printStatus(c, v); err != nil {
		return err
	}
	switch {
	case !v.IsWhole() && v.IsWorking():
		return cli.Busy(errors.New("a change is in progress"))
	case !v.IsWhole(), v.Verdict.Report == states.ArchiveGap:
		return cli.Problem(errNotHealthy)
	case !v.Healthy:
		return cli.Problem(errors.New("an application needs a new certificate"))
	}
	return nil
}

// accountNotices reads whom the alarms notify and which ports are open, while the status is read. The
// function waits for that.
func accountNotices(ctx context.Context, c *command.Call) func() []string {
	notices := sync.OnceValue(func() (list []string) {
		if c.Stack == nil || c.Stack.Group == "" {
			return nil
		}
		var ports sync.WaitGroup
		if name := c.Stack.Variables["aws:cloudformation:stack-name"]; name != "" {
			ports.Go(func() { list = lifecycle.OpenPorts(ctx, name) })
		}
		why := cloudwatch.Unheard(ctx, c.Stack.Group)
		if ports.Wait(); why != "" {
			list = append(list, why)
		}
		return list
	})
	go notices()
	return notices
}

func printStatus(c *command.Call, v *status.Survey) error {
	_, isRelayed := os.LookupEnv(plan.Variable) // the relay always sets it, if only to nothing
	if remedy := v.Verdict.Remedy; remedy != nil && (c.Stack != nil || isRelayed) {
		remedy.Text = c.Complete(remedy.Elsewhere())
	}
	if c.JSON {
		return c.PrintJSON(v)
	}
	_, err := io.WriteString(c.Out, c.Complete(v.Screen(time.Now())))
	return err
}

// watchStatus refreshes the status until Ctrl-C, and then returns nil. It also continues while the daemon does not respond.
func watchStatus(ctx context.Context, c *command.Call) error {
	clear := ""
	if !c.JSON && ui.IsTerminal(c.Out) {
		clear = "\x1b[H\x1b[2J"
	}
	ticks := time.NewTicker(watchStatusEvery)
	defer ticks.Stop()
	notices := accountNotices(ctx, c)
	for {
		v, err := c.Survey(ctx)
		if ctx.Err() != nil {
			return nil
		}
		isMisspelled := c.Stack != nil && c.Stack.Group == ""
		if err != nil && (isMisspelled || cli.IsUsageError(err)) {
			return err
		}
		fmt.Fprint(c.Out, clear)
		switch {
		case err != nil:
			fmt.Fprintln(c.Out, err)
		default:
			v.Notices = append(v.Notices, notices()...)
			if err := printStatus(c, v); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
		}
	}
}
