package main

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
)

// certificateFlags are the flags of cert.
type certificateFlags struct {
	access.Certificate
	days      int
	every     time.Duration // between two renewals; 0: the command ends
	installs  bool
	installed access.Installation
}

// newCertCommand creates a client's certificate.
func newCertCommand() *cobra.Command {
	var f certificateFlags
	cmd := builder.New(&cobra.Command{
		Use:   "cert {--user NAME | --no-user}",
		Short: "issue or renew a client certificate",
		Long: `Get a client certificate, and print the settings with which to connect. The
command writes ca.pem, NAME.pem and NAME.key to --dir. With --no-user, NAME is
client. Run the command again to renew the certificate. The private key stays
the same, so clients can reload the files at any time.

On an application's machine, use --from. The cluster then issues the certificate
to the machine's IAM role, which admit --role must have allowed. Add --install
for a systemd timer that renews it. In a container, use --every instead.

As an operator, name the cluster instead. This needs the permission kms:Sign on
the CA key. Anyone with that permission can issue a certificate for any user,
including root.

With authentication enabled, the certificate logs the client in as the etcd user
NAME, which admit must have created. Use --no-user for clients that log in with
a password.`,
		Example: "  etcd-appliance cert prod --user app\n" +
			"  etcd-appliance cert --user app --from prod.etcd-prod.internal --authority-key alias/etcd-prod --dir /etc/app --install",
	}, command.Spec{
		Prints: command.Script, Lists: true, When: func(_ *command.Call, spec *command.Spec) { spec.Endless = f.every != 0 },
	}, f.run)
	flags := cmd.Flags()
	flags.StringVar(&f.User, "user", "", "`name` of the etcd user, which becomes the certificate's common name")
	flags.StringVar(&f.From, "from", "", "request the certificate from the cluster at this `host` or host:port, using this machine's IAM role")
	flags.BoolVar(&f.installs, "install", false, "with --from: also install and start a systemd timer that renews the certificate")
	flags.StringVar(&f.Owner, "owner", "", "`user` that owns the certificate and its key, or user:group to let that group read them too")
	flags.BoolVar(&f.KeepsOwner, "keep-owner", false, "apply --owner only to files that do not exist yet, as a renewal does")
	flags.StringVar(&f.installed.Timer.Restart, "restart", "", "with --install: systemd `unit` to restart after each renewal")
	flags.StringVar(&f.installed.UnitDir, "unit-dir", "/etc/systemd/system", "with --install: directory of the units")
	_ = flags.MarkHidden("unit-dir") // the flag exists
	config.DurationVar(flags, &f.every, "every", 0, "with --from: keep running, and renew the certificate at this interval of at most 12h (default: run once)")
	flags.BoolVar(&f.NoUser, "no-user", false, "omit the user, for password authentication or when authentication is disabled")
	flags.StringVar(&f.Dir, "dir", ".", "`directory` for the certificate files")
	flags.IntVar(&f.days, "days", 90, "without --from: `number` of days for which the certificate is valid (default: 90; for root, 1)")
	cli.NamesCluster.Set(flags, "from")
	cli.Selects.Set(flags, "owner", "restart", "unit-dir")
	cluster.AddMembers(flags, config.Usage{"hosted-zone", "hosted zone of the cluster, for the printed address"})
	flags.Lookup("trusted-ca-file").Usage = "with --from: CA certificate of the cluster, instead of --authority-key"
	cmd.MarkFlagsMutuallyExclusive("user", "no-user")
	cmd.MarkFlagsMutuallyExclusive("from", "days")
	cmd.MarkFlagsMutuallyExclusive("install", "every")
	cmd.MarkFlagsMutuallyExclusive("json", "every")
	cmd.MarkFlagsOneRequired("user", "no-user")
	return cmd
}

func (f *certificateFlags) run(ctx context.Context, call *command.Call) error {
	if !call.JSON {
		return f.write(ctx, call)
	}
	out := call.Out
	call.Out = call.Err
	if err := f.write(ctx, call); err != nil {
		return err
	}
	call.Out = out
	return call.PrintJSON(f.Written)
}

func (f *certificateFlags) write(ctx context.Context, call *command.Call) error {
	var badDays error
	if call.Command.Flags().Changed("days") {
		badDays = f.SetDays(f.days)
	}
	if err := cmp.Or(badDays, f.Check(), f.checkRenewal()); err != nil {
		return err
	}
	c, err := call.Config()
	if err != nil {
		return err
	}
	if f.installs {
		return f.install(ctx, call, &c)
	}
	isSignedForApplication := f.From == "" && f.User != grants.Root // a member checks and records what it signs
	if isSignedForApplication && f.User != "" {
		admission, failure := askIfNamed(ctx, call, access.AdmissionOf(f.User, call.Cluster))
		if err := f.UseAdmission(call.Out, admission, failure); err != nil {
			return err
		}
	}
	certificate, err := f.Create(ctx, &c, call.Out)
	switch {
	case err != nil:
		return err
	case f.every != 0:
		f.keep(ctx, &c, certificate, cli.NewLogger("auto", "info", call.Err))
	case f.From == "":
		f.record(ctx, call, c.LogGroup, certificate)
	}
	return nil
}

// record tells the events and the cluster of a certificate that this command has signed.
func (f *certificateFlags) record(ctx context.Context, call *command.Call, logGroup string, c *x509.Certificate) {
	record := f.Record(c)
	call.RecordAlone(ctx, logGroup, fmt.Sprintf("signed a certificate for %s that is valid until %s UTC", record.User, ui.UTC(c.NotAfter)))
	_, failure := askIfNamed(ctx, call, access.Recording(&record, call.Cluster))
	switch {
	case f.User != grants.Root:
		access.RemarkOnRecord(call.Out, failure)
	case failure != nil && call.NamesMembers():
		call.Note("warning: etcd-appliance apps will not list this certificate: %v", failure)
	}
}

func (f *certificateFlags) checkRenewal() error {
	switch {
	case f.every != 0 && (f.From == "" || f.every < time.Second || f.every > issuer.Life/2):
		return cli.UsageError(cli.WithHint(fmt.Errorf("flag --every: %s is out of range, or --from is missing", f.every), "use --from and an interval of at most 12h"))
	case f.installs && f.From == "":
		return cli.UsageError(cli.WithHint(errors.New("--install requires --from"), "run etcd-appliance admit with --role, which prints the whole command"))
	case !f.installs && f.installed.Timer.Restart != "":
		return cli.UsageError(errors.New("--restart requires --install"))
	}
	return nil
}

// install gives the timer the flags of this call.
func (f *certificateFlags) install(ctx context.Context, call *command.Call, c *config.Config) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	t := &f.installed.Timer
	t.Program, t.User, t.From, t.Dir = program, f.User, f.From, absolute(f.Dir)
	t.Owner = f.Owner
	t.Region = call.Flag("region")
	if _, isGiven := c.Sources["trusted-ca-file"]; isGiven {
		t.CA = absolute(c.TLS.Clients.CA)
	} else {
		t.AuthorityKey = c.TLS.SigningKey()
	}
	if err := t.Check(); err != nil {
		return err
	}
	f.installed.Certificate = &f.Certificate
	return f.installed.Install(ctx, c, call.Out)
}

// absolute leaves a path relative if the working directory is unknown, which the timer's check refuses.
func absolute(path string) string {
	whole, _ := filepath.Abs(path)
	return cmp.Or(whole, path)
}

// askIfNamed runs a query, if this call names a way to the cluster.
func askIfNamed[T any](ctx context.Context, call *command.Call, query relay.Query[T]) (none T, err error) {
	if !call.NamesMembers() {
		return none, cli.WithHint(errors.New("no member is specified"), "Name the cluster, or add --endpoints.")
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	return cluster.Ask(ctx, call.Cluster, query)
}

// keep renews the certificate until ctx ends.
func (f *certificateFlags) keep(ctx context.Context, c *config.Config, first *x509.Certificate, log zerolog.Logger) {
	f.KeepsOwner = true
	interval := access.RenewalInterval(f.every, first)
	for wait := interval; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		certificate, err := f.Write(ctx, c)
		if err != nil {
			wait = min(interval, time.Minute)
			log.Error().Err(err).Str("hint", cli.HintOf(err)).Dur("retry_in", wait).Msg("cannot renew the certificate")
			continue
		}
		interval = access.RenewalInterval(f.every, certificate)
		wait = interval
		log.Info().Time("not_after", certificate.NotAfter).Msg("renewed the certificate")
	}
}
