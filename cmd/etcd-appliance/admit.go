package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// admitFlags are the flags of admit.
type admitFlags struct {
	access.Application
	days    int
	roles   []string
	maxSize string

	user        string // in etcd
	isConfirmed bool   // a plan was shown, and confirmed
}

// newAdmitCommand gives an application everything that it needs to connect.
func newAdmitCommand() *cobra.Command {
	var f admitFlags
	cmd := &cobra.Command{
		Use:   "admit [CLUSTER] NAME --prefix PREFIX",
		Short: "give an application a user, a key prefix and a certificate",
		Long: `Give an application access to the cluster. The command creates the etcd user
NAME, and lets it read and write the keys that begin with --prefix, read those
that begin with --read-prefix, and nothing else.

With --role, the application gets its certificates from the cluster, using its
own IAM role. The role needs no permissions. The command prints one step to run
on the application's machine, which also sets up automatic renewal.

Without --role, a new application gets a certificate, its private key and the CA
certificate in --dir. You must copy them to the application, and renew the
certificate with the cert command.

To change an application, run the command again with the flags to change. If you
name any prefix, the application loses the prefixes that you leave out. The same
holds for roles. The command prompts before it takes access away, and before it
grants keys of another application. To remove an application, use dismiss.

While its keys and values exceed --max-size, the application cannot write,
delete or renew its leases. The other applications keep writing.

Prefixes and --max-size need authentication, which a new cluster has by default.
Without authentication, any certificate grants access to all keys. --enforce
shows which clients would be locked out, and then enables authentication for the
whole cluster.`,
		Example: `  etcd-appliance admit prod app --prefix /app/ --role arn:aws:iam::123456789012:role/app
  etcd-appliance admit prod app --prefix /app/ --read-prefix /shared/ --dir app-certs
  etcd-appliance admit prod app --max-size 500MiB
  etcd-appliance admit prod app --prefix /app/ --enforce`,
		Args: func(cmd *cobra.Command, args []string) error {
			if err := cobra.ExactArgs(1)(cmd, args); err != nil {
				return err
			}
			f.User = args[0]
			return f.parse(cmd.Flags())
		},
	}
	builder.New(cmd, command.Spec{
		HasName: command.NameBeforeOne(cmd),
		Needs:   command.Members, Credentials: command.Instance, Changes: command.NoPrompt, Prints: command.Script, HasPublicArgs: true, Send: f.send,
		When: func(_ *command.Call, spec *command.Spec) {
			if f.Enforce {
				spec.Changes = command.AfterPrompt
			}
		},
	}, f.run)
	flags := cmd.Flags()
	flags.StringArrayVar(&f.Prefixes, "prefix", nil, "`prefix` of the application's keys, without wildcards or commas; repeatable")
	flags.StringArrayVar(&f.ReadPrefixes, "read-prefix", nil, "`prefix` of keys that the application may only read; repeatable")
	flags.BoolVar(&f.Enforce, "enforce", false, "enable etcd's authentication, so that prefixes are enforced")
	flags.BoolVar(&f.ReadOnly, "read-only", false, "let the application read its keys, but not write them")
	flags.StringArrayVar(&f.roles, "role", nil, "`ARN` of an IAM role of the application, which then requests its own certificates; repeatable")
	flags.StringVar(&f.maxSize, "max-size", "", "stop the application's writes above this `size` of its keys and values, such as 500MiB; 0 removes the limit")
	flags.StringVar(&f.Dir, "dir", ".", "`directory` for the certificate files")
	flags.IntVar(&f.days, "days", 90, "`number` of days for which a certificate is valid (default: 90; with --role, the current setting or 30)")
	config.DurationVar(flags, &f.Life, "valid-for", 0, "how long a certificate is valid, such as 10m to test the renewal; with --role, also for all later certificates (default: --days)")
	flags.BoolVar(&f.NoUser, "no-user", false, "omit the user name from the certificate; with authentication, the user needs a password")
	flags.BoolVar(&f.GetsPassword, "password", false, "like --no-user, and also create and print a password unless the user has one; for clients of etcd's JSON gateway, such as Patroni")
	flags.BoolVar(&f.ReplacesPassword, "new-password", false, "like --password, and replace the password that the user has")
	flags.BoolVar(&f.IsExact, "exact", false, "also take away the IAM roles, the password and the limit that you do not name, as apply does")
	flags.BytesBase64Var(&f.PublicKey, "public-key", nil, "print a certificate for this key, and write no files")
	_ = flags.MarkHidden("public-key") // for a command that another machine has sent
	command.AddQueryFlag(flags)
	cli.StaysHere.Set(flags, "dir")
	cli.Public.Set(flags, "role", "max-size")
	cli.Selects.Set(flags, "role", "max-size")
	cluster.AddMembers(flags, config.Usage{"hosted-zone", "hosted zone of the cluster, for the printed address"})
	cmd.MarkFlagsOneRequired("prefix", "read-prefix", "role", "max-size", "password", "new-password", "dir")
	cmd.MarkFlagsMutuallyExclusive("role", "dir")
	cmd.MarkFlagsMutuallyExclusive("days", "valid-for")
	return cmd
}

func (f *admitFlags) parse(flags *pflag.FlagSet) error {
	f.GetsPassword = f.GetsPassword || f.ReplacesPassword
	f.NoUser = f.NoUser || f.GetsPassword
	f.WantsFiles = flags.Changed("dir")
	for _, text := range f.roles {
		if err := f.AddRole(text); err != nil {
			return fmt.Errorf("flag --role: %w", err)
		}
	}
	if flags.Changed("max-size") || f.IsExact {
		if err := f.SetMaxSize(cmp.Or(f.maxSize, "0")); err != nil {
			return fmt.Errorf("flag --max-size: %w", err)
		}
	}
	if flags.Changed("days") {
		return f.SetDays(f.days)
	}
	return nil
}

func (f *admitFlags) run(ctx context.Context, c *command.Call) error {
	if c.Query != "" {
		return relay.Respond(ctx, c.Out, c.Query, f.Query(c.Cluster))
	}
	if _, _, err := f.confirm(ctx, c, func(*access.Grants) error { return nil }); err != nil {
		return unlessNothingToChange(err)
	}
	etcd, err := c.Etcd(ctx)
	if err != nil {
		return err
	}
	f.Journal = c.RecordChange
	return f.showResult(c, f.Admit(ctx, etcd, c.Out))
}

// showResult shows the files once they work. It shows a new password also after an error, because
// that password is in force.
func (f *admitFlags) showResult(c *command.Call, err error) error {
	user := cmp.Or(f.user, f.User)
	if w := &f.Written; err == nil && w.Cert != "" {
		c.Output("endpoint", w.Endpoint)
		c.Output("http_endpoint", w.HTTPEndpoint)
		c.Output("ca_file", w.CA)
		c.Output("cert_file", w.Cert)
		c.Output("key_file", w.Key)
	}
	if err == nil {
		c.Output("user", user)
	}
	switch password := cmp.Or(f.Password, c.Plan.Outputs["password"]); {
	case password == "":
	case c.WantsResult() || c.IsRelayed(): // the result keeps the password out of a job's log
		c.Output("password", password)
	default:
		fmt.Fprintf(c.Out, "\n# The password is shown only once:\nexport ETCDCTL_USER=%s:%s\n", user, password)
	}
	return err
}

// send prompts on this machine, and keeps the private key here.
func (f *admitFlags) send(ctx context.Context, c *command.Call) error {
	settings, grants, err := f.confirm(ctx, c, f.CheckDir)
	if err != nil {
		return unlessNothingToChange(err)
	}
	onInstance := func(out io.Writer, flags ...string) error {
		if f.isConfirmed {
			flags = append(flags, "--yes")
		}
		return c.Send(ctx, out, c.Line(flags...))
	}
	return f.showResult(c, f.AdmitThrough(ctx, &settings, &grants, c.Out, onInstance))
}

// errNothingToChange ends a dry run without a plan.
var errNothingToChange = errors.New("nothing to change")

func unlessNothingToChange(err error) error {
	if errors.Is(err, errNothingToChange) {
		return nil
	}
	return err
}

// confirm returns no error if the application is to be admitted. check is not part of a dry run.
func (f *admitFlags) confirm(ctx context.Context, c *command.Call, check func(*access.Grants) error) (settings config.Config, grants access.Grants, err error) {
	settings, err = c.MemberConfig()
	if err = cmp.Or(f.Check(), err); err == nil && c.Stack != nil {
		err = f.CheckRole(&settings)
	}
	if err == nil {
		grants, err = cluster.Ask(ctx, c.Cluster, f.Query(c.Cluster))
	}
	if err == nil && !c.DryRun {
		err = check(&grants)
	}
	if err != nil {
		return settings, grants, err
	}
	f.user = grants.User
	f.RecordChanges(c.Terminal, &grants)
	isUnchanged := grants.IsUnchanged && !f.WritesFiles(&grants)
	switch enables := f.Enforce && !grants.IsEnforced; {
	case grants.Obstacle != "":
		err = cli.WithHint(fmt.Errorf("nothing was changed: authentication could lock out the daemons, because %s", grants.Obstacle),
			"omit --enforce, and see "+docs.Pages+"clients.md#enable-authentication")
	case enables || grants.NeedsConfirmation():
		err = f.prompt(ctx, c, &grants, settings.ClientPort)
	case isUnchanged && !c.DryRun:
		c.Unchanged()
	case isUnchanged:
		c.Say("Nothing to change: " + f.User + " is admitted.")
		err = errNothingToChange
	case c.Stops():
		f.ShowPlan(c.Terminal, &grants)
		err = ui.ErrCanceled
	}
	return settings, grants, err
}

func (f *admitFlags) prompt(ctx context.Context, c *command.Call, grants *access.Grants, clientPort int) error {
	enables, question := f.Enforce && !grants.IsEnforced, "Admit "+f.User+"?"
	if enables {
		question = "Enable authentication?"
	}
	f.isConfirmed = c.Aside(func() bool {
		if c.Yes && c.IsRelayed() { // the sender has shown the plan
			return c.Confirm(ctx, question)
		}
		if enables {
			grants.ShowEnforcement(c.Terminal)
			showConnected(ctx, c, clientPort)
		}
		f.ShowPlan(c.Terminal, grants)
		return c.Confirm(ctx, question)
	})
	if !f.isConfirmed {
		return ui.ErrCanceled
	}
	return nil
}

// showConnected names the machines that use a stack now. etcd does not tell as which user.
func showConnected(ctx context.Context, c *command.Call, port int) {
	if c.Stack == nil {
		return
	}
	shell, err := c.Shell(ctx)
	var clients []string
	for _, id := range c.Stack.Instances() {
		var sockets string
		if err == nil {
			sockets, err = shell(ctx, id, fmt.Sprintf(access.ListSockets, port, states.HTTPPortOf(port)))
		}
		for _, address := range access.Connected(sockets) {
			if !c.Stack.HasAddress(address.String()) {
				clients = append(clients, address.String())
			}
		}
	}
	if clients = slices.Compact(slices.Sorted(slices.Values(clients))); len(clients) > 0 {
		c.Show("Connected", "%s: check which certificates they use", strings.Join(clients, ", "))
	} else if err == nil {
		c.Show("Connected", "no client")
	}
	if err != nil {
		c.Show("Unchecked", "which clients are connected: %v", err)
	}
}
