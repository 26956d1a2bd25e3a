package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
)

// Target is the cluster of a command, as its flags and this machine name it.
type Target struct {
	// Stack is nil without --stack, and on an instance of that stack.
	Stack *Stack

	config config.Config
	err    error
}

// Here returns the cluster that the flags and the daemon of this machine name.
func Here(flags *pflag.FlagSet) *Target {
	t := &Target{}
	t.config, t.err = config.Of(flags)
	return t
}

// Find returns a cluster by the name of its CloudFormation stack, its own name, or its group's. If the
// group no longer exists, former returns what is known of it.
func Find(ctx context.Context, name string, flags *pflag.FlagSet, former func(context.Context, *Stack)) (*Target, error) {
	if _, err := config.ParseGroup(name); err != nil {
		return nil, cli.UsageError(cli.WithHint(fmt.Errorf("the stack %q %w", name, err), cli.HintOf(err)))
	}
	t := Here(flags) // the settings may be another cluster's, and need not be valid
	s, err := findStack(ctx, name, &t.config)
	if s == nil {
		return t, err
	}
	if t.Stack = s; s.Group == "" {
		former(ctx, s)
	}
	t.config, t.err = config.Stack{Name: name, Variables: s.Variables}.Read(flags)
	return t, nil
}

// Config returns the settings of the cluster's daemons, unless a flag overrides them. With an error it
// returns what is known without the file that cannot be read.
func (t *Target) Config() (config.Config, error) {
	if t.err != nil {
		return t.config, cli.UsageError(t.err)
	}
	return t.config, nil
}

// GroupConfig is [Target.Config] for a command that needs the group.
func (t *Target) GroupConfig(ctx context.Context) (config.Config, error) {
	c, err := t.Config()
	if err == nil {
		err = NeedGroup(ctx, &c)
	}
	return c, err
}

// NeedGroup is [FindGroup], and returns a usage error if there is none.
func NeedGroup(ctx context.Context, c *config.Config) error {
	err := FindGroup(ctx, c)
	if err == nil && c.Group == "" {
		err = cli.WithHint(errors.New("no auto-scaling group specified"), "specify the cluster with --stack, or the group with --group")
	}
	if err != nil {
		return cli.UsageError(err)
	}
	return nil
}

// IsInstance reports whether the member of this machine has an instance ID.
func (t *Target) IsInstance(id string) bool {
	return t.Stack == nil && datadir.Peek(t.config.DataDir).Inspect().Name == id
}

// Archive opens the archive that the argument names, or the cluster's.
func (t *Target) Archive(ctx context.Context, args []string) (*archive.Bucket, error) {
	if len(args) > 0 {
		return connect.ExistingArchive(ctx, args[0], t.config.ArchiveKey)
	}
	c, err := t.Config()
	if err != nil {
		return nil, err
	}
	if c.Archive == "" {
		return nil, cli.WithHint(errors.New("the archive URL is required"),
			"add a URL such as s3://my-backups/prod, use a --stack with an archive, or run this on an instance whose daemon has --archive")
	}
	return connect.ExistingArchive(ctx, c.Archive, c.ArchiveKey)
}

// Live returns the cluster of the archive that [Target.Archive] opens, if it is this instance's.
func (t *Target) Live(args []string) archive.Etcd {
	if len(args) > 0 || t.err != nil {
		return nil
	}
	return EtcdHere(&t.config)
}
