package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/preflight"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/data/migrate"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
)

func newMigrateTrustCommand() *cobra.Command {
	var ca cluster.ExistingCA
	cmd := builder.New(&cobra.Command{
		Use:   "trust --ca-cert FILE --ca-key FILE",
		Short: "make the existing cluster and the group trust each other",
		Long: `Let the group's instances join an existing cluster that uses TLS. The command
runs the checks of preflight, and signs the group's CA with the existing
cluster's CA. It does not prompt. No existing member restarts, and clients keep
their certificates.

Run it on one of the old machines, with credentials that may sign with the
group's CA key and write to its archive. The old CA's private key does not leave
this machine.`,
		Example: "  etcd-appliance migrate trust prod --ca-cert ca.crt --ca-key ca.key",
	}, command.Spec{Changes: command.NoPrompt}, func(ctx context.Context, call *command.Call) error {
		c, key, err := openCAKey(ctx, call)
		if err != nil {
			return err
		}
		if len(c.Join) == 0 || c.Archive == "" {
			return cli.UsageError(cli.WithHint(errors.New("the group needs the settings --join and --archive"), "see "+docs.Pages+"migrate.md"))
		}
		trust, err := crossSign(key, c.ClusterName, &ca)
		if err != nil {
			return err
		}
		checks, err := migrate.Check(ctx, call.Cluster, &c, &ca)
		if err != nil {
			return err
		}
		if err := preflight.Report(call.Out, checks, false); err != nil {
			return fmt.Errorf("%w: nothing was changed", err)
		}
		if call.StopsAt("Signs", "the group's CA, so that the existing cluster and the group trust each other, and the instances join") {
			return nil
		}
		if err := connect.CrossTrustIn(c.Archive).Write(ctx, c.ArchiveKey, key, c.ClusterName, trust); err != nil {
			return err
		}
		fmt.Fprintln(call.Out, "The instances now join. Some wait, so that the old members keep a quorum of their own. Follow them with etcd-appliance status --watch")
		return nil
	})
	cluster.AddMembers(cmd.Flags(), migrate.JoinUsage, migrate.PeerPortUsage, config.Usage{"archive", "the group's archive"})
	ca.Add(cmd.Flags())
	return cmd
}

// openCAKey returns the settings, with the cluster name that is part of the CAs' names, and the key.
func openCAKey(ctx context.Context, call *command.Call) (config.Config, *authority.Key, error) {
	c, err := call.MemberConfig()
	if c.ClusterName = cmp.Or(c.ClusterName, c.Group); err == nil && c.ClusterName == "" {
		err = cli.WithHint(errors.New("no cluster is given"), "name it with --stack, or with --cluster-name and --authority-key")
	}
	if err != nil {
		return c, nil, cli.UsageError(err)
	}
	key, err := connect.Key(ctx, c.TLS.SigningKey())
	return c, key, err
}

func crossSign(key *authority.Key, name string, ca *cluster.ExistingCA) (authority.CrossTrust, error) {
	trust := authority.CrossTrust{}
	for _, use := range []authority.Use{authority.ForClients, authority.ForPeers} {
		existing, err := ca.Load(use)
		if err != nil {
			return nil, err
		}
		if trust[use], err = key.CrossSign(name, use, existing); err != nil {
			return nil, err
		}
	}
	return trust, nil
}

// externalLife gives operators the time to replace the CA of a cluster that has moved out.
const externalLife = 365 * 24 * time.Hour

func newMigrateCertCommand() *cobra.Command {
	var dir string
	cmd := builder.New(&cobra.Command{
		Use:   "cert HOST...",
		Short: "create the certificates of an external member, to move out",
		Long: `Create the TLS files for a member outside the group, so that you can move the
cluster out. Give all IP addresses and DNS names of one machine.

The command writes a private key, a server certificate, a peer certificate and
two CA certificates to --dir, and prints the environment variables for etcd. The
certificates are valid for a year. Protect the files: a peer certificate grants
full access to the cluster.`,
		Example: "  etcd-appliance migrate cert --stack prod --dir /etc/etcd/pki 10.0.0.5",
		Args:    cobra.MinimumNArgs(1),
	}, command.Spec{Changes: command.NoPrompt, Prints: command.Script}, func(ctx context.Context, call *command.Call) error {
		hosts, err := config.ParseJoin(strings.Join(call.Args, ","))
		if err != nil {
			return cli.UsageError(cli.WithHint(fmt.Errorf("the command line %w", err), cli.HintOf(err)))
		}
		c, key, err := openCAKey(ctx, call)
		if err != nil {
			return err
		}
		if call.StopsAt("Issues", fmt.Sprintf("certificates for %s with full access for a year, in %s", strings.Join(hosts, ", "), dir)) {
			return nil
		}
		if err := issueExternal(ctx, key, c.ClusterName, hosts, dir); err != nil {
			return connect.ExplainKey(err)
		}
		fmt.Fprintf(call.Out, `ETCD_CERT_FILE=%[1]s/clients.pem
ETCD_KEY_FILE=%[1]s/member.key
ETCD_TRUSTED_CA_FILE=%[1]s/clients-ca.pem
ETCD_CLIENT_CERT_AUTH=true
ETCD_PEER_CERT_FILE=%[1]s/peers.pem
ETCD_PEER_KEY_FILE=%[1]s/member.key
ETCD_PEER_TRUSTED_CA_FILE=%[1]s/peers-ca.pem
ETCD_PEER_CLIENT_CERT_AUTH=true
`, cli.Quote(dir))
		return nil
	})
	cluster.AddMembers(cmd.Flags())
	cmd.Flags().StringVar(&dir, "dir", ".", "`directory` for the files")
	return cmd
}

func issueExternal(ctx context.Context, key *authority.Key, name string, hosts []string, dir string) error {
	leaf := &authority.Leaf{Owner: "an external member", Life: externalLife}
	for _, host := range hosts {
		if address := net.ParseIP(host); address != nil {
			leaf.Addresses = append(leaf.Addresses, address)
		} else {
			leaf.Names = append(leaf.Names, host)
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	private, err := authority.PrivateKey(filepath.Join(dir, "member.key"))
	if err != nil {
		return err
	}
	for _, use := range []authority.Use{authority.ForClients, authority.ForPeers} {
		ca, err := key.CA(ctx, name, use)
		if err != nil {
			return err
		}
		certificate, err := key.Issue(ctx, ca, private.Public(), leaf)
		if err != nil {
			return err
		}
		file := filepath.Join(dir, string(use))
		err = errors.Join(datadir.WriteFile(file+"-ca.pem", authority.PEM(ca)), datadir.WriteFile(file+".pem", authority.PEM(certificate)))
		if err != nil {
			return err
		}
	}
	return nil
}
