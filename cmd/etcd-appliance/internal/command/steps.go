package command

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// Open finds the cluster of a command that has only its name, and prepares queries of its members.
// The caller closes the cluster.
func (c *Call) Open(ctx context.Context) (*cluster.Cluster, error) {
	found, err := cluster.Find(ctx, c.Name, c.Command.Flags(), c.spec.directory.AddDeleted)
	if err != nil {
		return nil, err
	}
	opened := *c
	opened.Cluster, opened.spec.Needs = found, Members
	if _, err := opened.locate(ctx); err != nil || found.Stack == nil {
		return found, err
	}
	return found, opened.openRelay(ctx)
}

// RunStep runs another command of a new root for the same cluster, and returns its plan or its result.
// The step prints its progress and its error, records its own events, and does not prompt.
func (c *Call) RunStep(ctx context.Context, root *cobra.Command, isDryRun bool, name string, words ...string) (p plan.Plan, err error) {
	defer ui.Hush(ctx)()
	line := []string{name, "--stack", c.Name, "--json", "--yes=" + strconv.FormatBool(!isDryRun)}
	for _, flag := range accountFlags { // for its hints
		if f := c.Command.Root().PersistentFlags().Lookup(flag); f.Changed {
			line = append(line, "--"+flag, f.Value.String())
		}
	}
	var result bytes.Buffer
	root.SetIn(strings.NewReader(""))
	code := cli.Run(ctx, root, append(line, words...), &result, c.Command.ErrOrStderr()) // c.Err would complete lines that are for other machines
	if err := json.Unmarshal(result.Bytes(), &p); err != nil {
		return p, fmt.Errorf("read the result of %s: %w", name, err)
	}
	if code == cli.ExitOK {
		return p, nil
	}
	c.Plan.Error = p.Error
	return p, cli.Exit(code)
}
