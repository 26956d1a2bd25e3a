package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/members/tlschange"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
)

func newRekeyCommand() *cobra.Command {
	var f tlschange.Flags
	var r tlschange.Rotation
	cmd := builder.New(&cobra.Command{
		Use:   "rekey",
		Short: "rotate the CA key and invalidate all old certificates",
		Long: `Replace the cluster's CA key with a new KMS key, without downtime. This
invalidates all old certificates, for example after one was stolen.

It takes two commands:
  1. Without flags, it creates the key and moves the members and the stack to
     it. Each member restarts twice, one at a time. Both old and new
     certificates then work, and status names applications with old ones.
  2. With --close-old, each member restarts once more, and then rejects the old
     certificates.

The second command first names the applications that have not renewed. If there
are any, --yes also needs --force. During an attack, run the second command
immediately, although it locks out your clients until they renew.

The new key gets the policy of the old one. To use an existing key instead,
add --new-key: ` + docs.Pages + `security.md#rotate-the-key

If you interrupt it, run it again to resume, or with --cancel before the first
member has restarted.`,
		Example: `  etcd-appliance rekey prod
  etcd-appliance rekey prod --close-old`,
	}, command.Spec{Needs: command.Members, Credentials: command.Observer, Changes: command.AfterPrompt}, func(ctx context.Context, c *command.Call) error {
		if c.Stack != nil {
			r.Owner = lifecycle.KeyOwner{Session: newSession(c), Name: c.Stack.Name}
		}
		return f.Rekey(ctx, c, r)
	})
	flags := cmd.Flags()
	config.AddSetting(flags, "new-key", &r.NewKey, "", config.Optional(config.ParseKey)).Usage = "alias, ARN or ID of the new KMS `key` (default: one that the command creates)"
	flags.BoolVar(&r.CloseOld, "close-old", false, "reject certificates signed by the old key")
	flags.BoolVar(&r.Force, "force", false, "let --yes continue even if applications lose access")
	cli.StaysHere.Set(flags, "force")
	cli.Public.Set(flags, "new-key")
	cli.Selects.Set(flags, "new-key")
	f.Add(flags)
	return cmd
}
