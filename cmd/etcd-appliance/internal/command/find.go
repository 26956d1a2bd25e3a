package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// find resolves the target of a call, and decides whether this machine is its place.
func (c *Call) find(ctx context.Context) (err error) {
	if c.spec.Needs == Account {
		return nil
	}
	if err := c.findName(ctx); err != nil {
		return err
	}
	switch flags := c.Command.Flags(); {
	case c.spec.Needs == Stack && c.Name == "":
		return cli.UsageError(cli.WithHint(errors.New("no stack specified"), "add its name: "+c.Command.CommandPath()+" NAME"))
	case c.spec.Needs == Stack:
	case c.Name == "":
		c.Cluster = cluster.Here(flags)
	default:
		if c.Cluster, err = cluster.Find(ctx, c.Name, flags, c.spec.directory.AddDeleted); err != nil {
			return err
		}
	}
	c.Query = c.Flag(relay.QueryFlag)
	if c.spec.When != nil {
		c.spec.When(c, &c.spec)
	}
	if c.Cluster == nil {
		return nil
	}
	if c.NotHere, err = c.locate(ctx); err != nil || c.Stack == nil {
		return err
	}
	return c.openRelay(ctx)
}

// findName ignores the variable if the command line names a cluster in any way, which may be another one.
func (c *Call) findName(ctx context.Context) (err error) {
	flags := c.Command.Flags()
	c.Name, c.Args = c.spec.cutName(c.Args)
	if given := c.Flag("stack"); c.Name != "" && flags.Changed("stack") && given != c.Name {
		return cli.UsageError(cli.WithHint(fmt.Errorf("the cluster is both %q and %q", c.Name, given), "name it once"))
	}
	c.Name = strings.TrimSpace(cmp.Or(c.Name, c.Flag("stack")))
	c.IsNamed = c.Name != ""
	mustName := c.spec.NeedsName || c.spec.Needs == Stack && flags.Changed("stack")
	if !c.IsNamed && !mustName && cli.NamesCluster.Given(flags) == "" {
		name, isSet := os.LookupEnv(config.StackVariable)
		if c.Name = strings.TrimSpace(name); isSet && c.Name == "" {
			return emptyName(errors.New("environment variable "+config.StackVariable+" is empty"), "unset "+config.StackVariable)
		}
	}
	c.Name, err = cluster.StackName(ctx, c.Name)
	return err
}

// locate returns why the command must run on an instance; nil if it need not.
func (c *Call) locate(ctx context.Context) (notHere, err error) {
	s, instance, place := c.Stack, c.Flag("instance"), c.spec.Needs
	switch {
	case s == nil && (instance == "" || c.IsInstance(instance)):
		return nil, nil
	case s == nil && c.Name == "":
		return nil, cli.UsageError(errors.New("--instance requires --stack"))
	case s == nil:
		return nil, cli.UsageError(errors.New("on an instance of the cluster, --instance cannot name another"))
	}
	settings, err := c.Config()
	if place == Members && c.Flag("endpoints") != "" { // they can be a tunnel
		place = AWS
	}
	outlives := place == LogGroup && settings.LogGroup != "" || place == Archive && settings.Archive != ""
	switch hasInstances := len(s.Instances()) > 0; {
	case err != nil:
		return nil, err
	case s.Unread != nil && !outlives && place == Archive:
		return nil, cli.WithHint(s.Unread, "to do without EC2, give the group the tag ETCD_APPLIANCE_ARCHIVE with the archive's URL, such as s3://my-backups/prod")
	case s.Unread != nil && !outlives:
		return nil, s.Unread
	case s.Group == "" && !outlives:
		return nil, cli.WithHint(s.Missing(), cmp.Or(c.spec.IfMissing, cli.HintOf(s.Missing())))
	case instance != "" && !s.Runs(instance):
		return nil, cli.WithHint(fmt.Errorf("%s has no running instance %q", c.Name, instance), "use one of "+strings.Join(s.Instances(), ", "))
	case instance != "":
		return c.Unreachable(ctx), nil
	case (place == Members || place == Host) && !hasInstances:
		return nil, cli.WithHint(fmt.Errorf("%s has no running instances", s.Group), "etcd-appliance events shows what happened")
	case place == LogGroup && !outlives && hasInstances:
		return cluster.ErrNoLogGroup, nil
	case place == Host:
		return errors.New("this command requires access to an instance's disk"), nil
	case place == Members:
		return c.Unreachable(ctx), nil
	}
	return nil, nil
}
