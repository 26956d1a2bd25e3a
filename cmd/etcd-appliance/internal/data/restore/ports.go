// Package restore connects the operations that replace a cluster with this machine and its terminal.
package restore

import (
	"context"
	"crypto/tls"
	"errors"
	"os/signal"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/files"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/peerport"
)

// Command is one run of restore --cluster or recover.
type Command struct {
	Cluster *cluster.Cluster
	Version string // of this program
	// AbandonSilent is passed on to [operation.Ports].
	AbandonSilent bool
	Terminal      *ui.Terminal
	// Stream is the snapshot of a restore, if its location is a pipe. The restore closes it.
	Stream *files.Input

	config *config.Config
	name   string // of the cluster
}

// AddFlags adds the flag of both commands.
func (c *Command) AddFlags(flags *pflag.FlagSet) {
	flags.BoolVar(&c.AbandonSilent, "abandon-unreachable", false, "continue even if unreachable members may still serve clients; their later writes are lost")
}

// Open takes the cluster and the terminal from a call.
func (c *Command) Open(call *command.Call) {
	c.Cluster = call.Cluster
	c.Version = call.Version()
	c.Terminal = call.Terminal
}

// Recover runs [operation.Recover].
func (c *Command) Recover(ctx context.Context) (operation.Outcome, error) {
	settings, err := c.Cluster.Config()
	if err != nil {
		return operation.Outcome{}, err
	}
	c.config = &settings
	if c.name, err = c.Cluster.ClusterName(ctx); err != nil {
		return operation.Outcome{}, err
	}
	members, err := cluster.MembersTLS(ctx, c.config)
	if err != nil {
		return operation.Outcome{}, cli.UsageError(err)
	}
	return c.run(ctx, members, func(ctx context.Context, p operation.Ports, _ *host) (operation.Outcome, error) {
		return operation.Recover(ctx, p, c.Terminal.Yes)
	})
}

// Restore runs [operation.Restore]. The location names a snapshot or another archive, or is empty.
func (c *Command) Restore(ctx context.Context, q operation.RestoreRequest, location string) (operation.Outcome, error) {
	members, _ := cluster.MembersTLS(ctx, c.config) // without them, the members only take longer to stop
	q.Yes = c.Terminal.Yes
	if c.Stream != nil {
		defer c.Stream.Close()
		location = c.Stream.Name
	}
	return c.run(ctx, members, func(ctx context.Context, p operation.Ports, h *host) (operation.Outcome, error) {
		if location == "" || sameArchive(location, c.config.Archive) {
			return operation.Restore(ctx, p, q)
		}
		if q.Kept {
			return operation.Outcome{}, cli.UsageError(errors.New("--kept restores local data and cannot be combined with a URL"))
		}
		b := &backup{host: h, location: location, stream: c.Stream, hasTarget: q.Target != archive.Target{}, progress: p.Person.Progress}
		q.Backup, q.BackupID = b.open, b.id()
		q.MayDiffer = q.MayDiffer || cluster.IsURL(location) && !b.hasTarget
		outcome, err := operation.Restore(ctx, p, q)
		return outcome, b.explain(err)
	})
}

func (c *Command) run(ctx context.Context, members *tls.Config, do func(context.Context, operation.Ports, *host) (operation.Outcome, error)) (operation.Outcome, error) {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGHUP) // staged data is deleted if the terminal closes
	defer stop()
	claim, err := connect.Claim(c.config, c.name)
	if err != nil {
		return operation.Outcome{}, err
	}
	etcd := c.Cluster.Dial(members)
	h := &host{cluster: c.Cluster, config: c.config, version: c.Version, dir: datadir.Peek(c.config.DataDir)}
	peers, disk := peerport.New(peerport.Config{Port: c.config.PeerPort, TLS: c.config.TLS.LatePeer()}), h.Disk()
	peers.PermitHTTP(c.config.HasAuthority() && disk.Encryption.PlainClients())
	terminal := &person{c.Terminal, ui.Progress(ctx), func(what string) { ui.WaitsFor(ctx, what) }}
	p := operation.Ports{
		Name: c.name, PeerPort: c.config.PeerPort, PeerTLS: c.config.TLS.Peers.Cert != "",
		Claim: claim, Regions: connect.Regions(c.config, nil), AllRegions: len(c.config.ActiveRegions) > 0, AbandonSilent: c.AbandonSilent,
		Etcd: etcd, Peers: peers, Copies: h.copies, Host: h, Person: terminal, Clock: archive.SystemClock{}, Parallel: clusterview.Parallel,
		ClientURL: func(address string) string { return cluster.ClientURL(c.config, address) },
	}
	if p.Regions == nil {
		here := &awsclient.Clients{}
		p.Regions = []effects.Region{{EC2: here, AutoScaling: here}}
	}
	if c.config.Archive != "" {
		p.Archive = connect.LateArchive(c.config.Archive, c.config.ArchiveKey)
	}
	outcome, err := do(ctx, p, h)
	return outcome, explain(ctx, err)
}

// explain gives an error the most specific hint.
func explain(ctx context.Context, err error) error {
	var refusal *operation.Refusal
	if err == nil || cli.HintOf(err) != "" {
		return err
	}
	if !errors.As(err, &refusal) || refusal.Hint == "" {
		return cluster.ExplainArchive(err)
	}
	return cli.WithHint(err, cluster.AccessHint(ctx, err, refusal.Hint, refusal.Silent...))
}
