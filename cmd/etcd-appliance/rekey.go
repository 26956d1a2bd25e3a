package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/members/tlschange"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
)

func newRekeyCommand() *cobra.Command {
	var f tlschange.Flags
	var newKey string
	var closeOld, force bool
	cmd := builder.New(&cobra.Command{
		Use:   "rekey",
		Short: "rotate the CA key and invalidate all old certificates",
		Long: `Replace the cluster's CA key with a new KMS key, without downtime. This
invalidates all old certificates, for example after one was stolen.

It takes three steps:
  1. Run the command with --new-key. Each member restarts twice, one at a time.
     Both old and new certificates then work.
  2. Give the new key the cluster's alias, and renew all client certificates.
  3. Run the command again with --close-old. Each member restarts once more, and
     then rejects the old certificates.

Step 3 first names the applications that have not renewed. If there are any,
--yes also needs --force.

During an attack, do step 3 immediately, although it locks out your clients
until they renew. The guide also shows how to create the key and update the
stack:
` + docs.Pages + `ca-key.md#rotate-the-key

The command prompts for confirmation. It needs permission to describe and tag
the group, to describe its instances, and to read both public keys. If this
machine can reach the members, it also needs kms:Sign.

If you interrupt it, run it again to resume, or with --cancel before the first
member has restarted.`,
		Example: "  etcd-appliance rekey prod --new-key 1234abcd-12ab-34cd-56ef-1234567890ab\n" +
			"  etcd-appliance rekey prod --new-key 1234abcd-12ab-34cd-56ef-1234567890ab --close-old",
	}, command.Spec{Needs: command.Members, Credentials: command.Observer, Changes: command.AfterPrompt, HasNoData: true}, func(ctx context.Context, c *command.Call) error {
		return f.Rekey(ctx, c, newKey, closeOld, force)
	})
	flags := cmd.Flags()
	config.AddSetting(flags, "new-key", &newKey, "", config.Optional(config.ParseKey)).Usage = "alias, ARN or ID of the new KMS `key`"
	flags.BoolVar(&closeOld, "close-old", false, "reject certificates signed by the old key")
	flags.BoolVar(&force, "force", false, "let --yes continue even if applications lose access")
	cli.StaysHere.Set(flags, "force")
	cli.Public.Set(flags, "new-key")
	cli.Selects.Set(flags, "new-key")
	f.Add(flags)
	return cmd
}
