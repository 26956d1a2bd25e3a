package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/preflight"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/data/migrate"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv2"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// newPreflightCommand checks what could prevent an upgrade.
func newPreflightCommand() *cobra.Command {
	var o cluster.Flags
	var ca cluster.ExistingCA
	var to, nameserver string
	cmd := builder.New(&cobra.Command{
		Use:   "preflight {--to X.Y | --join HOSTS}",
		Short: "check a running cluster before an upgrade or a migration",
		Long: `Check that a cluster is ready for an upgrade or a migration. Each check prints
pass, warn or FAIL, with how to fix a problem. The exit code is 1 if a check
fails.

Before an upgrade, use --to. The command checks the members, the Auto Scaling
group, the installed etcd versions and the daemon's settings.

Before you migrate an existing cluster, use --join on one of its machines. The
command checks versions, certificates, data, settings and the network, and
prints the parameters for create.

It changes no data. To test permissions, it sets the group's unused tag
etcd-preflight, and writes a small object to the archive. On an instance, it
also measures the disk for half a second.`,
		Example: "  etcd-appliance preflight prod --to 3.7\n  etcd-appliance preflight --join 10.0.0.5 --ca-cert ca.crt --ca-key ca.key",
	}, command.Spec{
		Needs: command.Members, Credentials: command.Instance, Lists: true, HasNoData: true,
		When: func(c *command.Call, spec *command.Spec) {
			if !c.Command.Flags().Changed("to") { // the route is one of its checks
				spec.Needs = command.AWS
			}
		},
	}, func(ctx context.Context, call *command.Call) error {
		if !call.Command.Flags().Changed("to") {
			return preflightJoin(ctx, call, &o, &ca)
		}
		minor, err := config.ParseMinor(to)
		if err != nil {
			return cli.UsageError(cli.WithHint(fmt.Errorf("flag --to: %q %w", to, err), cli.HintOf(err)))
		}
		c, err := o.Config(call.Target)
		seen := preflight.Seen{To: minor, Group: c.Group, EtcdDir: c.EtcdDir, Args: c.EtcdArgs, ConfigErr: err}
		if err != nil {
			seen.ServerErr = err
		} else {
			lookForServers(&c, &seen)
		}
		tls, err := cluster.ClientTLS(ctx, &c)
		if err != nil {
			return cli.UsageError(err)
		}
		members, err := o.Members(&c)
		if err != nil {
			return err
		}
		if seen.Archive = c.Archive; seen.Archive != "" {
			seen.ArchiveErr = tryArchive(ctx, &c)
			seen.ArchiveFix = cli.HintOf(seen.ArchiveErr)
		}
		if c.HasAuthority() {
			seen.Authority, seen.AuthorityErr = c.TLS.AuthorityKey, trySigning(ctx, &c)
			seen.AuthorityFix = cli.HintOf(seen.AuthorityErr)
		}
		if _, err := os.Stat(c.DataDir); err == nil {
			seen.Write, seen.WriteMost, seen.WriteErr = preflight.WriteTimes(c.DataDir)
		}
		lookAtMembers(ctx, members, &c, tls, &seen)
		_ = cluster.NameZone(ctx, &c) // else the names are not checked
		lookUp(ctx, &c, nameserver, tls, &seen)
		seen.AccessFix = cluster.AccessHint(ctx, errors.Join(seen.ListErr, seen.LockErr), "", members...)
		return preflight.Report(call.Out, preflight.Checks(&seen), call.JSON)
	})
	o.Add(cmd.Flags(), config.Usage{"etcd-dir", "directory that contains X.Y/etcd"}, config.Usage{"group", "Auto Scaling group (default: that of a member's instance)"}, config.Usage{"archive", "location of the archive to check"},
		migrate.JoinUsage, migrate.PeerPortUsage)
	cmd.Flags().StringVar(&to, "to", "", "minor `version` to upgrade to, such as 3.7")
	cluster.AddNameserver(cmd.Flags(), &nameserver)
	ca.Add(cmd.Flags())
	return cmd
}

func preflightJoin(ctx context.Context, call *command.Call, o *cluster.Flags, ca *cluster.ExistingCA) error {
	c, err := o.Config(call.Target)
	if err != nil {
		return err
	}
	if len(c.Join) == 0 {
		return cli.UsageError(cli.WithHint(errors.New(`required flag "to" not set`), "use --to X.Y before an upgrade, or --join HOSTS before a migration"))
	}
	checks, err := migrate.Check(ctx, call.Stack, &c, ca)
	if err != nil {
		return err
	}
	return preflight.Report(call.Out, checks, call.JSON)
}

func lookAtMembers(ctx context.Context, endpoints []string, c *config.Config, tls *tls.Config, seen *preflight.Seen) {
	etcd, closeEtcd := connect.Etcd(tlsfiles.Fixed(tls))
	defer closeEtcd()
	direct := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: tls}} // without a proxy, like the daemon
	sources := preflight.Sources{
		Etcd: lookedAt{etcd}, AutoScaling: &awsclient.Clients{}, OtherRegions: otherRegionsOf(ctx, c), Tag: tryTag, HTTP: direct, Endpoints: endpoints, DataDir: datadir.Peek(c.DataDir).EtcdDir(),
	}
	sources.Look(ctx, seen)
}

// lookUp finds the members by DNS, as a client of etcd does.
func lookUp(ctx context.Context, c *config.Config, nameserver string, tls *tls.Config, seen *preflight.Seen) {
	name := cmp.Or(c.ClusterName, seen.Group)
	if c.HostedZone == "" || effects.IsZoneID(c.HostedZone) || name == "" {
		return
	}
	seen.Name = name + "." + c.HostedZone
	if nameserver, seen.PublishedErr = cluster.Nameserver(nameserver); seen.PublishedErr != nil {
		return
	}
	watcher := clusterview.New(clusterview.Target{DNS: nameserver, Cluster: name, Zone: c.HostedZone, TLS: tls})
	defer watcher.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	seen.Published, seen.PublishedErr = watcher.ClientURLs(ctx)
}

// tryTag sets a tag of a group, since Auto Scaling has no other way to test the permission.
func tryTag(ctx context.Context, group string) error {
	groups, err := cluster.OpenGroups(ctx, group, nil)
	if err != nil {
		return err
	}
	return groups.Tag(ctx, map[string]string{"etcd-preflight": time.Now().UTC().Format(time.RFC3339)})
}

// auth is a request of both clients that the daemon does not use.
type auth interface {
	Auth(ctx context.Context, endpoints []string) (states.Fact, error)
}

var (
	_ auth = (*etcdv2.Etcd)(nil)
	_ auth = (*etcdv3.Etcd)(nil)
)

// lookedAt is the client of preflight, for clusters of any version.
type lookedAt struct{ *effects.AutoAPI }

// Auth reports whether authentication is enabled, in the API version of the cluster.
func (l lookedAt) Auth(ctx context.Context, endpoints []string) (states.Fact, error) {
	return l.Client(ctx, endpoints...).(auth).Auth(ctx, endpoints)
}

// otherRegionsOf returns the clients of the active regions, except the local region. The environment or the metadata service names that one.
func otherRegionsOf(ctx context.Context, c *config.Config) []effects.Region {
	if len(c.ActiveRegions) < 2 {
		return nil
	}
	here, err := awsclient.Settings(ctx)
	if err != nil {
		return nil // the request to this region fails too, and returns the cause
	}
	return slices.DeleteFunc(connect.Regions(c, nil), func(r effects.Region) bool { return r.Name == here.Region })
}

// trySigning has the authority key sign a certificate that is not used.
func trySigning(ctx context.Context, c *config.Config) error {
	key, err := connect.Key(ctx, c.TLS.SigningKey())
	if err == nil {
		_, err = key.CA(ctx, "preflight", authority.ForClients)
	}
	return connect.ExplainKey(err)
}

func tryArchive(ctx context.Context, c *config.Config) error {
	store, err := connect.Archive(ctx, c.Archive, c.ArchiveKey)
	if err != nil {
		return err
	}
	return cluster.CheckArchive(ctx, store)
}

// lookForServers finds the installed servers and their versions, like the daemon.
func lookForServers(c *config.Config, seen *preflight.Seen) {
	var releases etcdproc.Releases
	if seen.Servers, seen.ServerErr = c.Servers(); seen.ServerErr == nil {
		seen.Patches, _ = releases.Of(c.EtcdDir, seen.Servers)
	}
}
