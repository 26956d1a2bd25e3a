package main

import (
	"context"
	"fmt"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
)

// certificateFlags are the flags of cert.
type certificateFlags struct {
	access.Certificate
	noUser bool
	every  time.Duration // between two renewals; 0: the command ends
}

// newCertCommand creates a client's certificate.
func newCertCommand() *cobra.Command {
	var f certificateFlags
	cmd := command.New(&cobra.Command{
		Use:   "cert {--user NAME | --no-user}",
		Short: "issue or renew a client certificate",
		Long: `Issue a client certificate for a cluster that uses --authority-key, and print
the connection settings. Run the command again to renew it. The private key is
reused, so clients can reload the certificate at any time.

If etcd authentication is enabled, the certificate authenticates the client as
the user NAME. Use --no-user for clients that authenticate with a password.

Applications use --from to request a 24-hour certificate from a member. Their
IAM role must first be allowed with etcd-appliance allow.

Without --from, the command requires the kms:Sign permission. Anyone with that
permission can issue a certificate for any user, including root. etcd accepts a
certificate until it expires.`,
		Example: "  etcd-appliance cert prod --user app\n" +
			"  etcd-appliance cert --user app --from prod.etcd-prod.internal --authority-key alias/etcd-prod",
	}, command.Spec{
		Prints: command.Script, When: func(_ *command.Call, spec *command.Spec) { spec.Endless = f.every != 0 },
	}, func(ctx context.Context, call *command.Call) error {
		if err := f.Check(); err != nil {
			return err
		}
		if f.every != 0 && (f.From == "" || f.every < time.Second || f.every > issuer.Life/2) {
			return cli.UsageError(cli.WithHint(fmt.Errorf("flag --every: %s is out of range, or --from is missing", f.every), "use --from and an interval of at most 12h: the cluster issues 24-hour certificates"))
		}
		c, err := call.Config()
		if err != nil {
			return err
		}
		if err := f.Create(ctx, &c, call.Out); err != nil || f.every == 0 {
			return err
		}
		f.keep(ctx, &c, cli.NewLogger("auto", "info", call.Err))
		return nil
	})
	flags := cmd.Flags()
	flags.StringVar(&f.User, "user", "", "etcd user (the certificate's common name)")
	flags.StringVar(&f.From, "from", "", "request the certificate from this cluster (HOST or HOST:PORT) using your IAM role")
	config.DurationVar(flags, &f.every, "every", 0, "with --from: keep running, and renew the certificate at this interval, such as 8h")
	flags.BoolVar(&f.noUser, "no-user", false, "omit the user, for password authentication or when authentication is disabled")
	flags.StringVar(&f.Dir, "dir", ".", "output directory")
	flags.IntVar(&f.Days, "days", 90, "validity period in days")
	cli.NamesCluster.Set(flags, "from")
	config.AddSettings(flags, []config.Usage{
		{"authority-key", "KMS key that signs the cluster's certificates"},
		{"cluster-name", "cluster name"},
		{"hosted-zone", "hosted zone of the cluster, for the printed address"},
		{"trusted-ca-file", "with --from: CA certificate of the cluster, instead of --authority-key"},
		{"config", "the daemon's configuration file"},
	}...)
	cmd.MarkFlagsMutuallyExclusive("user", "no-user")
	cmd.MarkFlagsMutuallyExclusive("from", "no-user")
	cmd.MarkFlagsMutuallyExclusive("from", "days")
	cmd.MarkFlagsOneRequired("user", "no-user")
	return cmd
}

// keep renews the certificate until ctx ends.
func (f *certificateFlags) keep(ctx context.Context, c *config.Config, log zerolog.Logger) {
	for wait := f.every; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		certificate, err := f.Write(ctx, c)
		if err != nil {
			wait = min(f.every, time.Minute)
			log.Error().Err(err).Str("hint", cli.HintOf(err)).Dur("retry_in", wait).Msg("cannot renew the certificate")
			continue
		}
		wait = f.every
		log.Info().Time("not_after", certificate.NotAfter).Msg("renewed the certificate")
	}
}
