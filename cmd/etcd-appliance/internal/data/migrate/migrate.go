// Package migrate connects the operations that end a migration with AWS, etcd and a terminal.
package migrate

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

// Command is one run of migrate commit, finish or leave.
type Command struct {
	Config     *config.Config
	Cluster    *cluster.Cluster
	CA         *cluster.ExistingCA
	NeedsGroup bool
	Terminal   *ui.Terminal
}

// Run gives an operation its ports, and runs it.
func (c *Command) Run(
	ctx context.Context, m operation.Migrate, run func(*operation.Migrate, context.Context) (operation.Outcome, error),
) (outcome operation.Outcome, err error) {
	if m.Group, err = c.group(ctx); err != nil {
		return outcome, err
	}
	settings, err := c.tls(ctx)
	if err != nil {
		return outcome, err
	}
	endpoints, err := c.Cluster.Members()
	if m.Group == nil && len(c.Config.Join) > 0 && len(c.Cluster.Endpoints()) == 0 {
		endpoints = nil // those of etcdctl may be another cluster's
	}
	if endpoints = append(endpoints, ClientURLs(c.Config, settings != nil, c.Config.Join...)...); len(endpoints) == 0 {
		return outcome, err
	}
	etcd := c.Cluster.Dial(settings)
	m.Clock, m.Parallel, m.Person = archive.SystemClock{}, clusterview.Parallel, c.Terminal
	m.Yes, m.Show = c.Terminal.Yes, c.Terminal.ShowLine
	m.OnConfirmed = func() { c.Terminal.Stops() }
	ui.WaitsFor(ctx, "the members of the migration")
	m.Cluster = effects.NewMigration(effects.Options{Etcd: etcd, Now: time.Now, WithTimeout: context.WithTimeout, Parallel: m.Parallel}, endpoints)
	m.Join, m.Metrics, m.Archived = c.Config.Join, etcd.Web.Metrics, c.Config.Archive != ""
	if c.NeedsGroup {
		if claim, err := c.Cluster.Claim(ctx); err == nil {
			m.ReadClaim = claim.ReadClaim
		}
	}
	m.Serves = func(ctx context.Context, host string) bool {
		return clusterview.Probe(ctx, etcd, clusterview.At(ClientURLs(c.Config, settings != nil, host)...))[0].Status.Leader != 0
	}
	outcome, err = run(&m, ctx)
	return outcome, c.explain(ctx, err, endpoints)
}

// ClientURLs returns the client URLs of members at hosts.
func ClientURLs(c *config.Config, encrypted bool, hosts ...string) (urls []string) {
	scheme := "http://"
	if encrypted {
		scheme = "https://"
	}
	for _, host := range hosts {
		urls = append(urls, scheme+net.JoinHostPort(host, strconv.Itoa(c.ClientPort)))
	}
	return urls
}

func (c *Command) tls(ctx context.Context) (*tls.Config, error) {
	if c.CA.IsGiven() {
		return c.CA.Trial(authority.ForClients)
	}
	return cluster.ClientTLS(ctx, c.Config)
}

// group returns nil if none is named, and none is needed.
func (c *Command) group(ctx context.Context) (operation.MigratingGroup, error) {
	switch name, err := c.Cluster.FindGroup(ctx); {
	case err != nil:
		return nil, err
	case name == "" && c.NeedsGroup:
		return nil, cli.UsageError(cli.WithHint(errors.New("no group is given"), "name it with --stack or --group"))
	case name == "":
		return nil, nil
	case len(c.Config.ActiveRegions) > 1:
		return nil, cli.WithHint(errors.New("the cluster spans several regions"), "migrate with a group in one region")
	}
	groups, err := c.Cluster.Groups(ctx)
	return group{groups, c.Config}, err
}

func (c *Command) explain(ctx context.Context, err error, endpoints []string) error {
	refusal, refused := errors.AsType[*operation.Refusal](err)
	switch {
	case !refused || cli.HintOf(err) != "":
		return err
	case errors.Is(err, effects.ErrTLS) && len(c.Config.Join) == 0 && c.Config.HasAuthority():
		return cli.WithHint(err, "if the migration is not finished, set --join (Join of the stack) again: without it, the old members' CA is unknown")
	}
	return cli.WithHint(err, cluster.AccessHint(ctx, err, refusal.Hint, endpoints...))
}
