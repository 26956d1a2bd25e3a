package command

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// finish passes the error of a command to its sender, and prints its plan or result as JSON.
func (c *Call) finish(err error) error {
	if err != nil && c.Terminal != nil {
		c.Fails(err)
	}
	if c.resultOut == nil {
		return err
	}
	p := c.Plan
	p.Command = strings.Join(c.path(), " ")
	p.DryRun = c.DryRun
	p.Changes = p.Changes && c.spec.Changes != Nothing // the dry run of a read can stop too
	p.Diff = append([]plan.Change{}, p.Diff...)
	p.Lines = append([]plan.Line{}, p.Lines...)
	if c.spec.Prints == Text {
		for i := range p.Lines {
			p.Lines[i].Text = c.Complete(p.Lines[i].Text)
		}
	}
	c.Out = c.resultOut
	return cmp.Or(err, c.PrintJSON(p))
}

// outputError returns an error if the output is incomplete, and says whether the command has had its effect.
func (c *Call) outputError() error {
	switch err := c.out.Err(); {
	case err == nil:
		return nil
	case c.out.Continues && c.Plan.Changes:
		return fmt.Errorf("the change is made, but its output is lost: %w", err)
	case c.spec.Checks:
		return cli.UnlessFound(fmt.Errorf("the output is incomplete: %w", err))
	default:
		return fmt.Errorf("the output is incomplete: %w", err)
	}
}

// identifier returns a function that names the cluster of this call, and queries AWS once.
func (c *Call) identifier() func(context.Context) plan.Target {
	var known *plan.Target
	return func(ctx context.Context) plan.Target {
		if known == nil {
			target := c.identify(ctx)
			known = &target
		}
		return *known
	}
}

// identify never fails: the command may be the repair during an outage of AWS.
func (c *Call) identify(ctx context.Context) (t plan.Target) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	t.Cluster = c.Name
	if c.Name == "" && c.Cluster != nil {
		// The caller's account says nothing about a cluster that is only an address.
		if t.Endpoints = c.NamedEndpoints(); len(t.Endpoints) > 0 {
			return t
		}
		settings, _ := c.Config() // a command that needs the settings returns the error
		if t.Cluster = cmp.Or(settings.ClusterName, settings.Group); t.Cluster == "" {
			here, _ := c.Daemon(ctx) // it derives the name from its group
			t.Cluster = here.Cluster
		}
		if t.Cluster == "" && cli.NeedsNoAWS.Given(c.Command.Flags()) != "" {
			return t
		}
	}
	settings, err := awsclient.Settings(ctx)
	if err != nil {
		return t
	}
	t.Region = settings.Region
	if me, err := sts.NewFromConfig(settings).GetCallerIdentity(ctx, nil); err == nil {
		t.Account = aws.ToString(me.Account)
	}
	return t
}
