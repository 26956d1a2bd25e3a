package restore

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// RestoreHere is restore --cluster on an instance, with the arguments of its command line.
func (c *Command) RestoreHere(ctx context.Context, q operation.RestoreRequest, args []string) (none operation.Outcome, err error) {
	settings, err := c.Cluster.Config()
	if err != nil {
		return none, err
	}
	here, err := c.Cluster.Daemon(ctx)
	if err != nil {
		return none, cli.WithHint(fmt.Errorf("read the status of the daemon: %w", err), "specify the cluster with --stack; on an instance, run systemctl start etcd-appliance")
	}
	if here.Cluster == "" || here.Instance == "" || here.Address == "" {
		return none, cli.WithHint(errors.New("the daemon has not discovered this instance's cluster yet"), "wait a few seconds, and check etcd-appliance status")
	}
	c.config = &settings
	c.name = here.Cluster
	return c.Restore(ctx, q, strings.Join(args, ""))
}
